package site

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// soleNode is a finalized cluster of one node.
type soleNode struct {
	peers.Peers
	state *standby.State
}

func (soleNode) Self() placement.NodeID           { return placement.NodeID{1} }
func (soleNode) Leader() (placement.NodeID, bool) { return placement.NodeID{1}, true }
func (soleNode) Handle(rpc.Method, rpc.Handler)   {}

func (n soleNode) Propose(_ context.Context, _ string, command []byte) ([]byte, error) {
	return n.state.Apply(command), nil
}

// directLink hands requests to a handler.
type directLink struct{ http.Handler }

func (l directLink) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	l.ServeHTTP(w, r)
	return w.Result(), nil
}

// listStore has sorted series, and counts how many it has returned.
type listStore struct {
	series []chunk.Series
	reads  int
}

func (l *listStore) store() feed.Store {
	return feed.Store{
		Active: func() int { return 1 },
		Read: func(_ context.Context, shards *series.ShardSet, _, _ int64) (chunk.SeriesSet, *series.ShardSet, error) {
			found := slices.DeleteFunc(slices.Clone(l.series), func(s chunk.Series) bool { return !shards.Has(s.Fingerprint) })
			l.reads += len(found)
			return chunk.SetOf(found), nil, nil
		},
	}
}

func (l *listStore) add(_ context.Context, batch []chunk.Series) error {
	l.series = append(l.series, batch...)
	slices.SortFunc(l.series, chunk.CompareSeries)
	return nil
}

// downsampledMonth returns series with windows, which lie in two partitions of several pages each.
func downsampledMonth(t *testing.T, month series.Span) *listStore {
	rng := rand.New(rand.NewPCG(1, 2))
	var b chunk.Builder
	for at := month.Mint + 1; at < month.Mint+7*day.Milliseconds(); at += time.Minute.Milliseconds() {
		require.NoError(t, b.Append(series.Sample{T: at, V: float64(rng.Int64N(1 << 40))}))
	}
	windows, err := chunk.Downsample(nil, b.Close(nil), (15 * time.Minute).Milliseconds())
	require.NoError(t, err)

	l := &listStore{}
	for i := 0; len(l.series) < 300; i++ {
		ls := series.FromStrings("__name__", "m", "i", fmt.Sprint(i))
		if fp := ls.Fingerprint(); fp.Shard(feed.PartitionBits) < 2 {
			l.series = append(l.series, chunk.Series{Fingerprint: fp, Labels: ls, Chunks: windows})
		}
	}
	slices.SortFunc(l.series, chunk.CompareSeries)
	return l
}

// newActiveSite returns a site that lacks some history. Its link is so slow that a turn copies one block.
func newActiveSite(t *testing.T, own, other *listStore, history series.Span) *Site {
	lists, _, err := grouping.OpenFile(vfs.NewMem(), "")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, lists.Close()) })

	node, logger := soleNode{state: standby.NewState()}, slog.New(slog.DiscardHandler)
	s := New(Options{
		ClusterID: func() string { return "new" }, Peers: node, State: node.state, Replication: standby.NewCluster(node, node.state),
		Store: own.store(), Deletions: &feed.Deletions{}, Logger: logger,
		Active:    &ActiveOptions{SelfJob: "barograph", LoopbackTargets: func() []labels.Labels { return nil }},
		Retention: func() feed.Retention { return feed.Retention{Samples: day, Longest: 100 * day} },
		Connect: func(s standby.Settings, takeover bool) *standby.Peer {
			return standby.NewPeer(standby.Options{State: node.state}, s, takeover)
		},
		Merger: merge.New(merge.Options{
			Lists: lists, State: &merge.State{}, Store: own.store(), Import: own.add, Logger: logger,
			Describe:  func() merge.Profile { return merge.Profile{} },
			Deletions: func() []catalog.Deletion { return nil },
		}),
	})

	const url = "http://other"
	client := &http.Client{Transport: directLink{source.New(source.Options{Store: other.store()})}}
	s.Set(Settings{URLs: []string{url}, Client: client, Rate: 100})
	*s.watcher.mu.probes[url] = probe{began: time.Now(), status: &Status{ID: "other", Active: true, Finalized: true, RawRetention: day}}

	require.NoError(t, s.change(t.Context(), func(c *standby.Cursor) error {
		c.Site.Pair = standby.Pair{Since: time.Now().UnixMilli(), History: &history}
		return nil
	}))
	return s
}

func TestDownsampledMonthIsFilledOnceInTurns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		month := series.MonthOf(time.Now().Add(-45 * day).UnixMilli())
		own, other := &listStore{}, downsampledMonth(t, month)
		f := &filler{Site: newActiveSite(t, own, other, month)}

		require.NoError(t, f.fillNext(t.Context()))
		require.NotEmpty(t, own.series)
		require.Zero(t, f.cursor().Site.Pair.Copied.Partitions, "a turn ends within a partition")

		for f.cursor().Site.Pair.History != nil {
			require.NoError(t, f.fillNext(t.Context()))
		}
		require.Len(t, own.series, len(other.series), "each series is imported in one piece")
		require.Zero(t, own.reads, "a page is not compared with the earlier ones")
		require.Zero(t, f.cursor().Site.Pair.Copied)
	})
}

func TestNewLeaderContinuesAMonth(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		month := series.MonthOf(time.Now().Add(-45 * day).UnixMilli())
		own, other := &listStore{}, downsampledMonth(t, month)
		f := &filler{Site: newActiveSite(t, own, other, month)}
		for f.cursor().Site.Pair.Copied.Partitions.Empty() {
			require.NotNil(t, f.cursor().Site.Pair.History)
			require.NoError(t, f.fillNext(t.Context()))
		}

		// Series that describe one site are never copied, so digests can't tell that a partition is done.
		own.series = own.series[1:]
		f = &filler{Site: f.Site}
		for f.cursor().Site.Pair.History != nil {
			require.NoError(t, f.fillNext(t.Context()))
		}
		require.Len(t, own.series, len(other.series)-1)
	})
}
