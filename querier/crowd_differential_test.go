package querier_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// TestCrowdDifferential lets readers with several scopes fill the cache while samples arrive late and are deleted. After each such
// round, and after moves of shards, all of them must get the uncached answer.
func TestCrowdDifferential(t *testing.T) {
	var cached, computed, coalesced float64
	for seed := range dataSets(t, *differentialTime, func() { require.Greater(t, cached, computed) }) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newCompany(t, seed)
			for range 15 {
				c.changeBesideReaders()
				if c.rng.IntN(8) == 0 {
					c.moveShard()
				}
				c.compare()
			}
			cached += counter(t, c.metrics, "barograph_result_cache_steps_total", "cached")
			computed += counter(t, c.metrics, "barograph_result_cache_steps_total", "computed")
			coalesced += counter(t, c.metrics, "barograph_querier_coalesced_queries_total", "")
		})
	}
	t.Logf("%.0f steps cached, %.0f computed; %.0f queries waited for an equal one", cached, computed, coalesced)
}

// companyQueries have results that do not depend on the order of additions, since all samples are small integers.
var companyQueries = []string{
	"m0", "sum(m1)", "max by (team) (increase(m2[5m]))", "sum(m0) - sum(m3 offset 20m)", "count_over_time(m3[30m])",
	`sum({__name__=~"m1|m2"})`, `sum({__name__=~"m.+"})`, `count({le="1"})`, "histogram_quantile(0.5, sum by (le) (m2))",
	"max_over_time(sum(m1)[10m:1m])", "m0 unless m1", "absent(m3)", "sum(m0) + sum(m1 @ 6000)",
}

const (
	companyStep    = 30_000
	companyHistory = 120 * companyStep
	// readersPerPanel send each query at the same time.
	readersPerPanel = 3
)

type company struct {
	t       *testing.T
	rng     *rand.Rand
	dbs     []*storage.DB
	cluster *queriertest.Cluster
	metrics *prometheus.Registry
	series  []series.Labels
	panels  []companyPanel
	now     int64
}

type companyPanel struct {
	expr string
	user *scope.User
}

func newCompany(t *testing.T, seed uint64) *company {
	c := &company{t: t, rng: rand.New(rand.NewPCG(seed, 2)), metrics: prometheus.NewRegistry(), now: companyHistory}
	var stores []leaf.Store
	for i := range 1 + c.rng.IntN(4) {
		c.dbs = append(c.dbs, openDB(t))
		stores = append(stores, c.dbs[i])
	}
	c.cluster = queriertest.NewCluster(t, stores, 1+c.rng.IntN(min(3, len(stores))), querier.Options{CacheBytes: 16 << 20, Registerer: c.metrics})

	users := []*scope.User{nil}
	for _, team := range []string{"shop", "bank"} {
		users = append(users, &scope.User{Name: "grafana", Tenant: team, Scope: scope.New(labels.FromStrings("team", team), nil)})
		for m := range 4 {
			for _, le := range []string{"1", "2", "+Inf"} {
				c.series = append(c.series, series.FromStrings("__name__", fmt.Sprint("m", m), "le", le, "team", team))
			}
		}
	}
	for _, i := range c.rng.Perm(len(companyQueries))[:4] {
		for _, u := range users {
			c.panels = append(c.panels, companyPanel{companyQueries[i], u})
		}
	}
	c.write(c.advance(companyHistory))
	return c
}

// advance returns the samples of the next milliseconds.
func (c *company) advance(millis int64) (samples []sample) {
	for range millis / companyStep {
		c.now += companyStep
		for _, ls := range c.series {
			samples = append(samples, sample{ls, series.Sample{T: c.now - companyStep/2, V: float64(c.rng.IntN(100))}})
		}
	}
	return samples
}

func (c *company) write(samples []sample) {
	for node, db := range c.dbs {
		var own []sample
		for _, s := range samples {
			if c.cluster.Holds(node, s.labels) {
				own = append(own, s)
			}
		}
		write(c.t, db, own)
	}
}

func (c *company) ask(ctx context.Context, p companyPanel, end int64, opts querier.QueryOptions) (string, error) {
	w := querier.Window{Start: time.UnixMilli(end - companyHistory), End: time.UnixMilli(end), Step: companyStep * time.Millisecond}
	res, err := c.cluster.Engines[0].Range(scope.WithUser(ctx, p.user), p.expr, w, opts)
	if err != nil {
		return "", err
	}
	defer res.Close()
	warnings, _ := res.Warnings.AsStrings(p.expr, 0, 0)
	return fmt.Sprint(bits(res.Value), warnings), nil
}

func (c *company) changeBesideReaders() {
	var readers errgroup.Group
	impatient, leave := context.WithCancel(c.t.Context())
	defer leave()
	for range 1 + c.rng.IntN(6) {
		p, end := c.panels[c.rng.IntN(len(c.panels))], c.now-c.rng.Int64N(3)*companyStep
		for _, ctx := range [readersPerPanel]context.Context{impatient, c.t.Context(), c.t.Context()} {
			readers.Go(func() error {
				_, err := c.ask(ctx, p, end, querier.QueryOptions{})
				if ctx.Err() == nil {
					return err
				}
				return nil
			})
		}
		c.change()
	}
	leave()
	require.NoError(c.t, readers.Wait())
}

func (c *company) change() {
	ctx := c.t.Context()
	switch c.rng.IntN(20) {
	case 0:
		mint, metric := c.now-c.rng.Int64N(companyHistory), labels.MustNewMatcher(labels.MatchEqual, "__name__", fmt.Sprint("m", c.rng.IntN(4)))
		for _, db := range c.dbs {
			require.NoError(c.t, db.Delete(ctx, mint, min(c.now, mint+20*companyStep), metric))
		}
	case 1:
		require.NoError(c.t, c.dbs[c.rng.IntN(len(c.dbs))].Flush(ctx))
	default:
		samples := c.advance(c.rng.Int64N(2) * companyStep)
		for range c.rng.IntN(4) {
			// The timestamp is odd and determines the value, so that it conflicts with no other sample.
			t := (c.now - c.rng.Int64N(2*companyHistory>>c.rng.IntN(8))) | 1
			samples = append(samples, sample{c.series[c.rng.IntN(len(c.series))], series.Sample{T: t, V: float64(t % 97)}})
		}
		c.write(samples)
	}
}

// moveShard moves a replica of some series to a node that has none, if there is such a node.
func (c *company) moveShard() {
	ls := c.series[c.rng.IntN(len(c.series))]
	from, to := -1, -1
	for _, node := range c.rng.Perm(len(c.dbs)) {
		if c.cluster.Holds(node, ls) {
			from = node
		} else {
			to = node
		}
	}
	if to < 0 {
		return
	}

	shards := &series.ShardSet{Bits: c.cluster.ShardBits()}
	shard := ls.Fingerprint().Shard(shards.Bits)
	shards.Add(shard)
	set, err := c.dbs[from].Select(c.t.Context(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64, Shards: shards})
	require.NoError(c.t, err)
	_, err = c.dbs[to].Receive(c.t.Context(), set)
	require.NoError(c.t, err)
	require.NoError(c.t, set.Close())
	c.cluster.Move(shard, from, to)
}

func (c *company) compare() {
	var readers errgroup.Group
	for _, p := range c.panels {
		if c.rng.IntN(3) == 0 { // Its entry grows older.
			continue
		}
		want, err := c.ask(c.t.Context(), p, c.now, querier.QueryOptions{NoCache: true})
		require.NoError(c.t, err)
		for range readersPerPanel {
			readers.Go(func() error {
				got, err := c.ask(c.t.Context(), p, c.now, querier.QueryOptions{})
				if err == nil && got != want {
					return fmt.Errorf("%s for %q:\ncached:   %s\nuncached: %s", p.expr, p.user.Owner(), got, want)
				}
				return err
			})
		}
	}
	require.NoError(c.t, readers.Wait())
}

func TestPeersFilterLateSamples(t *testing.T) {
	c := &company{t: t, dbs: []*storage.DB{openDB(t), openDB(t)}, metrics: prometheus.NewRegistry()}
	c.cluster = queriertest.NewCluster(t, []leaf.Store{c.dbs[0], c.dbs[1]}, 1, querier.Options{CacheBytes: 1 << 20, Registerer: c.metrics})
	writeAndAsk := func(metric string, at int64) {
		for i := range 20 {
			c.write([]sample{{series.FromStrings("__name__", metric, "i", fmt.Sprint(i)), series.Sample{T: at}}})
		}
		_, err := c.ask(t.Context(), companyPanel{expr: "count(shown)"}, companyHistory, querier.QueryOptions{})
		require.NoError(t, err)
	}
	writeAndAsk("shown", companyHistory)
	writeAndAsk("other", companyHistory/2)
	require.EqualValues(t, 1, counter(t, c.metrics, "barograph_result_cache_requests_total", "hit"))
}
