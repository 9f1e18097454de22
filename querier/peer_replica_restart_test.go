package querier_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/wal"
)

// Before gossip has told the querying node, it learns from a refusal that a replica is unconfirmed.
func TestRestartedReplicaRefusesUninformedQueries(t *testing.T) {
	const asker, restarted = 0, 1
	c := queriertest.NewCluster(t, []leaf.Store{&fixedStore{}, &fixedStore{}, &fixedStore{}, &fixedStore{}}, 3, querier.Options{})
	c.Bury(2)
	c.Bury(3)
	c.Restart(restarted, restarted)

	for _, expr := range []string{"up", "sum(up)"} {
		r, err := c.Engines[asker].Instant(t.Context(), expr, time.Unix(3600, 0), querier.QueryOptions{Policy: coverage.Query})
		require.NoError(t, err)
		require.True(t, r.Coverage.Has(coverage.OnDownNode), expr)
		r.Close()
	}
}

// BenchmarkRestartedReplica reports the CPU time of a query of 30 days on three nodes, and its ratio in each degraded state. The
// nodes share the process. The states and the two surviving nodes take turns, so that a busy machine slows all alike.
func BenchmarkRestartedReplica(b *testing.B) {
	const month = 30 * 24 * time.Hour
	now := time.Now().Truncate(24 * time.Hour)
	db := countersByMinute(b, now.Add(-month-24*time.Hour), now)

	const down = 2
	survivors := []int{0, 1}
	healthy := func() *queriertest.Cluster {
		return queriertest.NewCluster(b, []leaf.Store{db, db, db}, 3, querier.Options{})
	}
	degraded := func(restarted ...int) *queriertest.Cluster {
		c := healthy()
		c.Crash(down, func(int) int64 { return now.Add(-time.Hour).UnixMilli() })
		for _, node := range restarted {
			c.Restart(node, survivors...)
		}
		return c
	}
	clusters := []*queriertest.Cluster{healthy(), degraded(), degraded(0), degraded(0, 1)}

	run := func(b *testing.B, expr string, end time.Time) {
		window := querier.Window{Start: end.Add(-month), End: end, Step: time.Hour}
		used := make([]time.Duration, len(clusters))
		for b.Loop() {
			for i, c := range clusters {
				begin := cpuTime()
				for _, node := range survivors {
					r, err := c.Engines[node].Range(b.Context(), expr, window, querier.QueryOptions{NoCache: true})
					require.NoError(b, err)
					r.Close()
				}
				used[i] += cpuTime() - begin
			}
		}

		b.ReportMetric(used[0].Seconds()*1000/float64(b.N*len(survivors)), "healthy-cpu-ms")
		for i, state := range []string{"none", "one", "both"} {
			b.ReportMetric(float64(used[1+i])/float64(used[0]), "x-"+state+"-restarted")
		}
	}
	for _, expr := range []string{"sum by (job) (rate(m_total[1h]))", "rate(m_total[1h])", "m_total"} {
		b.Run(expr+"/until=yesterday", func(b *testing.B) { run(b, expr, now.Add(-24*time.Hour)) })
		b.Run(expr+"/until=now", func(b *testing.B) { run(b, expr, now) })
	}
}

// countersByMinute returns a store with 200 counters that have a sample for each minute of some whole days.
func countersByMinute(b *testing.B, from, to time.Time) *storage.DB {
	db, err := storage.Open(b.TempDir(), storage.Options{Retention: 2 * to.Sub(from), WALSync: wal.Off})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, db.Close()) })

	rng := rand.New(rand.NewPCG(1, 1))
	totals := make([]float64, 200)
	timestamps, values := make([]int64, 24*60), make([]float64, 24*60)
	for midnight := from; midnight.Before(to); midnight = midnight.Add(24 * time.Hour) {
		var all []chunk.Series
		for i := range totals {
			for j := range timestamps {
				totals[i] += float64(rng.IntN(500))
				timestamps[j], values[j] = midnight.Add(time.Duration(j)*time.Minute).UnixMilli(), totals[i]
			}
			encoded, _ := chunk.EncodeFloats(nil, timestamps, values)
			ls := series.FromStrings("__name__", "m_total", "instance", strconv.Itoa(i), "job", fmt.Sprint("job-", i%10))
			all = append(all, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: []chunk.Chunk{encoded}})
		}
		_, err := db.Import(b.Context(), chunk.SetOf(all))
		require.NoError(b, err)
	}
	require.NoError(b, db.Seal(b.Context()))
	return db
}
