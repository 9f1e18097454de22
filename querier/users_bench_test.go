package querier_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// teamDashboard has an hour of n series of each of the metrics mine and theirs, in 20 namespaces for each team.
func teamDashboard(b *testing.B, n int) *dashboard {
	d := newDashboard(b, querier.Options{CacheBytes: -1, MaxConcurrency: 4})
	var samples []sample
	for i := range n {
		for name, team := range map[string]string{"mine": "shop", "theirs": "bank"} {
			samples = append(samples, sample{labels: series.FromStrings(
				"__name__", name, "instance", fmt.Sprint(i), "namespace", fmt.Sprint(team, "-", i%20), "team", team)})
		}
	}
	for step := range 240 {
		d.now += 15_000
		for i := range samples {
			samples[i].Sample = series.Sample{T: d.now, V: float64(step * i)}
		}
		write(b, d.db, samples)
	}
	return d
}

// hour queries the last hour.
func (d *dashboard) hour(ctx context.Context, expr string) error {
	w := querier.Window{Start: time.UnixMilli(d.now - 3_600_000), End: time.UnixMilli(d.now), Step: 15 * time.Second}
	r, err := d.engine.Range(ctx, expr, w, querier.QueryOptions{})
	if err == nil {
		r.Close()
	}
	return err
}

func processTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkScope runs queries that read the same series without a user and with a scope, in turns. It reports the CPU time of
// a query without a user, and how many times as much it takes with the scope.
func BenchmarkScope(b *testing.B) {
	d := teamDashboard(b, 2000)
	for _, q := range [][2]string{
		{"series=1", `rate(mine{instance="7"}[5m])`},
		{"series=100", `sum(rate(mine{namespace="shop-7"}[5m]))`},
		{"series=2000", `sum by (namespace) (rate(mine[5m]))`},
	} {
		for _, s := range [][2]string{{"label", `{team="shop"}`}, {"regexp", `{namespace=~"shop-.*"}`}} {
			b.Run(q[0]+"/scope="+s[0], func(b *testing.B) {
				const batch = 10
				var used [2]time.Duration
				contexts := [2]context.Context{b.Context(), within(b, s[1])}
				for b.Loop() {
					for i, ctx := range contexts {
						before := processTime(b)
						for range batch {
							require.NoError(b, d.hour(ctx, q[1]))
						}
						used[i] += processTime(b) - before
					}
				}
				b.ReportMetric(float64(used[0].Microseconds())/batch/float64(b.N), "cpu-µs/query")
				b.ReportMetric(float64(used[1])/float64(used[0]), "scoped/unscoped")
			})
		}
	}
}

// BenchmarkFlood reports the latency of small queries while 50 clients send heavy ones: without users, and as another user.
// A small query without users waits for all heavy ones, so run users=true with -benchtime=300x, and users=false with 2x.
func BenchmarkFlood(b *testing.B) {
	d := teamDashboard(b, 5000)
	for _, users := range []bool{false, true} {
		b.Run(fmt.Sprint("users=", users), func(b *testing.B) {
			as := func(name string) context.Context {
				if !users {
					return b.Context()
				}
				return scope.WithUser(b.Context(), &scope.User{Name: name, Scope: userWith(b, `{team="`+name+`"}`).Scope})
			}
			heavy, stop := context.WithCancel(as("bank"))
			var flood sync.WaitGroup
			defer flood.Wait()
			defer stop()
			flooded, once := context.WithCancel(b.Context())
			defer once()
			for range 50 {
				flood.Go(func() {
					defer once()
					for d.hour(heavy, `max(quantile_over_time(0.9, theirs[10m]))`) == nil {
						once()
					}
					if heavy.Err() == nil {
						b.Error("a heavy query has failed")
					}
				})
			}
			<-flooded.Done()
			var took []time.Duration
			for small := as("shop"); b.Loop(); {
				begin := time.Now()
				require.NoError(b, d.hour(small, `sum(rate(mine{namespace="shop-7"}[5m]))`))
				took = append(took, time.Since(begin))
			}
			slices.Sort(took)
			b.ReportMetric(took[len(took)/2].Seconds()*1000, "p50-ms")
			b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
		})
	}
}
