package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cmd/barograph/web/audit"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/ruler/rollout"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

// ruling is the node's part in the evaluation of rules.
type ruling struct {
	*ruler.Ruler
	ledger *ledger.State
	peers  peers.Peers
	former *states // from when the node was standalone; nil if there are none
}

// openRules prepares the evaluation of rules. It starts nothing.
func (s *stack) openRules(*scope) (err error) {
	r, c := &ruling{ledger: s.states.rules, peers: s.peers}, s.cfg.Rules
	opts := ruler.Options{
		Self: s.peers.Self().String(), Cluster: ruleCluster{s}, Ledger: r.ledger, Log: s.arrivals.Log,
		Queries: ruleQueries{s}, Append: s.ruleAppender(), Notify: s.notify, Uploaded: audit.NameGroup,
		User:   func(owner string) (*userscope.User, bool) { return s.file.Load().Users().RuleOwner(owner) },
		Limits: ruleLimits{s.engine}, Templates: alert.TemplateLimits{Regex: s.engine.RegexLimits()}, MaxRecordedBytes: s.engine.MaxBytes(),
		Sites: ruleSites{s}, Takeover: s.takeover(),
		ExternalURL: s.external, Resend: time.Duration(c.ResendDelay), CatchUp: time.Duration(c.CatchUp),
		Grace: time.Duration(c.Grace), GraceIsLimit: c.GraceGiven,
		Concurrency: c.MaxConcurrentEvals, Timeout: time.Duration(s.options.Query.Timeout),
		Clock: s.clock, Logger: s.logger, Registerer: s.registry,
	}
	if s.member != nil {
		opts.Rollout = rollout.Gossip{Peers: s.peers}
		opts.Writable = func() bool { return s.fitness.Writable(s.peers) }
		if r.former, err = s.formerStates(s.peers.Self()); err != nil {
			return err
		}
	}
	arrival.ServeWithClock(s.peers, s.arrivals.Log, s.clock)
	if r.Ruler, err = ruler.New(opts, s.file.Load().RuleSettings()); err != nil {
		return err
	}
	for _, api := range r.Routes() {
		s.routes = append(s.routes, route{api.Pattern, api.Handler})
	}
	s.routes = append(s.routes, s.backtestRoute(r.Ruler))
	s.ruling.Store(r)
	s.sources.Ruler, s.sources.Ledger = r.Ruler, r.ledger
	r.Apply(s.file.Load().RuleSettings()) // The file may have been reloaded meanwhile.
	return nil
}

// awaitsSamples reports whether global rules must treat this region as missing at a time, in Unix milliseconds, because of an
// outage. A standby records no outages.
func (s *stack) awaitsSamples(at int64) bool {
	r := s.ruling.Load()
	return s.duties.Alerts && (r == nil || r.AwaitsSamples(at))
}

// forgetAlerts is called on a site that has become a standby, whose alerts the other site continues. It is idempotent.
func (s *stack) forgetAlerts(ctx context.Context) error {
	return errors.Join(s.ruling.Load().ForgetAlerts(ctx), s.alertingState().Unconfirm(ctx))
}

// runRules evaluates rules and sends alerts. Alerts that were committed before the shutdown are still sent.
func (s *stack) runRules(c *scope) error {
	r := s.ruling.Load()
	c.run(func(ctx context.Context) error {
		notifying, stop := context.WithCancel(context.WithoutCancel(ctx))
		var notifier sync.WaitGroup
		notifier.Go(func() { _ = s.notifier.Run(notifying) }) // Run always returns nil.
		defer notifier.Wait()
		defer stop()
		if r.former != nil {
			carried, err := s.alertingState().Carry(ctx, r.former.alerting) // First, so that the rules' alerts find their silences.
			if view, _ := r.former.rules.View(); ctx.Err() != nil || r.Carry(ctx, view.Groups) != nil {
				return nil // The next start continues this.
			}
			if err != nil || carried.Refused > 0 {
				s.logger.Error("The cluster rejected silences or alerts of this node; they are not carried over", "err", cmp.Or(err, errors.New(carried.Err)))
			}
			if err := s.removeStandalone(); err != nil {
				return err
			}
		}
		return r.Run(ctx)
	})
	return nil
}

// ruleCluster implements ruler.Cluster.
type ruleCluster struct{ *stack }

func (s ruleCluster) Propose(ctx context.Context, command []byte) ([]byte, error) {
	return s.peers.Propose(ctx, ledger.Name, command)
}

func (s ruleCluster) Arrivals(ctx context.Context, from, to int64) ([]arrival.Report, bool) {
	return arrival.Gather(ctx, s.peers, from, to)
}

func (s ruleCluster) Changed() <-chan struct{} { return s.peers.Changed() }

func (s ruleCluster) LossAnnounced() bool { return alertmanager.LossAnnounced(s.peers) }

// Members returns the nodes that may evaluate rules. A draining node does not, since it will soon be removed.
func (s ruleCluster) Members() []assign.Member {
	p := s.peers.Placement()
	if p == nil {
		return nil
	}
	leader, _ := s.peers.Leader()
	var avoided []placement.NodeID
	if s.member != nil {
		avoided = s.member.cluster.WrongClocks()
		// A node without the users of the others would pause the groups that those own.
		if nodes := s.member.cluster.Guarded(); len(nodes.With) >= len(nodes.Without) {
			avoided = slices.Concat(avoided, nodes.Without)
		}
	}
	members := make([]assign.Member, len(p.Nodes))
	for i, n := range p.Nodes {
		members[i] = assign.Member{
			ID: n.ID.String(), Alive: n.State == placement.Active && s.peers.Alive(n.ID), Leading: n.ID == leader,
			Stalled: slices.Contains(avoided, n.ID) || !s.fitness.Fit(n.ID),
		}
	}
	return members
}

// nodeNames returns the names of the nodes by their IDs.
func (r *ruling) nodeNames() map[string]string {
	names := map[string]string{}
	if p := r.peers.Placement(); p != nil {
		for _, n := range p.Nodes {
			names[n.ID.String()] = n.Name
		}
	}
	return names
}

// notify queues alerts for Alertmanager.
func (n *Node) notify(notices []ruler.Notice) {
	if n.file.Load().Barograph.Notifications.Off() {
		return
	}
	base := strings.TrimSuffix(n.external.String(), "/")
	alerts := make([]notify.Alert, len(notices))
	for i, a := range notices {
		alerts[i] = notify.Alert{
			Labels: a.Labels, Annotations: a.Annotations,
			StartsAt: time.UnixMilli(a.StartsAt), EndsAt: time.UnixMilli(a.EndsAt),
			GeneratorURL: base + ruler.Link(a.Expr, a.LinkID, a.AllRegions),
		}
	}
	n.notifier.Send(alerts)
}
