package alertmanager

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// roundInterval is the shortest time between two rounds, which batches their commands.
	roundInterval = 100 * time.Millisecond
	// restRatio is how much longer the dispatcher rests after a round than it has computed.
	restRatio = 4
	// A step times out after twice the time that the last one took, within these bounds. A step that went to a dead leader must be
	// repeated before takeoverTimeout, but a slow cluster must get its steps through.
	minStepTimeout, maxStepTimeout = 3 * time.Second, time.Minute
	// saveTime is how long a round goes on saving copies of alerts that none of its attempts needs. On a busy cluster, those of a
	// storm can take a minute, and no page may wait for that.
	saveTime = time.Second
	// drainTimeout is how long running notifications may take at shutdown.
	drainTimeout = 10 * time.Second
)

var errReplaced = errors.New("another node has become the dispatcher")

// dispatcher is one term of a node. Only the goroutine of dispatch uses it.
type dispatcher struct {
	*Alertmanager
	journal
	term, step  uint64
	stepped     time.Time // when the last step was committed
	stepTimeout time.Duration
	// published is what the last step said about this node.
	published state.Dispatcher
	standing
	// inTouch is the time since when senders have been able to post alerts, as far as this node knows.
	inTouch time.Time

	// inherits is set until the lanes have been built by the configuration of the previous dispatcher.
	inherits bool

	board   *board
	rules   *ownAlerts
	lanes   map[state.Hash]*lane
	outlets map[address]*outlet
	// orphans has the time since when an entry of the log has had no lane.
	orphans map[state.Hash]time.Time
	swept   time.Time

	// other is nil unless the cluster is one of two active sites.
	other *otherSite

	running  int
	finished chan *attempt
}

func (a *Alertmanager) newDispatcher(term uint64) *dispatcher {
	s := a.setup.Load()
	first := a.setupOfLog(s)
	return &dispatcher{
		loaded: s, wanted: s, inherits: first != s,
		board: newBoard(first, &a.patterns), rules: &ownAlerts{setup: first, alerting: a.cluster.Alerting},
		Alertmanager: a, journal: newJournal(), term: term, stepTimeout: minStepTimeout,
		lanes: map[state.Hash]*lane{}, outlets: map[address]*outlet{}, finished: make(chan *attempt),
	}
}

// dispatch runs a term until ctx ends, or the node is outvoted or replaced.
func (a *Alertmanager) dispatch(ctx context.Context, term uint64) error {
	d := a.newDispatcher(term)
	var sends sync.WaitGroup
	defer sends.Wait()
	sending, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	if pair := a.cluster.Pair; pair != nil {
		d.other = newOtherSite(pair, a.opts.Clock)
		sends.Go(func() { d.other.watch(sending) })
	}

	for confirmed := false; ctx.Err() == nil; {
		d.followVote()
		if d.isOutvoted() && !d.agreed.IsZero() && d.majority.hasSuccessor() {
			a.opts.Logger.Warn("The configuration of Alertmanager on this node has not won the vote; handing over the sending of notifications")
			break
		}

		began := a.opts.Clock.Now()
		var due []*attempt
		wake, stateChanged, ledgerChanged := began, (<-chan struct{})(nil), (<-chan struct{})(nil)
		if confirmed {
			stop := d.keepClaim(ctx)
			stateChanged, ledgerChanged = d.read(began)
			due, wake = d.plan(began)
			stop()
		}
		// A round visits every alert, and thousands of rule groups call for one all the time. In a storm, that would take a whole core.
		rest := min(restRatio*a.opts.Clock.Since(began), heartbeatInterval)

		err := d.commit(ctx, !confirmed || len(due) > 0)
		if errors.Is(err, errReplaced) {
			return err
		}
		for _, at := range due {
			if err != nil { // By the time that a step succeeds, the plan may be out of date.
				d.withdraw(at)
				continue
			}
			sends.Go(func() {
				at.outcome = a.perform(sending, at)
				select {
				case d.finished <- at:
				case <-sending.Done():
				}
			})
		}
		if !confirmed {
			d.inTouch = a.opts.Clock.Now()
		}
		confirmed = err == nil
		backoff.Sleep(ctx, max(rest, min(roundInterval-a.opts.Clock.Since(began), roundInterval)))
		if confirmed = confirmed && d.wait(ctx, wake, stateChanged, ledgerChanged); !confirmed {
			d.collect()
		}
	}
	return d.handOver(context.WithoutCancel(ctx))
}

// keepClaim commits empty steps until stop is called, so that a long round does not look like a dead node. The next dispatcher
// would need even longer for its first round, and none would ever send anything. A round that hangs still loses the claim.
// The caller must not propose meanwhile.
func (d *dispatcher) keepClaim(ctx context.Context) (stop func()) {
	heartbeat := state.Step{Config: d.published.Config, Rank: d.published.Rank, KeepSilences: d.other != nil}
	during, cancel := context.WithTimeout(ctx, maxStepTimeout)
	var beating sync.WaitGroup
	beating.Go(func() {
		for backoff.Sleep(during, heartbeatInterval) {
			_ = d.propose(ctx, new(heartbeat)) // The step of the round meets the same error.
		}
	})
	return func() {
		cancel()
		beating.Wait()
	}
}

// wait returns when there may be something to do. It returns false if the process has been suspended.
func (d *dispatcher) wait(ctx context.Context, wake time.Time, stateChanged, ledgerChanged <-chan struct{}) bool {
	began := time.Now()
	timer := time.NewTimer(min(d.opts.Clock.Until(wake), heartbeatInterval))
	defer timer.Stop()
	select {
	case at := <-d.finished:
		d.finish(at)
	case <-timer.C:
	case <-stateChanged:
	case <-ledgerChanged:
	case <-d.applied:
	case <-d.other.changes():
	case <-ctx.Done():
	}
	d.collect()
	return time.Now().Round(0).Sub(began.Round(0)) < takeoverTimeout // By the wall clock, which runs on while a machine sleeps.
}

// collect finishes the attempts that have ended.
func (d *dispatcher) collect() {
	for {
		select {
		case at := <-d.finished:
			d.finish(at)
		default:
			return
		}
	}
}

// commit proposes the urgent changes, and others for saveTime. Without any, it proposes a step if that is forced, or if the other
// nodes need to hear of this one.
func (d *dispatcher) commit(ctx context.Context, force bool) error {
	self := state.Dispatcher{Config: d.recorded, Rank: d.published.Rank}
	if rank := d.rank(d.setup.Load(), d.isOutvoted()); d.running == 0 || rank < self.Rank { // Being replaced would lose the outcome of running attempts.
		self.Rank = rank
	}
	if p := d.cluster.Peers.Placement(); p != nil && len(p.Nodes) > 1 && time.Since(d.stepped) >= heartbeatInterval-roundInterval {
		force = true
	}
	if d.client.Dispatcher().Term > d.term {
		return errReplaced
	}

	began := time.Now()
	hasMore := func() bool { return d.hasUrgent() || len(d.dirtyOwn) > 0 && time.Since(began) < saveTime }
	for ; force || hasMore() || self != d.published; force, d.published = false, self {
		step, committed := d.next()
		step.Config, step.Rank = self.Config, self.Rank
		step.KeepSilences = d.other != nil && d.other.needsSilences
		if err := d.propose(ctx, step); err != nil {
			return err
		}
		committed()
	}
	return nil
}

// propose commits a step, and waits until this node has applied it.
func (d *dispatcher) propose(ctx context.Context, step *state.Step) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, d.stepTimeout)
	defer cancel()
	defer func() { d.stepTimeout = min(max(2*time.Since(began), minStepTimeout), maxStepTimeout) }()
	d.step++
	step.Term, step.Number = d.term, d.step
	r, err := d.client.Propose(ctx, state.Command{Step: step})
	switch {
	case err != nil:
		return err
	case r.Refusal == state.Fenced:
		return errReplaced
	case r.Refused > 0:
		d.metrics.unsaved.Add(float64(r.Refused))
		d.otherOverflow.note(r.Err)
	}
	for d.stepped = time.Now(); ; {
		now, changed := d.client.Watch()
		if now.Term > d.term || now.Term == d.term && now.Step >= d.step {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// handOver waits for the running attempts, records their outcomes, and ends the term.
func (d *dispatcher) handOver(ctx context.Context) error {
	draining, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	for d.running > 0 && draining.Err() == nil {
		d.wait(draining, d.opts.Clock.Now().Add(heartbeatInterval), nil, nil)
		if err := d.commit(draining, false); errors.Is(err, errReplaced) {
			return err
		}
	}
	ctx, cancel = context.WithTimeout(ctx, minStepTimeout)
	defer cancel()
	if err := d.commit(ctx, false); err != nil {
		return err
	}
	return d.propose(ctx, &state.Step{Release: true, KeepSilences: d.other != nil})
}
