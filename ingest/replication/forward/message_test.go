package forward

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// wholeRequest encodes all of a batch.
func wholeRequest(b *ingest.Batch) []byte { return appendRequest(nil, 41, b, allItems(b)) }

func allItems(b *ingest.Batch) []*item {
	var items []*item
	for i, run := range b.Runs {
		items = append(items, &item{
			Labels: b.Source.(*testBatch).sets[i],
			floats: run.Floats, histograms: run.Histograms, exemplars: run.Exemplars,
		})
	}
	for i := range b.Metadata {
		items = append(items, &item{metadata: &b.Metadata[i]})
	}
	return items
}

func someResponse() stored {
	return stored{
		result: ingest.Result{
			Written:    ingest.Counts{Samples: 300, Histograms: 2, Exemplars: 1, Metadata: 4},
			Rejections: ingest.Rejections{{Reason: ingest.TooManySeries, Counts: ingest.Counts{Samples: 2}, Series: 1, First: `series {__name__="m"}`}},
		},
		refused: []uint32{3, 200},
		gaps:    []placement.Gap{{Node: placement.NodeID{7}, Mint: -5, Maxt: math.MaxInt64}},
	}
}

func TestGoldenMessages(t *testing.T) {
	b := randomBatch(1)
	var q request
	require.NoError(t, q.decode(golden.Fixture(t, "testdata/v1/request.bin", wholeRequest(b)), testHasher))
	require.EqualValues(t, 41, q.epoch)
	require.NotEmpty(t, b.Histograms)
	b.Source = &q
	require.Equal(t, *b, q.batch)

	want := someResponse()
	got, err := decodeResponse(golden.Fixture(t, "testdata/v1/response.bin", want.append(nil)), 201)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestMalformedMessages(t *testing.T) {
	var q request
	msg := wholeRequest(randomBatch(1))
	for n := range msg {
		require.Error(t, q.decode(msg[:n], testHasher), "a request of %d bytes", n)
	}
	response := someResponse()
	msg = response.append(nil)
	for n := range msg {
		_, err := decodeResponse(msg[:n], 201)
		require.ErrorIs(t, err, errMessage, "a response of %d bytes", n)
	}
	_, err := decodeResponse(msg, 200)
	require.ErrorContains(t, err, "run 200 of 200")
}

func FuzzServe(f *testing.F) {
	f.Add(wholeRequest(plainBatch(3)))
	f.Add(wholeRequest(randomBatch(2)))
	f.Add(compressed(wholeRequest(randomBatch(2))))
	node := newTestCluster(f, 3).nodes[0]
	f.Fuzz(func(t *testing.T, msg []byte) {
		if response, err := node.server.Serve(t.Context(), node.id, msg); err == nil {
			_, err = decodeResponse(response, MaxMessage)
			require.NotErrorIs(t, err, errMessage)
		}
		node.cluster.take()
	})
}

func FuzzDecodeResponse(f *testing.F) {
	response := someResponse()
	f.Add(response.append(nil))
	f.Add(appendMoved(nil, 7))
	f.Add(appendFailed(nil, ingest.Errorf(ingest.InFlightFull, "full")))
	f.Fuzz(func(t *testing.T, msg []byte) {
		if s, err := decodeResponse(msg, 1000); err == nil {
			again, err := decodeResponse(s.append(nil), 1000)
			require.NoError(t, err)
			require.Equal(t, s, again)
		}
	})
}
