package querier_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A standby region asks for 256 parts of the series, whatever the number of shards is.
func TestCopyOtherShards(t *testing.T) {
	mems := []*queriertest.Mem{{}, {}}
	c := queriertest.NewCluster(t, []leaf.Store{mems[0], mems[1]}, 1, querier.Options{})
	var all []series.Labels
	for i := range 300 {
		ls := series.FromStrings("__name__", "up", "i", fmt.Sprint(i))
		all = append(all, ls)
		for n, m := range mems {
			if c.Holds(n, ls) {
				require.NoError(t, m.Write(t.Context(), []queriertest.Sample{{Labels: ls, T: 1000, V: 1}}))
			}
		}
	}
	for _, bits := range []uint8{2, 8} { // The cluster has 4.
		shards := &series.ShardSet{Bits: bits}
		for s := 1; s < 1<<bits; s += 2 {
			shards.Add(series.Shard(s))
		}
		set, missing, err := c.Engines[0].Shards().Read(t.Context(), shards, 0, math.MaxInt64)
		require.NoError(t, err)
		require.Nil(t, missing)
		var got, want []string
		for set.Next() {
			got = append(got, set.At().Labels.String())
		}
		require.NoError(t, set.Err())
		require.NoError(t, set.Close())
		own := c.Engines[0].Shards().Local(shards, 0, math.MaxInt64)
		require.Equal(t, bits == 8, own != nil, "the node has only every other one of the 16 shards")
		for _, ls := range all {
			if shards.Has(ls.Fingerprint()) {
				want = append(want, ls.String())
			}
			if own != nil {
				require.Equal(t, bits, own.Bits)
				require.Equal(t, shards.Has(ls.Fingerprint()) && c.Holds(0, ls), own.Has(ls.Fingerprint()))
			}
		}
		require.ElementsMatch(t, want, got)
	}

	c.Bury(1)
	half := &series.ShardSet{Bits: 1}
	half.Add(1)
	_, missing, err := c.Engines[0].Shards().Read(t.Context(), half, 0, math.MaxInt64)
	require.NoError(t, err)
	require.Equal(t, half, missing)
}

// A copy has each series of its shards once, from nodes that lack nothing, or it fails.
func TestCopy(t *testing.T) {
	mems := []*queriertest.Mem{{}, {}, {}}
	c := queriertest.NewCluster(t, []leaf.Store{mems[0], mems[1], mems[2]}, 2, querier.Options{})
	shards := &series.ShardSet{Bits: 4}
	for _, s := range []series.Shard{0, 1, 5, 11} {
		shards.Add(s)
	}
	want := map[string]int{}
	for i := range 200 {
		ls := series.FromStrings("__name__", "up", "i", fmt.Sprint(i))
		if shards.Has(ls.Fingerprint()) {
			want[ls.String()] = 3
		}
		for n, m := range mems {
			if !c.Holds(n, ls) {
				continue
			}
			for at := range int64(4) {
				if n == 1 && at == 2 {
					continue // This node has lost the sample, see below.
				}
				require.NoError(t, m.Write(t.Context(), []queriertest.Sample{{Labels: ls, T: 1000 * at, V: 1}}))
			}
		}
	}
	c.AddLoss(1, 1500, 2500)
	set, err := c.Engines[0].Shards().Copy(t.Context(), shards, 1000, math.MaxInt64)
	require.NoError(t, err)
	got := map[string]int{}
	for set.Next() {
		ls := set.At().Labels.String()
		require.NotContains(t, got, ls)
		it := chunk.NewIterator(set.At().Chunks)
		for it.Next() != 0 {
			if it.AtT() >= 1000 { // Chunks are copied whole, so there may be earlier samples.
				got[ls]++
			}
		}
	}
	require.NoError(t, set.Err())
	require.NoError(t, set.Close())
	require.Equal(t, want, got)

	// A copy from one node has everything that the node has, even if it has gaps.
	held := &series.ShardSet{Bits: 4}
	held.Add(0)
	held.Add(1)
	one, err := c.Engines[0].Shards().CopyFrom(t.Context(), placement.NodeID{15: 2}, held, 1000, math.MaxInt64)
	require.NoError(t, err)
	for one.Next() {
		it := chunk.NewIterator(one.At().Chunks)
		for it.Next() != 0 {
			require.NotEqual(t, int64(2000), it.AtT())
		}
	}
	require.NoError(t, one.Err())
	require.NoError(t, one.Close())

	c.Kill(2) // This node has samples that another one lacks, and the others don't know yet that it is dead.
	_, err = c.Engines[0].Shards().Copy(t.Context(), shards, 0, math.MaxInt64)
	require.ErrorContains(t, err, "connection refused")
}
