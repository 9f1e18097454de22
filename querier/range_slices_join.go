package querier

import (
	"context"
	"errors"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier/cache"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/storage/coverage"
)

// joinedSlices is the result of the slices of a query so far. Its values are in an entry like those of the result cache.
type joinedSlices struct {
	engine  *Engine
	text    string
	key     *cache.Key
	steps   cache.Steps // of the whole query
	account *Account    // holds the entry

	entry       *cache.Entry
	samples     int // in the entry, as Options.MaxSamples counts them
	notes       annotations.Annotations
	stats       *stats.Statistics
	explanation *explain.Explanation
	// notesDiffer is set if a count or a position in the notes may not be that of the whole query.
	notesDiffer bool
}

func (e *Engine) newJoinedSlices(ctx context.Context, text string, q slicing.Query) *joinedSlices {
	return &joinedSlices{
		engine: e, text: text, key: q.Key, steps: q.Steps, account: e.account(ctx), entry: &cache.Entry{},
		stats: &stats.Statistics{Timers: stats.NewQueryTimers(), Samples: stats.NewQuerySamples(false)},
	}
}

// add adds the result of the next slice, and closes it.
func (j *joinedSlices) add(ctx context.Context, steps cache.Steps, part *Result) error {
	defer part.Close()
	matrix, _ := part.Value.(promql.Matrix)

	j.addNotes(part.Warnings)
	j.addStats(steps, part.Stats.Samples)
	j.explanation = j.explanation.WithSlice(part.Explanation)
	bridgeCoverage(ctx, j.key.Step)

	j.samples += samplesFrom(matrix, j.key.Time(j.steps.First+j.entry.Steps())) // Slices may overlap by a step.
	if j.samples > j.engine.opts.MaxSamples {
		return j.engine.explain(promql.ErrTooManySamples("query execution"))
	}

	if err := j.account.Take(resultBytes(matrix), "its result"); err != nil {
		return err
	}
	j.entry = j.entry.With(j.key, j.steps, cache.Computed{Steps: steps, Matrix: matrix})
	return j.account.settle(j.entry.Bytes(), "its result")
}

// samplesFrom counts the samples from a time on, as Options.MaxSamples does.
func samplesFrom(matrix promql.Matrix, t int64) (n int) {
	for _, s := range matrix {
		for len(s.Floats) > 0 && s.Floats[0].T < t {
			s.Floats = s.Floats[1:]
		}
		for len(s.Histograms) > 0 && s.Histograms[0].T < t {
			s.Histograms = s.Histograms[1:]
		}
		n += promql.Matrix{s}.TotalSamples()
	}
	return n
}

func (j *joinedSlices) addNotes(notes annotations.Annotations) {
	j.notesDiffer = j.notesDiffer || countsSteps(notes)

	// If several operators make the same annotation, promql keeps the position of the one that it evaluates last.
	for key, note := range notes {
		if earlier, ok := j.notes[key]; ok && withPosition(earlier, j.text) != withPosition(note, j.text) {
			j.notesDiffer = true
		}
	}
	j.notes.Merge(notes)
}

// withPosition returns the text of an annotation, with its position in the query if it has one.
func withPosition(note error, query string) string {
	var placed interface{ SetQuery(string) }
	if errors.As(note, &placed) {
		placed.SetQuery(query)
		defer placed.SetQuery("")
	}
	return note.Error()
}

func (j *joinedSlices) addStats(steps cache.Steps, part *stats.QuerySamples) {
	sum := j.stats.Samples
	addSamples(sum, part)
	sum.UpdatePeak(j.samples + part.PeakSamples)

	if part.EnablePerStepStats && !sum.EnablePerStepStats {
		sum.EnablePerStepStats = true
		sum.InitStepTracking(j.key.Time(j.steps.First), j.key.Time(j.steps.Last), j.key.Step)
	}
	offset := int(steps.First - j.steps.First)
	for i := range part.TotalSamplesPerStep {
		if repeated := int64(offset+i) < j.entry.Steps(); repeated { // Slices may overlap by a step.
			sum.TotalSamples -= part.TotalSamplesPerStep[i]
			sum.SamplesRead -= part.SamplesReadPerStep[i]
			continue
		}
		sum.TotalSamplesPerStep[offset+i] += part.TotalSamplesPerStep[i]
		sum.SamplesReadPerStep[offset+i] += part.SamplesReadPerStep[i]
	}
}

// bridgeCoverage joins entries of a read's coverage that are at most a step apart, and otherwise equal. No slice reads the time
// between its last step and the range of the next one, so a long outage would otherwise get a warning for each slice.
func bridgeCoverage(ctx context.Context, step int64) {
	all := coverage.Of(ctx).Missing
	for _, earlier := range all {
		for _, later := range all {
			if later.Mint <= earlier.Maxt || later.Mint-step > earlier.Maxt {
				continue
			}
			bridge := earlier
			bridge.Maxt = later.Mint
			both := coverage.Coverage{}.Merge(coverage.Coverage{Missing: []coverage.Missing{bridge, later}})
			if len(both.Missing) == 1 {
				coverage.Note(ctx, both.Missing...)
			}
		}
	}
}

// result returns the result of all slices, which takes over the account.
func (j *joinedSlices) result() (*Result, error) {
	matrix, err := j.entry.Drain(j.key, func(n int64) error { return j.account.settle(max(n, j.entry.Bytes()), "its result") })
	if err != nil {
		return nil, err
	}
	if err := j.account.settle(resultBytes(matrix), "its result"); err != nil {
		return nil, err
	}
	return &Result{Value: matrix, Warnings: j.notes, Stats: j.stats, Explanation: j.explanation, close: j.account.Close}, nil
}
