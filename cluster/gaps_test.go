package cluster

import (
	"encoding/hex"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

func TestGaps(t *testing.T) {
	gaps := []placement.Gap{
		{Node: node(1).ID, Mint: 1000, Maxt: 2000},
		{Node: node(2).ID, Mint: -5, Maxt: math.MaxInt64, Kind: placement.LostAcknowledged},
		{Node: node(3).ID, Mint: math.MinInt64, Maxt: math.MaxInt64},
	}
	text := hex.EncodeToString(appendGaps(nil, gaps[:2]))
	require.Equal(t, "02"+"00000000000000000000000000000001"+"00"+"d00f"+"e807"+
		"00000000000000000000000000000002"+"01"+"09"+"84808080808080808001", text)
	got, err := decodeGaps(appendGaps(nil, gaps))
	require.NoError(t, err)
	require.Equal(t, gaps, got)
}

func FuzzDecodeGaps(f *testing.F) {
	f.Add(appendGaps(nil, []placement.Gap{{Node: node(1).ID, Mint: 1000, Maxt: 2000}, {Node: node(2).ID, Mint: -5, Maxt: math.MaxInt64}}))
	f.Add([]byte{gapsVersion})
	f.Add(appendGaps(nil, []placement.Gap{{Node: node(1).ID, Shards: &series.ShardSet{Bits: 8}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		gaps, err := decodeGaps(b)
		if err != nil {
			return
		}
		for _, g := range gaps {
			require.LessOrEqual(t, g.Mint, g.Maxt)
		}
		again, err := decodeGaps(appendGaps(nil, gaps))
		require.NoError(t, err)
		require.Equal(t, gaps, again)
	})
}

func TestGapsOfSomeShards(t *testing.T) {
	shards := &series.ShardSet{Bits: 4}
	shards.Add(0)
	shards.Add(9)
	gaps := []placement.Gap{{Node: node(1).ID, Shards: shards, Mint: 1000, Maxt: 2000}, {Node: node(2).ID}}
	encoded := appendGaps(nil, gaps[:1])
	require.Equal(t, "03"+"00000000000000000000000000000001"+"02"+"d00f"+"e807"+"04"+"0102", hex.EncodeToString(encoded))
	for n := 2; n < len(encoded); n++ {
		_, err := decodeGaps(encoded[:n])
		require.Error(t, err, "%d bytes", n)
	}
	got, err := decodeGaps(appendGaps(nil, gaps))
	require.NoError(t, err)
	require.Equal(t, gaps, got)
}
