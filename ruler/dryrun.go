package ruler

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/scope"
)

// Group returns a group and the scope that it is evaluated in, or ErrNotFound. The caller must not change the group.
func (r *Ruler) Group(key rules.Key) (*rules.Group, *scope.Scope, error) {
	view, _ := r.opts.Ledger.View()
	g := view.Group(key)
	if g == nil {
		return nil, nil, ErrNotFound
	}
	user, ok := r.user(key.Owner)
	if !ok {
		return nil, nil, fmt.Errorf("the group is paused, because its owner %.200q is not a user with the role rules", key.Owner)
	}
	p := r.parse(g)
	return p.group, scopeOf(user), p.err
}

// DefaultGroup returns an empty group with the default interval and query offset.
func (r *Ruler) DefaultGroup() *rules.Group {
	o := r.settings.Load().Rules
	return &rules.Group{Interval: o.Interval, QueryOffset: o.QueryOffset}
}

// ParseAlert parses an alerting rule that a client has sent, within the limits of an upload.
func (r *Ruler) ParseAlert(ctx context.Context, raw rulefmt.Rule) (*rules.Rule, error) {
	account, release := r.opts.Limits.UploadAccount(ctx)
	defer release()
	opts := r.settings.Load().Rules
	opts.Account = account
	return rules.Alert(raw, opts)
}

// GlobalQueryOf returns how a group reads the regions, or nil if it is local.
func (r *Ruler) GlobalQueryOf(g *rules.Group) *GlobalQuery {
	if !g.Mode.IsGlobal() {
		return nil
	}
	return &GlobalQuery{Partial: g.Mode == rules.Partial, Local: r.globalWriters().local(g.Owner)}
}

// DryRun turns the results of an alerting rule's expression into alerts, as an evaluation does. It writes, sends and logs
// nothing, and leaves out annotations. It is not safe for concurrent use.
type DryRun struct {
	ruler  *Ruler
	rule   rules.Rule
	step   alert.Rule
	expand *alert.Expander
	// known has the labels of alerts by those of their series, since templates cost far more than all else. It is nil if
	// the templates depend on more than the series.
	known map[string]labels.Labels
	key   []byte

	memory     alert.Memory
	knownBytes int64
}

// DryRun.known is cleared when it has more than maxKnown series or maxKnownBytes.
const maxKnown, maxKnownBytes = 10_000, 8 << 20

// varying matches all templates that may depend on a sample's value or time, and some others: those that name the value, run a
// query, read the clock, or use their data as a whole.
var varying = regexp.MustCompile(`(?i:value)|query|\bnow\b|[.$](\W|$)`)

// NewDryRun returns a DryRun of a rule with the limit of a group. query answers the queries in templates. Its memory
// counts for the user in ctx until Close is called.
func (r *Ruler) NewDryRun(ctx context.Context, g *rules.Group, rule *rules.Rule, query QueryFunc) *DryRun {
	d := &DryRun{
		ruler: r, rule: *rule, step: alert.Rule{For: rule.For, KeepFiringFor: rule.KeepFiringFor, Limit: g.Limit},
		expand: r.expander(g, r.settings.Load().ExternalLabels), known: map[string]labels.Labels{},
		memory: alert.Memory{Account: r.opts.Limits.AlertAccount(ctx, true)},
	}
	d.rule.Annotations, d.expand.Query, d.expand.Logger = labels.EmptyLabels(), query, slog.New(slog.DiscardHandler)
	rule.Labels.Range(func(l labels.Label) {
		if strings.Contains(l.Value, "{{") && varying.MatchString(l.Value) {
			d.known = nil
		}
	})
	return d
}

// Keep says how much memory the caller holds for alerts of the steps so far. It releases that of the last Step.
func (d *DryRun) Keep(bytes int64) error {
	d.memory.ShrinkTo(bytes + d.knownBytes)
	return d.memory.Take(bytes + d.knownBytes - d.memory.Held())
}

// Close releases all memory.
func (d *DryRun) Close() { d.memory.ShrinkTo(0) }

// Step returns the pending and firing alerts after the evaluation at a timestamp, given its result and the previous alerts. It
// also returns what the evaluation found. The scope is that of ctx. After an error the previous alerts stay in effect.
func (d *DryRun) Step(ctx context.Context, at int64, vector promql.Vector, before []*alert.Alert) ([]*alert.Alert, []alert.Found, error) {
	if len(vector) > d.ruler.opts.MaxAlerts {
		return nil, nil, tooManyAlerts(d.ruler.opts.MaxAlerts, vector)
	}
	found, err := d.find(ctx, at, vector)
	if err != nil {
		return nil, nil, err
	}
	after, err := alert.Step(d.step, at, found, before)
	return slices.DeleteFunc(after, func(a *alert.Alert) bool { return a.State == alert.Inactive }), found, err
}

func (d *DryRun) find(ctx context.Context, at int64, vector promql.Vector) ([]alert.Found, error) {
	found := make([]alert.Found, 0, len(vector))
	var unknown promql.Vector
	for _, s := range vector {
		d.key = s.Metric.Bytes(d.key)
		if ls, ok := d.known[string(d.key)]; ok {
			found = append(found, alert.Found{Labels: ls, Value: s.F})
		} else {
			unknown = append(unknown, s)
		}
	}
	fresh, err := d.expand.Found(ctx, &d.memory, &d.rule, at, unknown)
	if err != nil {
		return nil, err
	}
	if err := confine(scope.Of(ctx), fresh); err != nil {
		return nil, err
	}
	if len(d.known) > maxKnown || d.knownBytes > maxKnownBytes {
		clear(d.known)
		d.knownBytes = 0
	}
	if d.known != nil {
		for i, s := range unknown {
			d.known[string(s.Metric.Bytes(d.key))] = fresh[i].Labels
			d.knownBytes += int64(s.Metric.ByteSize()) + int64(fresh[i].Labels.ByteSize())
		}
	}
	return append(found, fresh...), nil
}
