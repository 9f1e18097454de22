package querier_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/querier/queriertest/nativecases"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestNativeDifferential compares queries of native histograms with Prometheus' engine over a plain list of all samples.
func TestNativeDifferential(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for name, compare := range map[string]func(nativeDifferential){
		"same chunks": nativeDifferential.compareOnSameChunks,
		"one node":    func(d nativeDifferential) { d.compareOnNodes(1) },
		"six nodes":   func(d nativeDifferential) { d.compareOnNodes(6) },
		"downsampled": nativeDifferential.compareDownsampled,
	} {
		t.Run(name, func(t *testing.T) {
			queries, computed, left := 0, 0, 0
			for seed := range dataSets(t, *differentialTime/4, func() { require.Greater(t, computed, (computed+left)/4) }) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					d := newNativeDifferential(t, seed)
					compare(d)
					queries, computed, left = queries+d.asked, computed+d.parts("computed"), left+d.parts("left")
				})
			}
			t.Logf("%d queries; on the first node, %d parts computed over columns and %d left to promql", queries, computed, left)
		})
	}
}

// Shapes that were once left to Prometheus' engine, at many times the cost, need it no more.
func TestShapesWithoutCliffs(t *testing.T) {
	d := newNativeDifferential(t, 1)
	d.store = d.listStore(math.MinInt64)
	features := []string{"type-and-unit-labels"}
	d.plain = d.open(d.store, querier.Options{Plain: true, Features: features})
	d.again = d.plain
	d.columns = []*querier.Engine{d.open(d.store, querier.Options{Features: features})}

	for _, expr := range []string{
		"sum by (g) (histogram_count(rate(steady[2m])))",
		"histogram_quantile(0.917, sum(rate(steady[2m])))",
		"histogram_fraction(0, 1, rate(steady_custom[2m]))",
		"histogram_avg(sum by (node) (rate(steady[2m]) * on (pod) group_left (node) pod_info))",
		"max_over_time(histogram_count(increase(steady[2m]))[10m:1m])",
		"max_over_time((weight / scalar(count(weight)))[10m:1m])",
		"sum_over_time((weight and on () hour() < 12)[10m:1m])",
		"rate(weight[5m])",
		"((weight))",
	} {
		q := d.rangeQuery(expr, querier.Window{Start: time.UnixMilli(0), End: time.UnixMilli(nativecases.SpanMillis), Step: time.Minute})
		d.compareWith(q, false)

		r, err := q.ask(d.columns[0], querier.QueryOptions{Explain: true})
		require.NoError(t, err)
		require.NotEmpty(t, r.Value, expr)
		require.Equal(t, explain.Columns, r.Explanation.Tree.By, expr)
		r.Close()
	}
}

const nativeQueries = 60 // for each data set

type nativeDifferential struct{ *workloadDifferential }

func newNativeDifferential(t *testing.T, seed uint64) nativeDifferential {
	data := &workload{rng: rand.New(rand.NewPCG(seed, 4))}
	for _, s := range nativecases.Generate(data.rng, 0) {
		data.series = append(data.series, workloadSeries{labels: s.Labels, samples: s.Samples})
	}
	return nativeDifferential{newDifferentialOf(t, seed, data)}
}

// compareOnSameChunks also compares statistics and counter reset hints. Half of the series are packed, as after a flush.
func (d nativeDifferential) compareOnSameChunks() {
	d.openOracle()
	for i := 0; i < len(d.store.series); i += 2 {
		s := &d.store.series[i]
		packed, err := chunk.Recode(nil, s.Chunks)
		require.NoError(d.t, err)
		s.Chunks = packed
	}
	d.columns = []*querier.Engine{d.open(d.store, querier.Options{Registerer: d.metrics})}

	queries := nativecases.Queries{Rand: d.rng, Samples: true}
	for range nativeQueries {
		// Both engines encode the rates of deltas in new chunks. Their empty buckets count in the statistics, and depend on the
		// selected time, which Prometheus' engine does not narrow to the steps of a subquery.
		expr := queries.Next()
		d.compareWith(d.atRandomTimes(expr), strings.Contains(expr, "irate(deltas"))
	}
}

func (d nativeDifferential) compareOnNodes(nodes int) {
	dbs, stores := make([]*storage.DB, nodes), make([]leaf.Store, nodes)
	for i := range dbs {
		dbs[i] = openMemoryDB(d.t)
		stores[i] = oversized{dbs[i]}
	}
	opts := querier.Options{Registerer: d.metrics}
	holds := func(int, series.Labels) bool { return true }
	if nodes == 1 {
		d.columns = []*querier.Engine{d.open(stores[0], opts)}
	} else {
		c := queriertest.NewCluster(d.t, stores, 3, opts)
		d.columns, holds = c.Engines, c.Holds
	}

	d.fill(dbs, holds)
	d.openOracle()
	queries := nativecases.Queries{Rand: d.rng}
	for range nativeQueries {
		d.compareWith(d.atRandomTimes(queries.Next()), true) // The statistics count empty buckets, which depend on the chunks.
	}
}

// fill writes the series. Their beginning ends up in a part with a deletion, and the rest in the head. One of them gets some
// samples late, which may be flushed too.
func (d nativeDifferential) fill(dbs []*storage.DB, holds func(node int, ls series.Labels) bool) {
	flushed, flushesAgain := d.rng.Int64N(nativecases.SpanMillis), d.rng.IntN(2) == 0
	deleted := labels.MustNewMatcher(labels.MatchRegexp, "pod", "[12]")
	isDeleted := func(ls series.Labels, s series.Sample) bool {
		return flushed/2 <= s.T && s.T < flushed*3/4 && deleted.Matches(string(ls.Get("pod")))
	}
	isLate := nativecases.PickLate(d.rng)
	phaseOf := func(ls series.Labels, s series.Sample) string {
		switch {
		case isLate(ls, s.T):
			return "late"
		case s.T < flushed:
			return "flushed"
		}
		return "head"
	}

	for node, db := range dbs {
		write := func(phase string) {
			for _, s := range d.data.series {
				if holds(node, s.labels) {
					inOtherPhase := func(sample series.Sample) bool { return phaseOf(s.labels, sample) != phase }
					appendSamples(d.t, db, s.labels, slices.DeleteFunc(slices.Clone(s.samples), inOtherPhase))
				}
			}
		}
		write("flushed")
		require.NoError(d.t, db.Flush(d.t.Context()))
		require.NoError(d.t, db.Delete(d.t.Context(), flushed/2, flushed*3/4-1, deleted))
		write("head")
		write("late")
		if flushesAgain {
			require.NoError(d.t, db.Flush(d.t.Context()))
		}
	}

	for i, s := range d.data.series {
		d.data.series[i].samples = slices.DeleteFunc(s.samples, func(sample series.Sample) bool { return isDeleted(s.labels, sample) })
	}
}

// compareDownsampled requires that each result over whole windows equals that of the raw samples, unless it says otherwise.
func (d nativeDifferential) compareDownsampled() {
	d.openOracle()
	d.columns = []*querier.Engine{d.open(d.listStore(foldedTo), querier.Options{Registerer: d.metrics})}
	saysDownsampled := func(note string) bool { return strings.Contains(note, "downsampled") }

	queries := nativecases.Queries{Rand: d.rng, WholeWindows: true}
	for range nativeQueries {
		start, step := d.rng.Int64N(10)*fiveMinutes, (1+d.rng.Int64N(3))*fiveMinutes
		end := start + d.rng.Int64N(8)*step
		w := querier.Window{Start: time.UnixMilli(start), End: time.UnixMilli(end), Step: time.Duration(step) * time.Millisecond}
		q := d.rangeQuery(queries.Next(), w)

		isEstimate := false
		if r, err := q.ask(d.columns[0], querier.QueryOptions{}); err == nil {
			isEstimate = slices.ContainsFunc(notes(r, q.expr), saysDownsampled)
			r.Close()
		}
		if !isEstimate {
			d.compareWith(q, true) // The statistics count only the samples that were kept.
		}
	}
}
