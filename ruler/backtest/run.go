package backtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/storage/coverage"
)

const (
	// A warm-up that leaves an alert's state open is made warmUpGrowth times as long, up to maxWarmUps attempts in all.
	warmUpGrowth, maxWarmUps = 8, 4
	// maxNotes limits the warnings of queries, and their infos.
	maxNotes = 20
)

// notes are distinct warnings or infos.
type notes []string

func (n *notes) add(texts ...string) {
	for _, text := range texts {
		if len(*n) < maxNotes && !slices.Contains(*n, text) {
			*n = append(*n, text)
		}
	}
}

// run is one backtest.
type run struct {
	*Handler
	*plan
	dry      *ruler.DryRun
	global   *ruler.GlobalQuery
	progress func(done, total int64)

	piece, maxPiece int64 // in steps
	done, total     int64 // evaluations
	alerts          []*alert.Alert
	downsampled     bool
	warnings, infos notes
	coverage        coverage.Coverage
}

func (h *Handler) newRun(ctx context.Context, p *plan, progress func(done, total int64)) *run {
	r := &run{
		Handler: h, plan: p, global: h.opts.Ruler.GlobalQueryOf(&p.group), progress: progress,
		piece: firstPiece, maxPiece: maxPiece, total: p.steps,
	}
	r.dry = h.opts.Ruler.NewDryRun(ctx, &p.group, p.rule, r.templateQuery)
	if NeedsInstantQueries(p.rule.Expr) {
		r.piece, r.maxPiece = 1, 1
	}
	return r
}

// advance counts an evaluation.
func (r *run) advance() {
	r.done++
	r.metrics.evaluations.Inc()
	r.progress(r.done, r.total)
}

// errFull ends a scan whose timeline has reached a limit.
var errFull = errors.New("the timeline is full")

func (r *run) execute(ctx context.Context) (*report, error) {
	if err := r.settle(ctx); err != nil {
		return nil, err
	}
	line := newTimeline(r.start, r.alerts)
	end, reached := r.end, ""
	if err := r.keep(line); err != nil {
		return nil, err
	}
	err := r.scan(ctx, 0, r.steps, func(at int64, vector promql.Vector, failure error) error {
		before := r.alerts
		if failure == nil {
			if _, failure = r.evaluate(ctx, at, vector); endsBacktest(failure) {
				return failure
			}
		}
		if reached = line.exceeds(before, r.alerts, &r.opts); reached != "" {
			end = at
			return errFull
		}
		line.record(at, before, r.alerts, failure)
		return r.keep(line)
	})
	if err != nil && !errors.Is(err, errFull) {
		return nil, err
	}
	if reached != "" {
		r.warnings = append(r.warnings, fmt.Sprintf("The backtest stopped at %s, because it reached the limit of %s. Shorten the time range, or narrow the expression.",
			time.UnixMilli(end).UTC().Format(time.RFC3339), reached))
	}
	out := line.finish(end)
	out.Interval, out.QueryOffset = seconds(r.step), seconds(r.group.QueryOffset.Milliseconds())
	out.Truncated, out.Downsampled = reached != "", r.downsampled
	return out, nil
}

// reportCopies is the memory for a byte of labels in a timeline: with its key, its escaped JSON and the encoder's buffers.
const reportCopies = 16

// keep accounts for the active alerts and a timeline.
func (r *run) keep(line *timeline) error {
	return r.dry.Keep(sizeOf(r.alerts) + reportCopies*line.labelBytes)
}

func sizeOf(alerts []*alert.Alert) (bytes int64) {
	const alertBytes = 128
	for _, a := range alerts {
		bytes += alertBytes + int64(a.Labels.ByteSize())
	}
	return bytes
}

// evaluate updates the alerts with the result at a timestamp. After an error they are unchanged.
func (r *run) evaluate(ctx context.Context, at int64, vector promql.Vector) ([]alert.Found, error) {
	after, found, err := r.dry.Step(ctx, at, vector, r.alerts)
	if err == nil {
		r.alerts = after
	}
	return found, err
}

// settle finds the alerts at the start of the range.
func (r *run) settle(ctx context.Context) error {
	for attempt, steps := 1, r.warmUp(); ; attempt, steps = attempt+1, steps*warmUpGrowth {
		certain, err := r.warm(ctx, steps)
		if err != nil || certain {
			return err
		}
		if attempt == maxWarmUps || r.total+steps*warmUpGrowth > r.opts.MaxEvaluations {
			r.warnings = append(r.warnings, fmt.Sprintf("Some alerts may already have been firing at the start of the range. Their state depends on evaluations more than %s earlier.",
				model.Duration(time.Duration(steps)*r.group.Interval)))
			return nil
		}
	}
}

// warm evaluates some timestamps before the range, starting without alerts. It reports whether earlier ones make no difference.
func (r *run) warm(ctx context.Context, steps int64) (certain bool, err error) {
	r.alerts, r.total = nil, r.total+steps
	// carried has the alerts that would be firing if all possible ones had been before the warm-up. A new one joins them until
	// keep_firing_for has passed since the first successful evaluation.
	var (
		carried   []*alert.Alert
		keep      = alert.Rule{KeepFiringFor: r.rule.KeepFiringFor}
		began     int64
		evaluated bool
		joining   = true
	)
	err = r.scan(ctx, -steps, 0, func(at int64, vector promql.Vector, failure error) error {
		if failure != nil {
			return nil
		}
		found, err := r.evaluate(ctx, at, vector)
		switch {
		case endsBacktest(err):
			return err
		case err != nil:
			return r.dry.Keep(sizeOf(r.alerts) + sizeOf(carried)) // A failed evaluation changes nothing.
		case len(r.alerts) > r.opts.MaxAlerts:
			return overLimit("more than %d alerts are active at the start of the range; narrow the expression", r.opts.MaxAlerts)
		case !evaluated:
			began, evaluated = at, true
		}
		if carried, err = alert.Step(keep, at, found, carried); err != nil {
			return err
		}
		carried = slices.DeleteFunc(carried, func(a *alert.Alert) bool { return a.State == alert.Inactive || !joining && a.ActiveAt == at })
		joining = joining && at-began < keep.KeepFiringFor.Milliseconds()
		return r.dry.Keep(sizeOf(r.alerts) + sizeOf(carried))
	})
	for possible, known := range alert.Pairs(carried, r.alerts) {
		if possible != nil && (known == nil || known.State != alert.Firing) {
			return false, err
		}
	}
	// If all evaluations failed, so that nothing is known, the failures in the result say more than a longer warm-up would.
	return !joining || !evaluated, err
}
