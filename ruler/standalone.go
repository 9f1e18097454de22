package ruler

import (
	"context"
	"errors"
	"fmt"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
)

// Standalone evaluates one group without a cluster: nothing is replicated or sent, and alerts are only in memory. Unit tests of
// rules use it, so that they run the same code as nodes. It is not safe for concurrent use.
type Standalone struct {
	env   *groupEnv
	state groupState
}

// NewStandalone returns a Standalone that has evaluated nothing yet. Of the options it needs Queries and Append, and ignores those that
// concern other nodes.
func NewStandalone(g *rules.Group, external labels.Labels, opts Options) *Standalone {
	opts.EnsureDefaults()
	opts.Templates.EnsureDefaults()
	r := &Ruler{opts: opts, metrics: newMetrics(opts.Registerer)}
	r.budget = newSeriesBudget(opts.MaxRecordedBytes, r.metrics)
	return &Standalone{env: r.newGroupEnv(g, external)}
}

// QueryFunc evaluates an expression at a time in Unix milliseconds. It implements Queries for a store that can do nothing else, such
// as that of a unit test.
type QueryFunc func(ctx context.Context, expr string, at int64) (promql.Vector, error)

// Query calls f.
func (f QueryFunc) Query(ctx context.Context, expr string, at int64) (promql.Vector, error) {
	return f(ctx, expr, at)
}

// QueryGlobal fails, since there are no other regions.
func (QueryFunc) QueryGlobal(context.Context, string, int64, GlobalQuery) (promql.Vector, error) {
	return nil, errors.New("global rules are not supported")
}

// Last finds nothing, so no alert continues from stored samples.
func (QueryFunc) Last(context.Context, labels.Labels, int64, int64) ([]Sample, error) {
	return nil, nil
}

// HasLabel returns true, so no rule gets a warning about the region label.
func (QueryFunc) HasLabel(context.Context, string, string) (bool, error) { return true, nil }

// RuleError says why a rule could not be evaluated.
type RuleError struct {
	Rule *rules.Rule
	Text string
}

func (e *RuleError) Error() string { return fmt.Sprintf("rule %s: %s", e.Rule.Name, e.Text) }

// Evaluate evaluates the group at a time in Unix milliseconds, which must be after the previous one. A rule with an error
// keeps its state.
func (s *Standalone) Evaluate(ctx context.Context, at int64) (failed []*RuleError) {
	e := &evaluation{groupEnv: s.env, counts: s.env.metrics.group(s.env.group.Key), at: at, before: s.state}
	defer e.release()
	e.run(ctx)
	s.state = e.after
	s.env.account.keep(s.env.group.Rules, s.state.series)
	for i, report := range e.out.Rules {
		if report.Err != "" {
			failed = append(failed, &RuleError{Rule: &s.env.group.Rules[i], Text: report.Err})
		}
	}
	return failed
}

// Group returns the group.
func (s *Standalone) Group() *rules.Group { return s.env.group }

// Alerts returns the alerts of a rule after the last evaluation.
func (s *Standalone) Alerts(id rules.ID) []*alert.Alert { return s.state.alerts[id] }
