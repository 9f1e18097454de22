package dedup

import (
	"context"
	"errors"
	"math"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// proposing is how long a batch may wait for an election.
	proposing = 2 * time.Second
	// pause is the time after a failed proposal before the next one for the same pair, so that not every batch waits.
	pause = time.Second
	// attempts is the maximum number of elections in one batch. Each further one means that the term had changed.
	attempts = 3
	// ownLabels is the number of clusters with their own label value in metrics. Those of scoped users have as many again.
	ownLabels = 100
)

// Elections implements ingest.Elector for HA pairs.
type Elections struct {
	opts     Options
	settings atomic.Pointer[Settings]
	table    *Table
	origins  *origins
	metrics  *metrics
	kept     keeper
	again    http.Handler // serves buffered requests; nil disables buffering

	mu struct {
		sync.Mutex
		views  map[string]*view
		agreed time.Time         // start of the current run of successful proposals; zero if the last one failed
		labels map[string]string // label values in metrics, by pair
		scoped int               // how many of those pairs have a scope
	}
}

// view is this node's own knowledge of a pair, besides the Table.
type view struct {
	owner   string        // user who has written the pair last, if it has a scope
	ahead   term          // term returned by a proposal, until the Table has it
	replica string        // elected replica to which heard and newest refer
	heard   int64         // time at which this node last heard it, in milliseconds
	oldest  int64         // oldest timestamp that this node accepted since the replica was last quiet
	newest  int64         // newest timestamp accepted
	busy    chan struct{} // closed when the current proposal has ended
	retry   int64         // time before which there is no further proposal
	refused *ingest.Error // why the last proposal failed

	// awayFrom is the start of the term's absence, and awayNoticed when this node first saw it.
	awayFrom, awayNoticed int64
}

// absenceSettled reports whether all nodes have had time to report samples from the absence. Its own timestamps cannot tell, since
// those of a backlog are old from the start.
func (v *view) absenceSettled(now int64) bool { return now-v.awayNoticed > 2*slack.Milliseconds() }

// New returns Elections. Options.Propose must apply commands to table.
func New(table *Table, opts Options) (*Elections, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if opts.Propose == nil {
		return nil, errors.New("a function to propose elections is missing")
	}
	e := &Elections{opts: opts, table: table, origins: newOrigins(maxOrigins)}
	e.settings.Store(&opts.Settings)
	e.mu.views, e.mu.labels = map[string]*view{}, map[string]string{}
	e.metrics = newMetrics(opts.Registerer, e)
	return e, nil
}

// Set changes the settings.
func (e *Elections) Set(s Settings) error {
	s.EnsureDefaults()
	if err := s.Validate(); err != nil {
		return err
	}
	e.settings.Store(&s)
	return nil
}

// Origin implements ingest.Elector.
func (e *Elections) Origin(pairs []series.Pair, id ingest.ScopeID) ([]series.Pair, ingest.Origin, error) {
	cluster, replica := -1, -1
	for i, p := range pairs {
		at := &cluster
		switch string(p.Name) {
		case e.opts.ClusterLabel:
		case e.opts.ReplicaLabel:
			at = &replica
		default:
			continue
		}
		if *at >= 0 {
			return pairs, 0, ingest.Errorf(ingest.DuplicateLabel, "label %q", p.Name)
		}
		*at = i
	}
	if cluster < 0 || replica < 0 || len(pairs[cluster].Value) == 0 || len(pairs[replica].Value) == 0 {
		return pairs, 0, nil
	}
	var buf [maxText]byte
	prefix := appendScopePrefix(buf[:0], id)
	for _, l := range [...]struct{ at, limit int }{{cluster, maxText - len(prefix)}, {replica, maxText}} {
		if p := pairs[l.at]; len(p.Value) > l.limit {
			return pairs, 0, ingest.Errorf(ingest.LabelValueTooLong, "%d bytes in label %q of an HA pair, the limit is %d", len(p.Value), p.Name, l.limit)
		}
	}
	pair, name := append(prefix, pairs[cluster].Value...), pairs[replica].Value
	pairs[replica] = pairs[len(pairs)-1]
	pairs = pairs[:len(pairs)-1]
	if n, ok := e.origins.find(pair, name); ok {
		return pairs, n, nil
	}
	n, forgotten := e.origins.number(sender{string(pair), string(name)})
	if forgotten {
		e.metrics.recycled.Inc()
	}
	return pairs, n, nil
}

// OriginLabels implements ingest.Elector.
func (e *Elections) OriginLabels() (cluster, replica string) {
	return e.opts.ClusterLabel, e.opts.ReplicaLabel
}

// Judge implements ingest.Elector.
func (e *Elections) Judge(ctx context.Context, o ingest.Origin) ingest.Verdict {
	s, ok := e.origins.sender(o)
	if !ok {
		return ingest.Verdict{}
	}
	if p := passageOf(ctx); p != nil && p.again != nil {
		return e.judgeAgain(s, p.again)
	}
	set, owner := e.settings.Load(), scope.UserOf(ctx).Owner()
	for range attempts {
		t, act, wait := e.look(s, owner, set)
		switch {
		case act == take:
			return ingest.Verdict{Known: true, After: t.after}
		case act == leave:
			return ingest.Verdict{Known: true, After: ingest.NoSamples}
		case wait == nil:
			return e.undecided(s, t)
		}
		if !wait(ctx) {
			return e.undecided(s, t)
		}
	}
	return ingest.Verdict{Known: true, Refused: ingest.Errorf(ingest.NotElected, "the election of pair %q changes too often", clusterOf(s.pair))}
}

// undecided returns the verdict if a term is over and no new one can be committed: the elected replica continues.
func (e *Elections) undecided(s sender, t term) ingest.Verdict {
	e.mu.Lock()
	defer e.mu.Unlock()
	if t.seq == 0 || t.replica != s.replica {
		why := ingest.Errorf(ingest.NotElected, "replica %q of pair %q", s.replica, clusterOf(s.pair))
		if v := e.mu.views[s.pair]; v != nil && v.refused != nil {
			why = v.refused
		}
		return ingest.Verdict{Known: true, Refused: why}
	}
	e.metrics.without.Inc()
	e.noteLocked(s, e.opts.Clock.Now().UnixMilli(), math.MaxInt64, math.MinInt64)
	return ingest.Verdict{Known: true, After: t.after}
}

// look decides from the current state. If an election is necessary, wait performs it and reports whether to look again; wait
// is nil if it failed a moment ago.
func (e *Elections) look(s sender, owner string, set *Settings) (t term, act action, wait func(context.Context) bool) {
	now := e.opts.Clock.Now().UnixMilli()
	e.mu.Lock()
	defer e.mu.Unlock()
	v := e.addViewLocked(s.pair)
	v.owner = owner
	t = e.termLocked(s.pair, v)
	act = t.judge(s.replica, v.heard, now, set.Failover.Milliseconds())
	switch {
	case act == take:
		e.noteLocked(s, now, math.MaxInt64, math.MinInt64)
	case act == leave:
	case v.busy != nil:
		busy := v.busy
		wait = func(ctx context.Context) bool {
			select {
			case <-busy:
				return true
			case <-ctx.Done():
				return false
			}
		}
	case e.mayStandLocked(s, v, t):
		wait = e.standLocked(s, v, t, now)
	}
	return t, act, wait
}

// mayStandLocked reports whether a replica may be proposed now to replace a term that is over.
func (e *Elections) mayStandLocked(s sender, v *view, t term) bool {
	if t.seq != 0 && t.replica != s.replica && (e.mu.agreed.IsZero() || time.Since(e.mu.agreed) < slack) {
		return false // Other nodes may have accepted samples of the elected replica without being able to report them.
	}
	now := e.opts.Clock.Now().UnixMilli()
	return now >= v.retry || v.retry > now+pause.Milliseconds()
}

// standLocked returns a function that proposes a replica, last heard at heard, to replace a term that is over. It marks the
// view as busy until that is done.
func (e *Elections) standLocked(s sender, v *view, t term, heard int64) func(context.Context) bool {
	set := e.settings.Load()
	v.busy = make(chan struct{})
	c := command{elect: election{
		pair: s.pair, replica: s.replica, seq: t.seq, at: heard, most: uint64(set.MaxClusters),
		after: t.bound(v.newest, e.opts.Clock.Now().UnixMilli(), (set.Update + slack).Milliseconds()),
	}}
	return func(ctx context.Context) bool { return e.elect(ctx, v, c) }
}

// viewLocked returns the view of a pair and its term, updated from the Table.
func (e *Elections) viewLocked(pair string) (*view, term) {
	v := e.addViewLocked(pair)
	return v, e.termLocked(pair, v)
}

// addViewLocked returns the view of a pair, which it creates if necessary.
func (e *Elections) addViewLocked(pair string) *view {
	v := e.mu.views[pair]
	if v == nil {
		if len(e.mu.views) >= 2*maxPairs {
			e.forgetLocked()
		}
		v = &view{}
		e.mu.views[pair] = v
	}
	return v
}

// termLocked returns the term of a pair, and updates its view.
func (e *Elections) termLocked(pair string, v *view) term {
	t := e.table.get(pair)
	if v.ahead.seq > t.seq {
		t = v.ahead
	} else {
		v.ahead = term{}
	}
	if v.awayFrom != t.away.from { // Reports only move the end of an absence.
		v.awayFrom, v.awayNoticed = t.away.from, e.opts.Clock.Now().UnixMilli()
	}
	if v.replica != t.replica {
		if v.replica != "" {
			e.opts.Logger.Info("Elected another replica of an HA pair", "pair", e.titleLocked(pair), "replica", t.replica, "before", v.replica)
		}
		e.metrics.elections.WithLabelValues(e.labelLocked(pair, t)).Inc()
		v.replica, v.heard, v.oldest, v.newest = t.replica, math.MinInt64, math.MaxInt64, math.MinInt64
	}
	return t
}

// forgetLocked drops unused views.
func (e *Elections) forgetLocked() {
	for pair, v := range e.mu.views {
		if v.busy == nil && e.table.get(pair).seq == 0 {
			delete(e.mu.views, pair)
		}
	}
}

// labelLocked returns the label value of a cluster in metrics.
func (e *Elections) labelLocked(pair string, t term) string {
	l, ok := e.mu.labels[pair]
	if ok || t.seq == 0 {
		return l
	}
	switch prefix, _ := splitPair(pair); {
	case prefix == "" && len(e.mu.labels)-e.mu.scoped < ownLabels:
	case prefix != "" && e.mu.scoped < ownLabels:
		e.mu.scoped++
	default:
		return ""
	}
	l = e.titleLocked(pair)
	e.mu.labels[pair] = l
	return l
}

// titleLocked returns the name of a pair in logs and metrics: CLUSTER, or USER/CLUSTER if it has a scope.
func (e *Elections) titleLocked(pair string) string {
	prefix, cluster := splitPair(pair)
	if v := e.mu.views[pair]; prefix != "" && v != nil {
		return v.owner + "/" + cluster
	}
	return cluster
}

// noteLocked records that an elected replica was heard, and which of its samples were accepted.
func (e *Elections) noteLocked(s sender, heard, oldest, newest int64) {
	if v := e.mu.views[s.pair]; v != nil && v.replica == s.replica {
		if heard >= v.heard+e.settings.Load().Update.Milliseconds() && v.newest <= e.table.get(s.pair).newest {
			v.oldest = math.MaxInt64 // Everything before was reported.
		}
		v.heard, v.oldest, v.newest = max(v.heard, heard), min(v.oldest, oldest), max(v.newest, newest)
	}
}

// elect proposes c, for which v is marked as busy, and reports whether it got an answer. It continues if the sender
// disconnects, since others may wait for the result.
func (e *Elections) elect(ctx context.Context, v *view, c command) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), proposing)
	defer cancel()
	st, t, err := e.propose(ctx, c)
	e.mu.Lock()
	defer e.mu.Unlock()
	close(v.busy)
	v.busy, v.retry, v.refused = nil, 0, nil
	if err == nil && st != full {
		v.ahead = t
		return true
	}
	v.retry = e.opts.Clock.Now().Add(pause).UnixMilli()
	if err == nil {
		v.refused = ingest.Errorf(ingest.TooManyPairs, "pair %q", clusterOf(c.elect.pair))
	}
	return false
}

func (e *Elections) propose(ctx context.Context, c command) (status, term, error) {
	answer, err := e.opts.Propose(ctx, c.encode())
	e.mu.Lock()
	if err != nil {
		e.mu.agreed = time.Time{}
	} else if e.mu.agreed.IsZero() {
		e.mu.agreed = time.Now()
	}
	e.mu.Unlock()
	if err != nil {
		e.metrics.failed.Inc()
		return 0, term{}, err
	}
	st, t, err := decodeAnswer(answer)
	if err == nil && st == bad {
		err = errBad
	}
	return st, t, err
}

var errBad = errors.New("a node could not decode the election; does it run an older release?")

// Took implements ingest.Elector.
func (e *Elections) Took(ctx context.Context, o ingest.Origin, b ingest.Outcome) {
	s, ok := e.origins.sender(o)
	if !ok {
		return
	}
	heard := e.opts.Clock.Now().UnixMilli()
	ahead := heard + e.settings.Load().Failover.Milliseconds() // A replica whose clock is ahead must not delay its successor.
	p := passageOf(ctx)
	again := p != nil && p.again != nil
	switch {
	case again:
		heard = p.came
	case p != nil && b.Waiting > math.MinInt64:
		p.left = append(p.left, leftOut{s, min(b.Waiting, ahead)})
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if b.Newest > math.MinInt64 {
		e.noteLocked(s, heard, b.Oldest, min(b.Newest, ahead))
	}
	if n := b.Left.Samples + b.Left.Histograms; n > 0 && !again {
		e.metrics.left.WithLabelValues(e.labelLocked(s.pair, e.table.get(s.pair))).Add(float64(n))
	}
}
