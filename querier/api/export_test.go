package api_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

func export(h http.Handler, query string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, api.ExportPath+"?"+query, nil))
	return w
}

// exported returns a line for each sample of a successful export.
func exported(t *testing.T, h http.Handler, query string) (lines []string) {
	t.Helper()
	w := export(h, query)
	require.Equal(t, http.StatusOK, w.Code, w.Body.String())
	require.Equal(t, api.Checksum(w.Body.Bytes()), w.Header().Get(api.ChecksumHeader))
	require.Empty(t, w.Header().Get(api.MissingHeader))
	all, err := bundle.Decode(w.Body.Bytes(), nil)
	require.NoError(t, err)
	for _, s := range all {
		for it := chunk.NewIterator(s.Chunks); it.Next() != chunkenc.ValNone; {
			lines = append(lines, fmt.Sprint(s.Labels, " ", it.AtT(), " ", it.Sample().V))
		}
	}
	return lines
}

func TestExportSelects(t *testing.T) {
	h := serve(t, fixture(t), nil).Config.Handler
	require.ElementsMatch(t, []string{
		`{__name__="requests_total", instance="a", job="web"} 30000 10`,
		`{__name__="requests_total", instance="b", job="web"} 30000 1`,
	}, exported(t, h, "start=1&end=30&match[]=requests_total&match[]="+q(`{instance="a"}`)))
	require.Empty(t, exported(t, h, "match[]=unknown"))

	for query, want := range map[string]string{
		"shards=3":          "shards must be a power of two from 1 to 65536",
		"shards=0":          "shards must be a power of two",
		"shards=131072":     "shards must be a power of two",
		"shards=4&shard=4":  "shard must be from 0 to 3",
		"shards=4&shard=-1": "shard must be from 0 to 3",
		"match[]=(":         `invalid parameter "match[]"`,
		"start=noon":        `invalid parameter "start"`,
		"region=all":        "other regions cannot be exported",
	} {
		w := export(h, query)
		require.Equal(t, http.StatusBadRequest, w.Code, query)
		require.Contains(t, w.Body.String(), want)
	}
}

func TestExportOfIsolatedNode(t *testing.T) {
	s := serveLacking(t, coverage.Missing{Cause: coverage.Isolated, Span: series.Always()})
	require.Equal(t, http.StatusServiceUnavailable, export(s.Config.Handler, "").Code)
}

// The shards of a request together have each sample once, whether they are coarser or finer than those of the placement.
func TestExportOfCluster(t *testing.T) {
	const seriesCount, samplesEach, replicas = 120, 8, 2
	now := time.Now()
	mems := []*queriertest.Mem{{}, {}, {}}
	c := queriertest.NewCluster(t, []leaf.Store{mems[0], mems[1], mems[2]}, replicas, querier.Options{})
	write(t, now, mems, c.Holds)
	h := handler(t, c.Engines[0])
	want := exported(t, h, "")
	require.Len(t, want, seriesCount*samplesEach)

	c.Kill(2)
	for _, shards := range []int{1, 4, 1024} {
		var got []string
		for shard := range shards {
			got = append(got, exported(t, h, fmt.Sprintf("shards=%d&shard=%d", shards, shard))...)
		}
		require.Equal(t, want, got, "%d shards", shards)
	}

	c.Kill(1)
	require.Equal(t, http.StatusServiceUnavailable, export(h, "").Code, "some shards have no replica left")
}

func TestExportReportsLostSamples(t *testing.T) {
	const lostBefore = 60_000
	node, lost := queriertest.NewNode(0), &series.ShardSet{}
	lost.Add(0)
	view := plan.NewView(plan.Cluster{
		Placement: &placement.Placement{Epoch: 1, Factor: 1, Nodes: []placement.Node{node}, Shards: [][]placement.Replica{{{Node: node.ID}}}},
		Self:      node.ID,
		Alive:     func(placement.NodeID) bool { return true },
		Lost:      placement.Loss{Shards: lost, Before: lostBefore},
	})
	cluster := querier.Cluster{
		Self:  node.ID,
		View:  func() plan.View { return view },
		Reach: func(plan.Node) (leaf.Node, error) { return nil, errors.New("there is no other node") },
	}
	h := serveLimited(t, fixture(t), querier.Options{Cluster: cluster}, nil).Config.Handler

	w := export(h, "")
	require.Equal(t, http.StatusOK, w.Code, w.Body.String())
	require.Contains(t, w.Header().Get(api.MissingHeader), "a node that was removed")
	require.NotEmpty(t, exported(t, h, "start=60"))
}
