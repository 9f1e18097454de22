package chunk_test

import (
	"math"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const encodedCorrections = "\x01" + "\x07\x14\x0a\x05\x00" + "\x08\x01\x00\x01\x01\x80\x80\x80\x80\x80\x80\x80\x80\x40"

func TestCorrectionsFormat(t *testing.T) {
	want := chunk.Corrections{
		{Fingerprint: 7, Mint: 10, Maxt: 20, Step: 5},
		{Fingerprint: 8, Mint: 9, Maxt: 9, Step: 1, Value: &series.Sample{V: 2}},
	}
	got, err := chunk.DecodeCorrections([]byte(encodedCorrections))
	require.NoError(t, err)
	require.Equal(t, want, got)

	encoded, n, err := want.Encode(2)
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.Equal(t, encodedCorrections[:6], string(encoded))

	for name, bad := range map[string]chunk.Corrections{"unsorted": {want[1], want[0]}, "overlapping": {want[0], want[0]}, "no step": {{}}} {
		encoded, _, err := bad.Encode(math.MaxInt)
		require.NoError(t, err)
		_, err = chunk.DecodeCorrections(encoded)
		require.Error(t, err, name)
	}
}

func FuzzDecodeCorrections(f *testing.F) {
	native, _, err := chunk.Corrections{{Step: 1, Value: &series.Sample{FH: &histogram.FloatHistogram{Count: 1, ZeroCount: 1}}}}.Encode(math.MaxInt)
	require.NoError(f, err)
	f.Add(native)
	f.Add([]byte(encodedCorrections))
	f.Fuzz(func(t *testing.T, data []byte) {
		corrections, err := chunk.DecodeCorrections(data)
		if err != nil {
			return
		}
		encoded, _, err := corrections.Encode(math.MaxInt)
		require.NoError(t, err)
		again, err := chunk.DecodeCorrections(encoded)
		require.NoError(t, err)
		require.Len(t, again, len(corrections))
		require.Equal(t, corrections.Span(), again.Span())
	})
}
