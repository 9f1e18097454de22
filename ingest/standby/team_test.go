package standby

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// newFakeNodes returns the nodes of a standby.
func newFakeNodes(t *testing.T, size int) (nodes []*peerstest.Node) {
	p, err := placement.BootstrapGrouped(feed.PartitionBits, min(size, 3), peerstest.Members(size))
	require.NoError(t, err)

	cluster := peerstest.New(p)
	for range size {
		nodes = append(nodes, cluster.Add())
	}
	return nodes
}

// sixNodes is the setup of a standby with six nodes, whose primary has two.
func sixNodes(w *world) {
	w.size, w.settings.URLs = 6, []string{"http://sh-2", "http://sh-3"}
}

type transport func(*http.Request) (*http.Response, error)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t(r) }

// scrape writes a sample to the region for each of so many series that most partitions have one.
func (w *world) scrape(at time.Time) {
	for i := range 300 {
		w.put(series.FromStrings("__name__", "m", "i", fmt.Sprint(i)), at.UnixMilli(), float64(i))
	}
	w.log.Add(series.Span{Mint: at.UnixMilli(), Maxt: at.UnixMilli()})
}

// scrapeFor scrapes once a minute.
func (w *world) scrapeFor(minutes int) {
	for range minutes {
		w.scrape(time.Now())
		time.Sleep(time.Minute)
	}
}

func TestPartitionsStayWithTheirReplicas(t *testing.T) {
	nodes := newFakeNodes(t, 6)
	var ids []placement.NodeID
	for _, n := range nodes {
		ids = append(ids, n.Self())
	}
	p := nodes[0].Placement()
	before, after := divide(p, ids), divide(p, ids[1:])

	var all feed.Partitions
	for id, own := range after {
		for shard := range own.Shards().Overlapping(p.Bits).All() {
			require.True(t, p.Holds(shard, id), "a node reads only what it holds")
		}
		require.Zero(t, before[id].Without(own), "it loses nothing when another node fails")
		require.Zero(t, all.And(own))
		all = all.With(own)
	}
	require.Equal(t, feed.AllPartitions(), all)
	require.Equal(t, feed.AllPartitions(), divide(p, ids[:1])[ids[0]])
}

// Three nodes ask each node of the primary, which serves two at a time.
func TestNodesWaitForABusyPrimary(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var refused atomic.Int64
		hosts := map[int]map[string]bool{}
		w := newWorld(t, 1, sixNodes, func(w *world) {
			w.afterRead = func(ctx context.Context, _ feed.TimeRange) { backoff.Sleep(ctx, time.Second) }
			w.configure = func(node int, _ *Options, s *Settings) {
				hosts[node] = map[string]bool{}
				s.Client = &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
					w.set(func() { hosts[node][r.URL.Host] = true })
					resp, err := w.RoundTrip(r)
					if err == nil && resp.StatusCode == http.StatusTooManyRequests {
						refused.Add(1)
					}
					return resp, err
				})}
			}
		})
		time.Sleep(30 * time.Second)
		w.scrapeFor(5)

		require.Zero(t, w.lacks())
		require.Positive(t, refused.Load())
		require.Zero(t, testutil.ToFloat64(w.followers[0].metrics.rounds.WithLabelValues("error")))
		require.Less(t, int(w.pollers.Load()), w.size, "sessions share their pollers")
		w.set(func() {
			require.Equal(t, 1, w.metadata, "only one node gets the metadata")
			for node := 1; node < w.size; node++ {
				require.Equal(t, map[string]bool{fmt.Sprint("sh-", 2+node%2): true}, hosts[node], "node %d keeps its URL", node)
			}
		})
	})
}

func TestOthersStandInForANodeWithoutALink(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const isolated = 3
		var repaired atomic.Bool
		w := newWorld(t, 1, sixNodes, func(w *world) {
			w.configure = func(node int, _ *Options, s *Settings) {
				s.Client = &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
					if node == isolated && !repaired.Load() {
						return nil, errors.New("no route to host")
					}
					return w.RoundTrip(r)
				})}
			}
		})
		time.Sleep(time.Second)
		for range 5 {
			w.scrapeFor(1)
			require.Zero(t, w.lacks())
			require.NoError(t, w.followers[0].Err())
		}

		repaired.Store(true)
		w.scrapeFor(5)
		require.Positive(t, testutil.ToFloat64(w.followers[isolated].metrics.samples))
	})
}

func TestRateIsATotal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const rate = 100
		w := newWorld(t, 1, sixNodes, func(w *world) {
			w.settings.Rate = rate
			w.scrape(time.Now().Add(-time.Hour))
		})
		began := time.Now()
		for !w.followers[0].CaughtUp(time.Time{}) {
			time.Sleep(time.Second)
			require.Less(t, time.Since(began), time.Hour)
		}
		require.Zero(t, w.lacks())
		require.InEpsilon(t, rate, float64(w.received())/time.Since(began).Seconds(), 0.3, "only polls come on top")
	})
}

// Each node of the primary numbers the series of a session in its own way.
func TestSessionsBehindALoadBalancer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var backend atomic.Int64
		w := newWorld(t, 1, func(w *world) {
			w.settings.Client = &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
				r = r.Clone(r.Context())
				r.URL.Host = fmt.Sprint("sh-", 2+backend.Load()%2)
				return w.RoundTrip(r)
			})}
		})
		time.Sleep(time.Second)
		for i := range 8 {
			backend.Add(1)
			now := time.Now().UnixMilli()
			w.put(series.FromStrings("__name__", fmt.Sprint("m", i%2)), now, float64(i))
			w.log.Add(series.Span{Mint: now, Maxt: now})
			time.Sleep(time.Minute)
		}
		require.Equal(t, w.samples(&w.region), w.samples(&w.copy))
	})
}

func TestTaskFormat(t *testing.T) {
	ranges := []feed.TimeRange{{Mint: 1, Maxt: 2, Partitions: feed.AllPartitions()}}
	const encoded = `[{"Mint":1,"Maxt":2,"Partitions":"all"}]`
	for want, message := range map[string]any{
		`{"kind":"copy","ranges":` + encoded + `,"urls":["http://a"],"takeover":true,"rate":3}`: task{
			Kind: copyTask, Ranges: ranges, URLs: []string{"http://a"}, Takeover: true, Rate: 3,
		},
		`{"done":` + encoded + `,"postponed":` + encoded + `,"bytes":4,"differing":"all","occupied":"all","primaryTime":5,"error":"e"}`: result{
			Done: ranges, Postponed: ranges, Bytes: 4, Differing: feed.AllPartitions(), Occupied: feed.AllPartitions(), PrimaryTime: 5, Error: "e",
		},
	} {
		got, err := json.Marshal(message)
		require.NoError(t, err)
		require.JSONEq(t, want, string(got))
	}
}
