package backfill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ruler/backtest"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

const (
	// maxSteps is the most steps of one request; servers allow 11,000.
	maxSteps = 10_000
	// maxNotes is how many distinct annotations are printed. Some of them name label values, so there may be any number.
	maxNotes = 1000
)

// ErrExpired means that the server does not keep some of the results.
var ErrExpired = errors.New(ingest.Expired.ID() + ": some results are older than barograph.retention.rules keeps their series")

// Backfill is one run of the command. It is not safe for concurrent use.
type Backfill struct {
	opts    Options
	caller  apiclient.Caller
	ordered []*pastRule

	noted     map[string]bool
	coverage  coverage.Coverage
	leftovers Leftovers
}

// New puts the rules in order. It sends no request.
func New(opts Options) *Backfill {
	var groups []*pastGroup
	for _, g := range opts.Groups {
		past := &pastGroup{Group: g}
		for i := range g.Rules {
			if r := &g.Rules[i]; r.Kind != rules.Alerting {
				past.rules = append(past.rules, &pastRule{Rule: r, group: past})
			}
		}
		groups = append(groups, past)
		opts.Window = min(opts.Window, maxSteps*g.Interval)
	}

	caller := opts.Client.Caller(apiclient.CommandPolicy(opts.AllowMissing), opts.Retries)
	return &Backfill{opts: opts, caller: caller, ordered: inOrder(groups, opts.Warn), noted: map[string]bool{}}
}

// Evaluations returns the number of evaluations of all rules together.
func (b *Backfill) Evaluations() (total int64) {
	for _, r := range b.ordered {
		total += r.group.steps(b.opts.From, b.opts.To)
	}
	return total
}

// Coverage returns what the stored results lack. That is nothing without Options.AllowMissing.
func (b *Backfill) Coverage() coverage.Coverage { return b.coverage }

// Run evaluates all windows in order. It returns the start of the window that it did not finish.
func (b *Backfill) Run(ctx context.Context) (reached int64, err error) {
	to, length := b.opts.To, b.opts.Window.Milliseconds()
	for from := b.opts.From; from < to; from += length {
		until, written := min(to, from+length), resultCounts{}
		for _, r := range b.ordered {
			if err := b.rule(ctx, r, written, from, until); err != nil {
				return from, fmt.Errorf("group %s, rule %s: %w", r.group.Name, r.Name, err)
			}
		}
		if err := b.findLeftovers(ctx, written, from, until); err != nil {
			return from, err
		}
	}
	return to, nil
}

// checkComplete returns an error for a result that must not be stored.
func checkComplete(result rangeResult) error {
	// The server has the samples, but they are downsampled, and the function needs raw ones.
	for _, text := range result.warnings {
		if strings.Contains(text, "values are missing") {
			return fmt.Errorf("the result is incomplete: %s", strings.Join(strings.Fields(text), " "))
		}
	}
	return nil
}

// noteAnnotations passes on each distinct info and warning of a rule once.
func (b *Backfill) noteAnnotations(r *pastRule, result rangeResult) {
	for _, text := range slices.Concat(result.warnings, result.infos) {
		note := fmt.Sprintf("rule %s: %s", r.Name, text)
		if b.noted[note] || len(b.noted) > maxNotes {
			continue
		}

		b.noted[note] = true
		if len(b.noted) > maxNotes {
			note = "further infos and warnings are not shown"
		}
		b.opts.Note(note)
	}
}

// rule evaluates a rule over a window and writes the results, which it adds to written.
func (b *Backfill) rule(ctx context.Context, r *pastRule, written resultCounts, from, until int64) error {
	g := r.group
	steps := g.steps(from, until)
	if steps == 0 {
		return nil
	}
	w := g.looks(from, until)
	if !r.begun {
		r.begun = true

		// If the evaluation before the start fails, there is nothing to continue, and the user may be skipping it.
		if err := b.recall(ctx, r, w); httpretry.Temporary(err) {
			return err
		}
	}

	result, err := b.evaluate(ctx, r, w)
	if err != nil {
		return err
	}
	if err := checkComplete(result); err != nil {
		return err
	}
	b.noteAnnotations(r, result)

	all, err := r.series(w, result.matrix, g.Limit)
	if err != nil {
		return err
	}

	b.coverage = b.coverage.Merge(result.coverage)
	expired, err := b.opts.Write(ctx, all)
	if err != nil {
		return err
	}
	written.add(r, all)
	b.opts.Progress(steps)

	if expired && r.reader != nil {
		return fmt.Errorf("%w, so rule %s, which reads them, would record wrong values; choose a later --start, or lengthen the retention rule",
			ErrExpired, r.reader.Name)
	}
	return nil
}

// evaluate returns the values that a rule has at the times of a window.
func (b *Backfill) evaluate(ctx context.Context, r *pastRule, w window) (rangeResult, error) {
	if backtest.NeedsInstantQueries(r.Expr) {
		return queryEach(ctx, b.caller, r.Expr.String(), w)
	}
	steps := v1.Range{Start: time.UnixMilli(w.first), End: time.UnixMilli(w.last), Step: r.group.Interval}
	return queryRange(ctx, b.caller, r.Expr.String(), steps)
}

// recall finds the series that a rule had one step before its first window, so that those that end there get their stale
// markers. If nothing was recorded at that time, there are none to end.
func (b *Backfill) recall(ctx context.Context, r *pastRule, first window) error {
	t := first.first - first.step
	before := window{t, t, first.step}

	// That time is not part of the backfill, so it may lack samples.
	caller := b.opts.Client.Caller(coverage.PartialQuery, b.opts.Retries)
	recorded, err := queryEach(ctx, caller, fmt.Sprintf("count({__name__=%q})", r.Name), before)
	if err != nil || len(recorded.matrix) == 0 {
		return err
	}

	result, err := queryEach(ctx, caller, r.Expr.String(), before)
	if err != nil {
		return err
	}
	r.there = map[string][]prompb.Label{}
	for _, s := range result.matrix {
		key, ls := r.named(s.Metric)
		r.there[key] = ls
	}
	return nil
}
