package unittest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Store has the samples of one test.
type Store interface {
	// Query evaluates an expression at a time in Unix milliseconds. A scalar is returned as a vector with one element.
	Query(ctx context.Context, expr string, at int64) (promql.Vector, error)
	Append(ctx context.Context, samples []ruler.Sample) error
	Close() error
}

// Options of Run. Open has no default.
type Options struct {
	// Open returns an empty Store. subqueryStep is the default step of subqueries.
	Open func(subqueryStep time.Duration) (Store, error)
	// Rules has the options for parsing rule files.
	Rules rules.Options
	// Only selects the tests whose names match; nil selects all.
	Only *regexp.Regexp
}

// Verdict is the result of a test file.
type Verdict struct {
	Warnings []string
	Failed   []error
}

// Run runs the tests of a file.
func Run(ctx context.Context, path string, o Options) (v Verdict) {
	o.Rules.EnsureDefaults()
	files, err := read(path)
	if err != nil {
		return Verdict{Failed: yamlfile.List(err)}
	}
	for _, f := range files {
		v.run(ctx, f, filepath.Dir(path), o)
	}
	return v
}

// run runs the tests of one document of a file. dir is the directory of the file.
func (v *Verdict) run(ctx context.Context, f *File, dir string, o Options) {
	paths, none, err := f.ruleFiles(dir)
	for _, p := range none {
		v.Warnings = append(v.Warnings, fmt.Sprintf("no file matches %s", p))
	}
	if err != nil {
		v.Failed = append(v.Failed, err)
		return
	}
	for i := range f.Tests {
		t := &f.Tests[i]
		if o.Only != nil && !o.Only.MatchString(t.Name) {
			continue
		}
		v.Failed = append(v.Failed, t.run(ctx, f, paths, o)...)
	}
}

// loadGroups returns the groups of all files, in the order of evaluation.
func (f *File) loadGroups(paths []string, o rules.Options) ([]*rules.Group, error) {
	sources, err := rules.Load([]rules.List{{Key: "rule_files", Patterns: paths}}, o)
	if err != nil {
		return nil, err
	}
	var groups []*rules.Group
	for _, s := range sources {
		for _, text := range s.Groups {
			g, err := rules.Parse(s.Path, text, o)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.Path, err)
			}
			groups = append(groups, g)
		}
	}
	slices.SortStableFunc(groups, func(a, b *rules.Group) int {
		return cmp.Compare(max(0, slices.Index(f.GroupEvalOrder, a.Name)), max(0, slices.Index(f.GroupEvalOrder, b.Name)))
	})
	return groups, nil
}

// running is a test in progress.
type running struct {
	*Test
	store  Store
	input  *input
	groups []*ruler.Standalone
	start  int64 // Unix milliseconds
	step   int64 // milliseconds between evaluations
	equal  equality
}

func (t *Test) run(ctx context.Context, f *File, paths []string, o Options) (failed []error) {
	store, err := o.Open(time.Duration(f.EvaluationInterval))
	if err != nil {
		return []error{err}
	}
	defer func() {
		if err := store.Close(); err != nil {
			failed = append(failed, err)
		}
	}()
	r := &running{Test: t, store: store, step: time.Duration(f.EvaluationInterval).Milliseconds(), equal: equality{fuzzy: f.FuzzyCompare}}
	if !t.Start.IsZero() {
		r.start = t.Start.UnixMilli()
	}
	if err := r.prepare(f, paths, o.Rules); err != nil {
		return []error{err}
	}
	failed, ok := r.evaluate(ctx)
	if !ok {
		return failed
	}
	for i := range t.Exprs {
		if err := r.checkExpr(ctx, &t.Exprs[i], o.Rules.Parser); err != nil {
			failed = append(failed, err)
		}
	}
	return failed
}

func (r *running) prepare(f *File, paths []string, o rules.Options) (err error) {
	if r.input, err = newInput(r.InputSeries, o.Parser, r.start, time.Duration(r.Interval)); err != nil {
		return err
	}
	o.Interval = time.Duration(r.Interval)
	groups, err := f.loadGroups(paths, o)
	if err != nil {
		return err
	}
	external, err := url.Parse(r.ExternalURL)
	if err != nil {
		return fmt.Errorf("external_url: %w", err)
	}
	for _, g := range groups {
		r.groups = append(r.groups, ruler.NewStandalone(g, r.ExternalLabels, ruler.Options{
			Queries: ruler.QueryFunc(r.store.Query), Append: r.store.Append, ExternalURL: external,
		}))
	}
	return nil
}

// evaluate runs the test's evaluations. ok is false if it had to stop early.
func (r *running) evaluate(ctx context.Context) (failed []error, ok bool) {
	times := r.alertTimes()
	for since := int64(0); since <= r.last(); since += r.step { // A Duration would overflow after 292 years, which a test may last.
		if err := ctx.Err(); err != nil {
			return append(failed, err), false
		}
		at := r.start + since
		if err := r.store.Append(ctx, r.input.till(at)); err != nil {
			failed = append(failed, err)
		} else if errs := r.evaluateAt(ctx, at); len(errs) > 0 {
			return append(failed, errs...), false
		}
		for len(times) > 0 && times[0] < since+r.step {
			failed = append(failed, r.checkAlerts(times[0])...)
			times = times[1:]
		}
	}
	return failed, true
}

func (r *running) evaluateAt(ctx context.Context, at int64) (errs []error) {
	for _, g := range r.groups {
		for _, e := range g.Evaluate(ctx, at) {
			errs = append(errs, fmt.Errorf("    rule: %s, time: %s, err: %w", e.Rule.Name, time.Duration(at)*time.Millisecond, errors.New(e.Text)))
		}
	}
	return errs
}

// alertTimes returns the times at which alerts are checked, in order, in milliseconds since the start.
func (r *running) alertTimes() (times []int64) {
	for _, a := range r.Alerts {
		times = append(times, time.Duration(a.EvalTime).Milliseconds())
	}
	slices.Sort(times)
	return slices.Compact(times)
}

// last returns the time of the last check, in milliseconds since the start.
func (r *running) last() (last int64) {
	for _, a := range r.Alerts {
		last = max(last, time.Duration(a.EvalTime).Milliseconds())
	}
	for _, e := range r.Exprs {
		last = max(last, time.Duration(e.EvalTime).Milliseconds())
	}
	return last
}

// checkAlerts compares the firing alerts with those expected at this time.
func (r *running) checkAlerts(at int64) (failed []error) {
	for i := range r.Alerts {
		t := &r.Alerts[i]
		if time.Duration(t.EvalTime).Milliseconds() != at {
			continue
		}
		want, got := wanted(t), r.firing(t.Alertname)
		if slices.EqualFunc(want, got, shown.equal) {
			continue
		}
		name := ""
		if r.Name != "" {
			name = fmt.Sprintf("    name: %s,\n", r.Name)
		}
		failed = append(failed, fmt.Errorf("%s    alertname: %s, time: %s, \n        exp:%s, \n        got:%s",
			name, t.Alertname, t.EvalTime, printAlerts(want), printAlerts(got)))
	}
	return failed
}

// firing returns the firing alerts of a name, in order. Several rules may share the name.
func (r *running) firing(name string) (out []shown) {
	for _, g := range r.groups {
		for i := range g.Group().Rules {
			rule := &g.Group().Rules[i]
			if rule.Kind != rules.Alerting || rule.Name != name {
				continue
			}
			for _, a := range g.Alerts(rule.ID) {
				if a.State == alert.Firing {
					out = append(out, shown{a.Labels, a.Annotations})
				}
			}
		}
	}
	slices.SortFunc(out, shown.compare)
	return out
}

func (r *running) at(t model.Duration) int64 { return r.start + time.Duration(t).Milliseconds() }
