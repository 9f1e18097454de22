package overview

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	rateMethod = "overview.Rate"
	// peersTimeout is how long the other nodes may take to report what they have in memory.
	peersTimeout = 3 * time.Second
)

// Options of an Overview. All are required.
type Options struct {
	Peers  peers.Peers
	Meter  *Meter
	Engine *querier.Engine
	// Targets returns the scrape targets of all nodes. With an error, those of some nodes are missing.
	Targets func(ctx context.Context, discovered bool) ([]api.Target, error)
	Rules   api.Rules
	Users   func() scope.Directory
}

// Overview serves /api/v1/status/overview.
type Overview struct {
	opts    Options
	series  cache[uint64]
	targets cache[targetCounts]
}

// figures is the response. A user with a scope gets only its own.
type figures struct {
	SamplesPerSecond float64       `json:"samplesPerSecond"`
	ActiveSeries     *uint64       `json:"activeSeries,omitempty"`
	Targets          *targetCounts `json:"targets,omitempty"`
	Alerts           alertCounts   `json:"alerts"`
	Rules            ruleCounts    `json:"rules"`
}

type targetCounts struct {
	Up      int `json:"up"`
	Down    int `json:"down"`
	Unknown int `json:"unknown"`
}

type alertCounts struct {
	Firing  int `json:"firing"`
	Pending int `json:"pending"`
	// BySeverity counts the firing alerts by their label severity.
	BySeverity map[string]int `json:"bySeverity"`
}

type ruleCounts struct {
	Groups  int `json:"groups"`
	Rules   int `json:"rules"`
	Failing int `json:"failing"`
}

// rateRequest asks another node for its samples per second.
type rateRequest struct {
	// Scope is a scope.Scope.Key, which need not be valid UTF-8.
	Scope []byte `json:"scope,omitempty"`
}

// New returns an Overview, and registers its method for other nodes.
func New(opts Options) *Overview {
	opts.Peers.Handle(rpc.Method{Name: rateMethod}, peers.ServeJSON(func(_ context.Context, q rateRequest) (float64, error) {
		return opts.Meter.rate(string(q.Scope)), nil
	}))
	return &Overview{opts: opts}
}

// ServeHTTP implements http.Handler.
func (o *Overview) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var (
		ctx, s                         = r.Context(), scope.Of(r.Context())
		f                              figures
		rateErr, seriesErr, targetsErr error
		tasks                          sync.WaitGroup
	)
	tasks.Go(func() { f.SamplesPerSecond, rateErr = o.userRate(ctx) })
	tasks.Go(func() {
		var n uint64
		if n, seriesErr = o.series.get(ctx, s.Key(), o.countSeries); seriesErr == nil {
			f.ActiveSeries = &n
		}
	})
	if s == nil {
		f.Targets = &targetCounts{}
		tasks.Go(func() { *f.Targets, targetsErr = o.targets.get(ctx, "", o.countTargets) })
	}
	accounted, account := o.opts.Engine.Account(ctx)
	groups, rulesErr := o.opts.Rules(accounted, "")
	f.Alerts, f.Rules = countRules(groups)
	account.Close()
	tasks.Wait()

	var warnings []string
	warn := func(text string, cause error) {
		if cause == nil {
			return
		}
		if s == nil { // The cause may name nodes and shards.
			text += ": " + cause.Error()
		}
		warnings = append(warnings, text)
	}
	warn("the ingest rate is incomplete", rateErr)
	warn("the active series could not be counted", seriesErr)
	warn("the target counts are incomplete", targetsErr)
	warn("the rules and alerts could not be counted", rulesErr)
	if err := peers.CheckLeader(o.opts.Peers); err != nil {
		warnings = append(warnings, err.Error())
	}
	envelope.Respond(w, f, warnings...)
}

// userRate returns the rate of the user in ctx, for all tenants that it reads.
func (o *Overview) userRate(ctx context.Context) (sum float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, peersTimeout)
	defer cancel()
	owners := scope.UserOf(ctx).Owners()
	if len(owners) <= 1 {
		return o.rate(ctx, scope.Of(ctx).Key())
	}
	for _, owner := range owners {
		if u, ok := o.opts.Users().ByOwner(owner); ok {
			rate, failed := o.rate(ctx, u.Scope.Key())
			sum, err = sum+rate, cmp.Or(err, failed)
		}
	}
	return sum, err
}

// rate adds up the rates of all nodes. Each sample is counted by the node that has received or scraped it, not by its replicas.
func (o *Overview) rate(ctx context.Context, scopeKey string) (float64, error) {
	sum := o.opts.Meter.rate(scopeKey)
	rates, err := peers.GatherJSON[float64](ctx, o.opts.Peers, rateMethod, rateRequest{[]byte(scopeKey)})
	for _, rate := range rates {
		sum += rate
	}
	return sum, err
}

// countSeries counts the series in memory that are in the scope of the context.
func (o *Overview) countSeries(ctx context.Context) (uint64, error) {
	ctx, done, err := o.opts.Engine.Turn(ctx)
	if err != nil {
		return 0, err
	}
	defer done()
	ctx, account := o.opts.Engine.Account(ctx)
	defer account.Close()
	counts, err := o.opts.Engine.Cardinality(coverage.Begin(ctx, coverage.Query), querier.Counted{Ranking: 1})
	if err != nil {
		return 0, err
	}
	return counts.Series, nil
}

func (o *Overview) countTargets(ctx context.Context) (c targetCounts, err error) {
	targets, err := o.opts.Targets(ctx, false)
	for i := range targets {
		switch targets[i].Health {
		case "up":
			c.Up++
		case "down":
			c.Down++
		default:
			c.Unknown++
		}
	}
	return c, err
}

func countRules(groups []api.RuleGroup) (alertCounts, ruleCounts) {
	alerts, rules := alertCounts{BySeverity: map[string]int{}}, ruleCounts{}
	for _, g := range groups {
		if !g.Central {
			rules.Groups, rules.Rules = rules.Groups+1, rules.Rules+len(g.Rules)
		}
		for _, rule := range g.Rules {
			if rule.Health == "err" || rule.Alerting != nil && rule.TemplateError != "" {
				rules.Failing++
			}
			if rule.Alerting == nil {
				continue
			}
			for _, a := range rule.Alerts {
				switch a.State {
				case "firing":
					alerts.Firing++
					alerts.BySeverity[a.Labels.Get("severity")]++
				case "pending":
					alerts.Pending++
				}
			}
		}
	}
	return alerts, rules
}
