package querier_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
)

// BenchmarkPushdown queries an hour of 20,000 series on three nodes, and the same on one. The nodes share the process,
// so the CPU time is that of all. With pushdown=0 the series are sent to the node that runs the query.
func BenchmarkPushdown(b *testing.B) {
	one := counters(b, 20_000, time.Hour)
	w := querier.Window{Start: time.UnixMilli(300_000), End: time.UnixMilli(3_900_000), Step: time.Minute}
	for _, expr := range []string{
		"sum by (job) (rate(m_total[5m]))", "topk(10, rate(m_total[5m]))", "sum(m_total)",
		"sum(rate(m_total[5m]) / rate(m_total[5m] offset 10m))", "rate(m_total[5m]) - rate(m_total[5m] offset 10m)",
		"max(max_over_time(rate(m_total[5m])[10m:1m]))",
	} {
		opts := querier.Options{MaxQueryBytes: -1, MaxBytes: -1}
		alone, err := querier.New(one, opts)
		require.NoError(b, err)
		run := func(b *testing.B, e *querier.Engine, fetch bool) {
			begin := cpuTime()
			for b.Loop() {
				r, err := e.Range(context.Background(), expr, w, querier.QueryOptions{NoPushDown: fetch})
				if err != nil {
					b.Fatal(err)
				}
				r.Close()
			}
			b.ReportMetric(float64((cpuTime()-begin).Microseconds())/1000/float64(b.N), "cpu-ms/op")
		}
		b.Run(expr+"/nodes=1", func(b *testing.B) { run(b, alone, false) })
		for name, fetch := range map[string]bool{"/nodes=3": false, "/nodes=3/pushdown=0": true} {
			b.Run(expr+name, func(b *testing.B) {
				var bytes atomic.Int64
				c := spread(b, one, opts)
				for i := range c.Engines {
					c.Tap(i, func(_ int, msg []byte) error {
						bytes.Add(int64(len(msg)))
						return nil
					})
				}
				run(b, c.Engines[0], fetch)
				b.ReportMetric(float64(bytes.Load())/float64(b.N), "received-bytes/op")
			})
		}
	}
}

// spread puts each series on one of three nodes.
func spread(b *testing.B, all *fixedStore, opts querier.Options) *queriertest.Cluster {
	nodes, stores := make([]*fixedStore, 3), make([]leaf.Store, 3)
	for i := range nodes {
		nodes[i] = &fixedStore{}
		stores[i] = nodes[i]
	}
	c := queriertest.NewCluster(b, stores, 1, opts)
	for _, s := range all.series {
		for i, n := range nodes {
			if c.Holds(i, s.Labels) {
				n.series = append(n.series, s)
			}
		}
	}
	return c
}
