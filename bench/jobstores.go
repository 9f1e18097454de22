package main

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/barograph-db/barograph/bench/pods"
)

// A recent store has half an hour of samples.
const (
	recentRounds   = 60
	recentInterval = 30 * time.Second
)

// lookupReads are the lists that are also read from disk.
var lookupReads = readsNamed("series", "labels-regex", "names-of-namespace", "values-regex", "values-wide")

// recentSuite reads a recent store from memory and then from disk.
func recentSuite() []job {
	load := func(ctx context.Context, b *jobBench) error {
		b.fleet = pods.NewFleet(b.shape, b.row.size.storedPods, recentRounds, b.shape.Churn/recentRounds)
		return b.loadRecent(ctx)
	}
	return slices.Concat(
		[]job{{run: load}},
		jobsOf("read/", readJobs...),
		[]job{chore("chore/restart", sometimes, restartAndQuery), {run: flushStore}},
		jobsOf("flushed/", slices.Concat(lookupReads, readsNamed("negative", "regex", "regex-names"))...),
		jobsOf("variables/", append(readsNamed("labels", "names", "values", "values-of-metric"),
			manyValuesJob(1000, 6), manyValuesJob(10_000, 6), manyValuesJob(100_000, 1))...),
		[]job{chore("chore/snapshot", rarely, takeSnapshot), chore("chore/delete", rarely, deleteNamespace)},
	)
}

// nativeSuite reads a recent store of native histograms.
func nativeSuite() []job {
	load := func(ctx context.Context, b *jobBench) error {
		b.fleet = pods.NewFleet(b.shape, b.row.size.storedPods/10, recentRounds, 0)
		b.fleet.UseNativeHistograms()
		return b.loadRecent(ctx)
	}
	return append([]job{{run: load}}, jobsOf("native/",
		graphJob("count", sometimes, "sum by (namespace) (histogram_count(rate(rpc_latency_seconds[5m])))").
			inMetricsQL("sum by (namespace) (rate(rpc_latency_seconds_count[5m]))"),
		graphJob("quantile", sometimes, "histogram_quantile(0.99, sum by (namespace) (rate(rpc_latency_seconds[5m])))").
			inMetricsQL("histogram_quantile(0.99, sum by (namespace, vmrange) (rate(rpc_latency_seconds_bucket[5m])))"),
	)...)
}

// daysSuite reads lists from two sealed days. Prometheus is left out, since it can't be told to compact them.
func daysSuite() []job {
	const minutesPerDay = 24 * 60
	load := func(ctx context.Context, b *jobBench) error {
		// With the churn of the shape "kube", a pod runs for a day on average.
		b.fleet = pods.NewFleet(b.shape, b.row.size.sealedPods, 2*minutesPerDay, 4*b.shape.Churn/minutesPerDay)
		b.fleet.Schedule(time.Now().Truncate(oneDay).Add(-oneDay-time.Minute), time.Minute)
		if err := b.loadFleet(ctx); err != nil {
			return err
		}
		return cmp.Or(b.concurrently(func(db *database) error { return db.compact(ctx) }), b.settle(ctx))
	}
	return append([]job{{without: "prometheus", run: load}}, jobsOf("days/", lookupReads...)...)
}

// deletionSuite runs a query of a flushed metric before and after 1,000 of its series are deleted, each by a request of its own.
func deletionSuite() []job {
	const rounds, deletions, metric = 10, 1000, "http_requests_total"
	load := func(ctx context.Context, b *jobBench) error {
		b.fleet = pods.NewFleet(b.shape, b.row.size.storedPods, rounds, 0)
		if err := b.loadRecent(ctx); err != nil {
			return err
		}
		return flushStore(ctx, b)
	}

	deleteSome := func(ctx context.Context, b *jobBench) error {
		var selectors []string
		for _, p := range b.fleet.Pods {
			for _, s := range p.Series {
				if s.Labels.Get("__name__") == metric {
					selectors = append(selectors, fmt.Sprintf("%s{pod=%q,route=%q,code=%q}", metric, p.Name, s.Labels.Get("route"), s.Labels.Get("code")))
				}
			}
		}
		err := b.concurrently(func(db *database) error {
			for i := range deletions {
				if err := db.deleteSeries(ctx, selectors[i*len(selectors)/deletions]); err != nil {
					return err
				}
			}
			return nil
		})
		return cmp.Or(err, b.settle(ctx))
	}

	q := instantJob("", sometimes, "sum("+metric+")")
	return []job{
		{run: load},
		{name: "deleted/none", weight: sometimes, run: q.run},
		{name: "deleted/none-restarted", weight: rarely, run: q.runAfterRestarts},
		{run: deleteSome},
		{name: "deleted/1000", weight: sometimes, run: q.run},
		{name: "deleted/1000-restarted", weight: rarely, run: q.runAfterRestarts},
	}
}

// runAfterRestarts measures the first request after each of some restarts.
func (q readJob) runAfterRestarts(ctx context.Context, b *jobBench) error {
	for range b.repeat {
		if err := b.concurrently(func(db *database) error { return db.restart(ctx) }); err != nil {
			return err
		}
		if err := b.settle(ctx); err != nil {
			return err
		}
		if err := b.profiled(ctx, func() error { return q.measure(ctx, b, []string{q.text}, true) }); err != nil {
			return err
		}
	}
	return nil
}

// loadRecent loads the fleet with samples that end now.
func (b *jobBench) loadRecent(ctx context.Context) error {
	b.fleet.Schedule(time.Now().Truncate(recentInterval), recentInterval)
	return b.loadFleet(ctx)
}

// loadFleet starts the servers, and writes all samples of the fleet.
func (b *jobBench) loadFleet(ctx context.Context) error {
	if err := b.launch(ctx, nil); err != nil {
		return err
	}
	for _, batch := range b.fleet.History() {
		raw, err := batch.RemoteWrite()
		if err != nil {
			return err
		}
		body := compress(raw)
		if err := b.concurrently(func(db *database) error { return push(ctx, db.nodes[0], body) }); err != nil {
			return err
		}
	}
	return b.settle(ctx)
}

// flushStore moves the samples from memory to disk. Prometheus can't be told to, so it restarts on a snapshot.
func flushStore(ctx context.Context, b *jobBench) error {
	err := b.concurrently(func(db *database) error {
		s := db.nodes[0]
		if s.name != "prometheus" {
			return db.flush(ctx)
		}
		if err := db.admin(ctx, "snapshot"); err != nil {
			return err
		}
		s.kill()

		snapshots, err := filepath.Glob(filepath.Join(s.dir, "snapshots", "*"))
		if err != nil || len(snapshots) != 1 {
			return fmt.Errorf("find the snapshot: there are %d", len(snapshots))
		}
		blocks := s.dir + "-blocks"
		if err := cmp.Or(os.Rename(snapshots[0], blocks), os.RemoveAll(s.dir), os.Rename(blocks, s.dir)); err != nil {
			return err
		}
		return db.restart(ctx)
	})
	return cmp.Or(err, b.settle(ctx))
}

// chore repeats a task of an operator, and then checks that it has not lost or changed samples.
func chore(name string, weight float64, task func(ctx context.Context, b *jobBench, db *database, round int) error) job {
	return job{name: name, weight: weight, run: func(ctx context.Context, b *jobBench) error {
		for round := range min(b.repeat, b.shape.Namespaces-1) { // Deletions must leave a namespace.
			if err := b.measureEach(1, func(db *database) error { return task(ctx, b, db, round) }); err != nil {
				return err
			}
		}
		return b.checkQuery(ctx, "sum by (namespace) (sum_over_time("+workingSet+"[1h]))", nil)
	}}
}

// restartAndQuery is a clean stop, a start and a first query.
func restartAndQuery(ctx context.Context, b *jobBench, db *database, _ int) error {
	if err := db.restart(ctx); err != nil {
		return err
	}
	_, err := askAt(ctx, db.nodes[0], "count(kube_pod_info)", b.fleet.End())
	return err
}

func takeSnapshot(ctx context.Context, _ *jobBench, db *database, _ int) error {
	return db.admin(ctx, "snapshot")
}

// deleteNamespace returns when the disk space of the namespace is free.
func deleteNamespace(ctx context.Context, b *jobBench, db *database, round int) error {
	if err := db.deleteSeries(ctx, fmt.Sprintf("{namespace=%q}", b.shape.Namespace(round))); err != nil {
		return err
	}
	if !db.speaksMetricsQL() {
		return db.admin(ctx, "clean_tombstones")
	}

	if err := forceMerge(ctx, db.nodes[0]); err != nil {
		return err
	}
	_, err := db.nodes[0].awaitMetrics(ctx, func(m map[string]float64) bool { return m["vm_active_force_merges"] == 0 })
	return err
}

func (db *database) deleteSeries(ctx context.Context, selector string) error {
	return db.admin(ctx, "delete_series?match[]="+url.QueryEscape(selector))
}

// admin calls Prometheus' API for administrators.
func (db *database) admin(ctx context.Context, action string) error {
	return post(ctx, "http://"+db.nodes[0].addr+"/api/v1/admin/tsdb/"+action)
}
