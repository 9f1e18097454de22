package standby

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// listedSet is a chunk.SeriesSet of a list.
type listedSet struct {
	list []chunk.Series
	at   chunk.Series
}

func (s *listedSet) At() chunk.Series { return s.at }
func (s *listedSet) Err() error       { return nil }
func (s *listedSet) Close() error     { return nil }

func (s *listedSet) Next() bool {
	if len(s.list) == 0 {
		return false
	}
	s.at, s.list = s.list[0], s.list[1:]
	return true
}

func TestInBatches(t *testing.T) {
	const minute = 60_000
	var b chunk.Builder
	for i := range int64(120) {
		require.NoError(t, b.Append(series.Sample{T: 1 + i*minute/4, V: float64(i)}))
	}
	raw := b.Close(nil)
	windows, err := chunk.Downsample(nil, raw, 5*minute)
	require.NoError(t, err)
	first := &series.ShardSet{Bits: feed.PartitionBits}
	first.Add(0)
	set := &listedSet{list: []chunk.Series{{Fingerprint: 2, Chunks: raw}, {Fingerprint: 1 << 63, Chunks: raw}, {Fingerprint: 1, Chunks: windows}}}

	var got []series.Span
	require.NoError(t, inBatches(set, feed.TimeRange{Mint: 7 * minute, Maxt: 12 * minute, Partitions: feed.PartitionsOf(first)}, func(batch []chunk.Series) error {
		require.Len(t, batch, 1, "a batch is sorted, and has only the parts of the time range")
		got = append(got, series.Span{Mint: batch[0].Chunks[0].MinT, Maxt: batch[0].Chunks[0].MaxT})
		return nil
	}))
	require.Equal(t, []series.Span{{Mint: 7*minute + 1, Maxt: 12*minute - minute/4 + 1}, {Mint: 5*minute + 1, Maxt: 15*minute - minute/4 + 1}}, got)
}
