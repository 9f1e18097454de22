package sender

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/series"
)

// A repeated task may be read instead of polled, or run on another node. Its requests must have the same series.
func TestPolledBatchesMakeTheSameRequests(t *testing.T) {
	const limit = 12
	random := rand.New(rand.NewPCG(1, 2))
	var b buffers
	for range 2000 {
		b.batch = append(b.batch, run{id: identity{fingerprint: series.Fingerprint(random.Uint64())}, samples: make([]client.Sample, 1+random.IntN(2))})
	}
	requests := func(runs []run) (all [][]series.Fingerprint) {
		for _, request := range pack(runs, limit, false) {
			var members []series.Fingerprint
			for _, r := range request {
				members = append(members, r.id.fingerprint)
			}
			slices.Sort(members)
			all = append(all, members)
		}
		return all
	}
	want := requests(slices.SortedFunc(slices.Values(b.batch), func(a, b run) int { return cmp.Compare(a.id.fingerprint, b.id.fingerprint) }))
	b.sortBatch(limit)
	require.Equal(t, want, requests(b.batch))
}
