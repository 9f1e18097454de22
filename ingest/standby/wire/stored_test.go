package wire

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/zstdpool"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// downsampledSet is the set of a series with a day of windows, and another one without samples in some span.
type downsampledSet struct {
	all []chunk.Series
	at  int
}

func (s *downsampledSet) Next() bool       { s.at++; return s.at <= len(s.all) }
func (s *downsampledSet) At() chunk.Series { return s.all[s.at-1] }
func (s *downsampledSet) Err() error       { return nil }
func (s *downsampledSet) Close() error     { return nil }

func TestStoredSeries(t *testing.T) {
	var b chunk.Builder
	for i := range int64(2000) {
		require.NoError(t, b.Append(series.Sample{T: i * 30_000, V: float64(i % 700)}))
	}
	windows, err := chunk.Downsample(nil, b.Close(nil), 300_000)
	require.NoError(t, err)
	require.Equal(t, chunk.Windows, windows[0].Enc)
	labels := []series.Labels{series.FromStrings("__name__", "a"), series.FromStrings("__name__", "b")}
	slices.SortFunc(labels, func(a, b series.Labels) int { return series.Compare(a.Fingerprint(), a, b.Fingerprint(), b) })
	set := &downsampledSet{all: []chunk.Series{
		{Fingerprint: labels[0].Fingerprint(), Labels: labels[0], Chunks: windows},
		{Fingerprint: labels[1].Fingerprint(), Labels: labels[1], Chunks: []chunk.Chunk{{Enc: chunk.XOR, Samples: 1, MinT: -9, MaxT: -9, Data: []byte{0, 1}}}},
	}}
	var blocks [][]byte
	require.NoError(t, (&Blocks{}).Pack(set, series.Span{Maxt: 1 << 40}, func(block []byte) error {
		blocks = append(blocks, slices.Clone(block))
		return nil
	}))
	require.Len(t, blocks, 1)
	got := StoredIn(blocks)
	require.True(t, got.Next())
	require.Equal(t, set.all[0].Labels, got.At().Labels)
	require.Equal(t, set.all[0].Fingerprint, got.At().Fingerprint)
	want, err := chunk.AppendWindows(nil, windows[0])
	require.NoError(t, err)
	is, err := chunk.AppendWindows(nil, got.At().Chunks[0])
	require.NoError(t, err)
	require.Equal(t, want, is)
	require.False(t, got.Next())
	require.NoError(t, got.Err())

	text, err := zstdpool.Decoder(MaxBlock)().DecodeAll(blocks[0], nil)
	require.NoError(t, err)
	for n := 1; n < len(text); n += 7 {
		cut := StoredIn([][]byte{zstdpool.Encoder()().EncodeAll(text[:n], nil)})
		require.False(t, cut.Next())
		require.Error(t, cut.Err())
	}
	broken := StoredIn([][]byte{[]byte("x")})
	require.False(t, broken.Next())
	require.Error(t, broken.Err())
	gone := errors.New("gone")
	failed := NewStored(func() ([]byte, error) { return nil, gone })
	require.False(t, failed.Next())
	require.ErrorIs(t, failed.Err(), gone)
}

func TestQuestions(t *testing.T) {
	stretches := []feed.TimeRange{{Mint: -5, Maxt: 7, Partitions: feed.AllPartitions()}, {Mint: 8, Maxt: 8, Partitions: feed.Partitions{1, 2, 3, 4}}}
	for _, q := range []Request{
		{Cursor: []byte("x")},
		{Digest: &stretches[1]},
		{Session: 1 << 60, Records: 3, MaxBytes: 1 << 40, TimeRanges: stretches},
		{Stored: true, MaxBytes: 9, TimeRanges: stretches},
	} {
		text := q.Append(nil)
		got, err := DecodeRequest(text)
		require.NoError(t, err)
		require.Equal(t, q, *got)
		for n := range text {
			_, err := DecodeRequest(text[:n])
			require.Error(t, err)
		}
	}
}
