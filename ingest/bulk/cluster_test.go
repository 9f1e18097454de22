package bulk

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

var errDisk = errors.New("disk error")

func failing(context.Context) error { return errDisk }

func hanging(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// share returns the series of which a node has a replica.
func share(p *placement.Placement, n *node, all []chunk.Series) []chunk.Series {
	return slices.DeleteFunc(slices.Clone(all), func(s chunk.Series) bool { return !p.Holds(s.Fingerprint.Shard(p.Bits), n.Self()) })
}

// grown returns the placement in which a spare node has begun to fill.
func (w *world) grown(t *testing.T, spare int) *placement.Placement {
	p, err := w.nodes[0].Placement().Join(peerstest.Members(spare + 1)[spare])
	require.NoError(t, err)
	p = p.Next(16)
	_, filling := p.Holding(w.nodes[spare].Self())
	require.Positive(t, filling)
	return p
}

func TestEachReplicaGetsItsSeries(t *testing.T) {
	w, all := newWorld(t, 5, 1, limit.Options{}), fleet(100)
	p := w.grown(t, 5)
	for _, n := range w.nodes {
		n.SetPlacement(p)
	}
	require.Equal(t, http.StatusOK, w.nodes[0].post(t, encode(t, all...)).Code)
	for _, n := range w.nodes {
		require.NotEmpty(t, n.samples)
		n.requireHas(t, share(p, n, all)...)
		require.Empty(t, n.losses)
	}
}

func TestImportRespectsTheMemoryOfReplicas(t *testing.T) {
	w, all := newWorld(t, 3, 0, limit.Options{InFlightBytes: 100 << 10}), fleet(2000)
	slices.SortFunc(all, chunk.CompareSeries)
	require.NoError(t, w.nodes[0].handler.cluster.Import(t.Context(), all))
	for _, n := range w.nodes {
		n.requireHas(t, all...)
	}
}

func TestFailedReplicaGetsAGap(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare   func(*node)
		takes     time.Duration
		recorders int
	}{
		"down":    {func(n *node) { n.SetDown(true) }, 0, 2},
		"failing": {func(n *node) { n.onStore = failing }, 0, 3},
		"panic":   {func(n *node) { n.onStore = func(context.Context) error { panic("bug") } }, 0, 3},
		"slow":    {func(n *node) { n.onStore = hanging }, storePatience, 3},
		"dying": {func(n *node) {
			n.onStore = hanging
			time.AfterFunc(time.Second, func() { n.SetDown(true) })
		}, time.Second, 2},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w, all, began := newWorld(t, 3, 0, limit.Options{}), fleet(20), time.Now()
				bad := w.nodes[2]
				tc.prepare(bad)
				require.Equal(t, http.StatusOK, w.nodes[0].post(t, encode(t, all...)).Code)
				require.Equal(t, tc.takes, time.Since(began))
				c := all[0].Chunks[0]
				for _, n := range w.nodes[:tc.recorders] {
					require.Equal(t, map[placement.NodeID]series.Span{bad.Self(): {Mint: c.MinT, Maxt: c.MaxT}}, n.losses)
				}
			})
		})
	}
}

func TestImportWaitsForMerges(t *testing.T) {
	c := &Cluster{opts: ClusterOptions{WaitForMerges: failing}}
	err := c.storeLocal(t.Context(), order{}, leftOut{}, func() ([]chunk.Series, error) {
		t.Error("the bundle was loaded")
		return nil, nil
	})
	require.ErrorIs(t, err, errDisk)
}

func TestNoQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, began := newWorld(t, 3, 0, limit.Options{}), time.Now()
		w.nodes[0].onStore, w.nodes[1].onStore = hanging, failing
		w.nodes[2].SetDown(true)
		got := w.nodes[0].post(t, encode(t, fleet(20)...))
		require.Equal(t, http.StatusServiceUnavailable, got.Code)
		require.Contains(t, got.Body.String(), "n1: internal: disk error")
		require.Contains(t, got.Body.String(), "n2: the node is down")
		require.Zero(t, time.Since(began))

		w.nodes[0].onStore, w.nodes[1].onStore, w.nodes[1].onLoss = nil, nil, func() error { return errDisk }
		got = w.nodes[0].post(t, encode(t, fleet(20)...))
		require.Equal(t, http.StatusServiceUnavailable, got.Code, "only one node has recorded the gap")
		require.Contains(t, got.Body.String(), "record that a replica has missed")
	})
}

// Whenever a replica learns of a new one, the import starts over and reaches it.
func TestNewerPlacement(t *testing.T) {
	for _, when := range []string{"before", "while storing", "while recording a loss"} {
		t.Run(when, func(t *testing.T) {
			w, all := newWorld(t, 4, 1, limit.Options{}), fleet(100)
			p, first, spare := w.grown(t, 4), w.nodes[1], w.nodes[4]
			learn := func() error {
				first.SetPlacement(p)
				return nil
			}
			switch when {
			case "before":
				first.SetPlacement(p)
			case "while storing":
				first.onStore = func(context.Context) error { return learn() }
			default:
				w.nodes[2].onStore = func(context.Context) error {
					if first.Placement() != p {
						return errDisk
					}
					return nil
				}
				first.onLoss = learn
			}
			got := w.nodes[0].post(t, encode(t, all...))
			require.Equal(t, http.StatusOK, got.Code, got.Body)
			require.NotEmpty(t, spare.samples)
			spare.requireHas(t, share(p, spare, all)...)
		})
	}
}

// A coordinator that has not heard of a deletion must not store samples that it would delete later.
func TestNewerDeletion(t *testing.T) {
	w, all := newWorld(t, 3, 0, limit.Options{}), fleet(20)
	w.nodes[2].deletion = 1
	require.Equal(t, http.StatusOK, w.nodes[0].post(t, encode(t, all...)).Code)
	for _, n := range w.nodes {
		require.EqualValues(t, 1, n.deletion)
		n.requireHas(t, all...)
	}
}

func TestAttemptsAreLimited(t *testing.T) {
	w := newWorld(t, 1, 0, limit.Options{})
	n, attempts := w.nodes[0], 0
	n.onStore = func(context.Context) error {
		next := *n.Placement()
		next.Epoch++
		next.Fence = next.Epoch
		n.SetPlacement(&next)
		attempts++
		return nil
	}
	require.Equal(t, http.StatusServiceUnavailable, n.post(t, encode(t, fleet(1)...)).Code)
	require.Equal(t, maxAttempts, attempts)
}

func TestMessages(t *testing.T) {
	l := loss{epoch: 300, span: series.Span{Mint: -1, Maxt: 2}, nodes: []placement.NodeID{{15: 7}}}
	want := append([]byte{1, 0xac, 2, 1, 4, 1}, l.nodes[0][:]...)
	require.Equal(t, want, l.encode())
	got, err := decodeLoss(want)
	require.NoError(t, err)
	require.Equal(t, l, got)
	for n := range want {
		_, err := decodeLoss(want[:n])
		require.ErrorIs(t, err, errMessage)
	}
	for _, bad := range [][]byte{{2, 0, 0, 0, 0}, {1, 0, 4, 2, 0}, {1, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x7f}, append(want, 0)} {
		_, err := decodeLoss(bad)
		require.ErrorIs(t, err, errMessage)
	}
	require.Equal(t, []byte{1, 5, 6}, order{epoch: 5, deletion: 6}.encode())
	require.NoError(t, decodeReply([]byte{1, 0, 0}))
	require.Equal(t, &overtaken{deletion: 6}, decodeReply([]byte{1, 0, 6}))
	require.ErrorIs(t, decodeReply(nil), errMessage)
}
