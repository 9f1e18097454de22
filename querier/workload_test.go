package querier_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/wal"
)

var workloadComparisons = map[string]func(*workloadDifferential){
	"one node":    func(d *workloadDifferential) { d.compareOnNodes(1) },
	"three nodes": func(d *workloadDifferential) { d.compareOnNodes(3) },
	"six nodes":   func(d *workloadDifferential) { d.compareOnNodes(6) },
	"downsampled": (*workloadDifferential).compareDownsampled,
	"regions":     (*workloadDifferential).compareAcrossRegions,
}

// TestWorkloadDifferential compares queries in the shapes of real ones with Prometheus' engine over a plain list of all
// samples. One, three and six nodes have real storage, with late samples and a deletion.
func TestWorkloadDifferential(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for name, compare := range workloadComparisons {
		t.Run(name, func(t *testing.T) {
			queries, computed, left := 0, 0, 0
			for seed := range dataSets(t, *differentialTime/5, func() { require.Greater(t, computed, 2*left) }) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					d := newWorkloadDifferential(t, seed)
					compare(d)
					queries, computed, left = queries+d.asked, computed+d.parts("computed"), left+d.parts("left")
				})
			}
			t.Logf("%d queries; on the first node, %d parts computed over columns and %d left to promql", queries, computed, left)
		})
	}
}

// This seed has a label_replace that is left to promql, over a function that is exact only over columns.
func TestRelabelledDownsampledSeriesStayExact(t *testing.T) {
	newWorkloadDifferential(t, 7441260939396413698).compareDownsampled()
}

// The usual shapes need no fallback, although pods move and buckets are not always monotonic.
func TestUsualShapesStayInColumns(t *testing.T) {
	d := newWorkloadDifferential(t, 1)
	d.openOracle()
	d.columns = []*querier.Engine{d.open(d.store, querier.Options{})}
	hour := querier.Window{Start: time.UnixMilli(0), End: time.UnixMilli(workloadMillis), Step: time.Minute}

	for _, expr := range []string{
		"sum by (node) (rate(container_cpu_total[2m]) * on (pod) group_left (node) topk by (pod) (1, max by (pod, node) (pod_info)))",
		"container_memory * on (pod) group_left (node) pod_info",
		"pod_ready >= on (pod) pod_info",
		"count(container_memory and on (pod) (pod_ready == 1) unless on (namespace) sum by (namespace) (pod_info) > 5) or vector(0)",
		"pod_ready == 1 or pod_ready offset 5m",
		"histogram_quantile(0.9, sum by (le, namespace) (rate(latency_bucket[1m])))",
		`label_replace(pod_ready, "uid", "", "", "")`,
	} {
		ask := func(e *querier.Engine, opts querier.QueryOptions) (*querier.Result, error) {
			return e.Range(t.Context(), expr, hour, opts)
		}
		d.compareWith(request{expr: expr, ask: ask}, false)

		r, err := ask(d.columns[0], querier.QueryOptions{Explain: true})
		require.NoError(t, err)
		require.NotEmpty(t, r.Value, expr)
		require.Equal(t, explain.Columns, r.Explanation.Tree.By, expr)
		r.Close()
	}
}

// With delayed name removal, the first step decides whether a series of "or" keeps its name. No later query may reuse that.
func TestDelayedNamesOfUnionsAreNotCached(t *testing.T) {
	d := newWorkloadDifferential(t, 1)
	store, features := d.listStore(math.MinInt64), []string{"promql-delayed-name-removal"}
	d.plain = d.open(store, querier.Options{Plain: true, Features: features})
	d.again = d.plain
	d.columns = []*querier.Engine{d.open(store, querier.Options{CacheBytes: 16 << 20, Features: features})}

	const expr = "container_memory > 1 or -container_memory"
	for _, start := range []int64{workloadMillis / 2, workloadMillis / 4} {
		w := querier.Window{Start: time.UnixMilli(start), End: time.UnixMilli(workloadMillis), Step: time.Minute}
		d.compareWith(request{expr: expr, ask: func(e *querier.Engine, opts querier.QueryOptions) (*querier.Result, error) {
			return e.Range(t.Context(), expr, w, opts)
		}}, true)
	}
}

const queriesPerWorkload = 150

type workloadDifferential struct {
	*differential
	data    *workload
	queries int
}

func newWorkloadDifferential(t *testing.T, seed uint64) *workloadDifferential {
	return newDifferentialOf(t, seed, newWorkload(seed, 2*workloadMillis))
}

func newDifferentialOf(t *testing.T, seed uint64, data *workload) *workloadDifferential {
	d := &differential{t: t, seed: seed, rng: data.rng, metrics: prometheus.NewRegistry()}
	return &workloadDifferential{differential: d, data: data, queries: queriesPerWorkload}
}

func (d *workloadDifferential) open(store leaf.Store, opts querier.Options) *querier.Engine {
	e, err := querier.New(store, opts)
	require.NoError(d.t, err)
	d.t.Cleanup(func() { require.NoError(d.t, e.Close()) })
	return e
}

// listStore returns a store with the workload's present samples, which are downsampled up to a time.
func (d *workloadDifferential) listStore(downsampledTo int64) *fixedStore {
	store := &fixedStore{}
	for _, s := range d.data.series {
		_, chunks := chunksOf(d.t, s.samples, downsampledTo)
		store.series = append(store.series, chunk.Series{Labels: s.labels, Fingerprint: s.labels.Fingerprint(), Chunks: chunks})
	}
	sortSeries(store.series)
	return store
}

// openOracle opens Prometheus' engine. Ties may be broken by any order of series.
func (d *workloadDifferential) openOracle() {
	d.store = d.listStore(math.MinInt64)
	d.plain = d.open(d.store, querier.Options{Plain: true})
	d.again = d.open(&fixedStore{series: d.store.series, shuffled: true}, querier.Options{Plain: true})
}

func (d *workloadDifferential) compareOnNodes(nodes int) {
	dbs, stores := make([]*storage.DB, nodes), make([]leaf.Store, nodes)
	for i := range dbs {
		dbs[i] = openWithBudget(d.t, int64(d.seed+uint64(i))&1) // With 1, chunks close early.
		stores[i] = oversized{dbs[i]}
		if d.slices != nil {
			stores[i] = dense{dbs[i]}
		}
	}

	opts := querier.Options{Registerer: d.metrics}
	holds := func(int, series.Labels) bool { return true }
	if nodes == 1 {
		d.columns = []*querier.Engine{d.open(stores[0], opts)}
	} else {
		c := queriertest.NewCluster(d.t, stores, 3, opts)
		d.columns, holds = c.Engines, c.Holds
		for node := range d.rng.IntN(nodes + 1) { // Where all replicas have gaps, one of them merges the others' series.
			from := int64(node) * workloadMillis / int64(nodes)
			c.AddGap(node, from, from+workloadInterval)
		}
	}

	for _, e := range d.columns {
		e.DivideEagerly()
	}

	d.fill(dbs, holds)
	d.ownChunks = true
	d.openOracle()
	for range d.queries {
		d.compareWith(d.atRandomTimes(shapes{differential: d.differential}.query()), false)
	}
}

// fill writes the workload. Its beginning ends up in a part with a deletion, and the rest in the head, with late samples.
func (d *workloadDifferential) fill(dbs []*storage.DB, holds func(node int, ls series.Labels) bool) {
	flushed := d.rng.Int64N(workloadMillis)
	deleted := labels.MustNewMatcher(labels.MatchRegexp, "pod", "web-[12]")
	floats := labels.MustNewMatcher(labels.MatchNotEqual, "__name__", "latency")
	isDeleted := func(ls series.Labels, s series.Sample) bool {
		return flushed/2 <= s.T && s.T < flushed && ls.Matches([]*labels.Matcher{deleted, floats})
	}
	// What is known of the counter resets of histograms depends on their chunks, so these are written at once.
	phaseOf := func(ls series.Labels, s series.Sample) string {
		switch {
		case s.FH == nil && s.T%17 == 0 && ls.Fingerprint()%3 == 0 && !isDeleted(ls, s):
			return "late"
		case s.FH == nil && s.T < flushed:
			return "flushed"
		}
		return "head"
	}

	for node, db := range dbs {
		for _, phase := range []string{"flushed", "head", "late"} {
			for _, s := range d.data.series {
				if holds(node, s.labels) {
					inOtherPhase := func(sample series.Sample) bool { return phaseOf(s.labels, sample) != phase }
					appendSamples(d.t, db, s.labels, slices.DeleteFunc(slices.Clone(s.samples), inOtherPhase))
				}
			}
			if phase == "flushed" {
				require.NoError(d.t, db.Flush(d.t.Context()))
				require.NoError(d.t, db.Delete(d.t.Context(), flushed/2, flushed-1, deleted, floats))
			}
		}
	}

	for i, s := range d.data.series {
		d.data.series[i].samples = slices.DeleteFunc(s.samples, func(sample series.Sample) bool { return isDeleted(s.labels, sample) })
	}
}

func (d *workloadDifferential) compareDownsampled() {
	d.data.series = slices.DeleteFunc(d.data.series, func(s workloadSeries) bool { return s.labels.IsDelta() })
	d.openOracle()
	d.columns = []*querier.Engine{d.open(d.listStore(foldedTo), querier.Options{Registerer: d.metrics})}

	for range d.queries {
		start, step := d.rng.Int64N(10)*fiveMinutes, (1+d.rng.Int64N(3))*fiveMinutes
		end := start + d.rng.Int64N(8)*step
		w := querier.Window{Start: time.UnixMilli(start), End: time.UnixMilli(end), Step: time.Duration(step) * time.Millisecond}
		q := d.rangeQuery(shapes{differential: d.differential, wholeWindows: true}.query(), w)
		d.compareWith(q, true) // The statistics count windows.
	}
}

func (d *workloadDifferential) compareAcrossRegions() {
	d.openOracle()
	d.columns = []*querier.Engine{d.open(d.store, querier.Options{Registerer: d.metrics})}
	ask := d.openRegions("g", "a", "b", "c")

	for range d.queries {
		q, err := ask("all", false)
		require.NoError(d.t, err)
		d.columns = []*querier.Engine{q.Engine}
		d.compareWith(d.atRandomTimes(shapes{differential: d.differential}.query()), false)
		require.False(d.t, q.Again())
		require.Empty(d.t, q.Warnings())
	}
}

// oversized is a store whose long ranges are always read in batches.
type oversized struct{ *storage.DB }

func (oversized) EstimateBytes(context.Context, series.Selector) (int64, error) {
	return 100 << 20, nil
}

// openMemoryDB opens a storage in memory that keeps samples from 1970 on.
func openMemoryDB(t *testing.T) *storage.DB { return openWithBudget(t, 0) }

// openWithBudget is openMemoryDB with that much memory for series.
func openWithBudget(t *testing.T, seriesBytes int64) *storage.DB {
	return runMemoryDB(t, storage.Options{Retention: 200 * 365 * 24 * time.Hour, SeriesBytes: seriesBytes})
}

// runMemoryDB opens a storage in memory, and runs it until the test ends.
func runMemoryDB(t *testing.T, opts storage.Options) *storage.DB {
	opts.FS, opts.WALSync = vfs.NewMem(), wal.Off
	db, err := storage.Open("data", opts)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- db.Run(ctx) }()

	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-stopped)
		require.NoError(t, db.Close())
	})
	return db
}

func appendSamples(t *testing.T, db *storage.DB, ls series.Labels, samples []series.Sample) {
	for len(samples) > 0 {
		refs, err := db.Refs(t.Context(), nil, []series.Labels{ls})
		require.NoError(t, err)

		var f frame.Frame
		for _, s := range samples {
			if s.H != nil || s.FH != nil {
				f.Histograms = append(f.Histograms, frame.Histogram{Ref: refs[0], T: s.T, ST: s.ST, H: s.H, FH: s.FH})
				continue
			}
			f.Refs, f.Times = append(f.Refs, refs[0]), append(f.Times, s.T)
			f.Values, f.Starts = append(f.Values, s.V), append(f.Starts, s.ST)
		}
		rejected, err := db.Append(t.Context(), &f)
		require.NoError(t, err)
		if len(rejected) == 0 {
			return
		}
		require.Equal(t, frame.UnknownRef, rejected[0].Reason, "only a flush that removes the empty series may interfere")
	}
}
