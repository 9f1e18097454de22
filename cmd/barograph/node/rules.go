package node

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/util/strutil"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/notify"
)

// ruling is the node's part in the evaluation of rules.
type ruling struct {
	*ruler.Ruler
	notifier *notify.Notifier
	ledger   *ledger.State
	names    func() map[string]string // names of nodes by their IDs
	alone    *consensus.Group         // the consensus group of a single node; nil in a cluster
	before   *alone                   // the state from when the node was a single node; nil if there is none
}

// openRules prepares the evaluation of rules. It starts nothing.
func (n *Node) openRules(others *member, s *stack) (_ *ruling, err error) {
	r := &ruling{notifier: n.notifier}
	id, _, err := cluster.Identity(n.cfg.disk, n.cfg.Storage.Path)
	if err != nil {
		return nil, err
	}
	c := n.cfg.Rules
	opts := ruler.Options{
		Self: id.String(), Query: ruleQuery(s.engine), Last: ruleLast(s.engine), Append: newRuleAppender(s.appender).append, Notify: n.notify,
		ExternalURL: n.external, Resend: time.Duration(c.ResendDelay), CatchUp: time.Duration(c.CatchUp),
		Grace: time.Duration(c.Grace), Concurrency: c.MaxConcurrentEvals, Timeout: time.Duration(n.options.Query.Timeout),
		Takeover: ruler.Takeover{At: n.role.Promoted, Until: n.role.Until}, Log: s.arrivals.Log, Logger: n.logger, Registerer: n.registry,
		Account: ruleAccounts(s.engine),
	}
	var own *alone
	if others != nil {
		if r.before, err = n.openBefore(id); err != nil {
			return nil, err
		}
		opts.Ledger, opts.Members, opts.Propose, opts.Arrivals = others.rules, others.members, others.proposeRules, others.arrivals
		r.names = others.names
		others.serveArrivals(s.arrivals.Log)
	} else {
		if own, err = n.openAlone(id, n.registry); err != nil {
			return nil, err
		}
		r.alone, s.alone = own.group, own
		r.names = func() map[string]string { return map[string]string{id.String(): n.cfg.Name} }
		s.parts = append(s.parts, own.group.Run)
		opts.Ledger, opts.Members, opts.Propose = own.ledger, own.members, own.propose
	}
	r.ledger = opts.Ledger
	if r.Ruler, err = ruler.New(opts, n.file.Load().RuleSettings()); err != nil {
		return nil, errors.Join(err, r.close())
	}
	for _, route := range r.Routes() {
		s.routes = append(s.routes, n.ruleRoute(route))
	}
	n.ruling.Store(r)
	r.Apply(n.file.Load().RuleSettings()) // The file may have been reloaded meanwhile.
	return r, nil
}

// ruleRoute returns a route with a time limit for reading the body.
func (n *Node) ruleRoute(r ruler.Route) route {
	return route{r.Pattern, n.limitBody(r.Handler)}
}

// close releases the resources of openRules. It must be called after run has returned.
func (r *ruling) close() error {
	if r.alone == nil {
		return nil
	}
	return r.alone.Close()
}

// run evaluates rules and sends alerts until ctx ends. Alerts that were agreed on before that are still sent.
func (r *ruling) run(ctx context.Context) error {
	telling, stop := context.WithCancel(context.WithoutCancel(ctx))
	var told sync.WaitGroup
	told.Go(func() { _ = r.notifier.Run(telling) }) // Run always returns nil.
	defer told.Wait()
	defer stop()
	if r.before != nil {
		if r.Carry(ctx, r.before.groups()) != nil {
			return nil // The next start continues this.
		}
		if err := r.before.remove(); err != nil {
			return err
		}
	}
	return r.Run(ctx)
}

// notify queues alerts for Alertmanager.
func (n *Node) notify(notices []ruler.Notice) {
	base := strings.TrimSuffix(n.external.String(), "/")
	alerts := make([]notify.Alert, len(notices))
	for i, a := range notices {
		alerts[i] = notify.Alert{
			Labels: a.Labels, Annotations: a.Annotations,
			StartsAt: time.UnixMilli(a.StartsAt), EndsAt: time.UnixMilli(a.EndsAt),
			GeneratorURL: base + strutil.TableLinkForExpression(a.Expr),
		}
	}
	n.notifier.Send(alerts)
}

// members returns the nodes that may evaluate rules. A draining node does not, since it will soon be removed.
func (r *member) members() []assign.Member {
	p := r.cluster.Placement()
	if p == nil {
		return nil
	}
	leader, _ := r.cluster.Leader()
	wrong := r.cluster.WrongClocks()
	members := make([]assign.Member, len(p.Nodes))
	for i, n := range p.Nodes {
		members[i] = assign.Member{
			ID: n.ID.String(), Alive: n.State == placement.Active && r.cluster.Alive(n.ID), Leading: n.ID == leader,
			Stalled: slices.Contains(wrong, n.ID),
		}
	}
	return members
}

func (r *member) proposeRules(ctx context.Context, command []byte) ([]byte, error) {
	return r.cluster.Propose(ctx, ledger.Name, command)
}
