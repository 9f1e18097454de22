package urlsource

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const exportLine = `{"metric":{"__name__":"m","l":"\",\"values\":[1]","empty":""},` +
	`"values":[1.5,null,NaN,+Inf,"-Infinity",2,3],"timestamps":[1,2,3,4,5,7,7]}` + "\n"

func newDecoder() *Source {
	s := &Source{}
	s.opts.ensureDefaults()
	return s
}

func samplesIn(t *testing.T, chunks []chunk.Chunk) (all []series.Sample) {
	t.Helper()
	it := chunk.NewIterator(chunks)
	for it.Next() != chunkenc.ValNone {
		all = append(all, it.Sample())
	}
	require.NoError(t, it.Err())
	return all
}

func TestExportLine(t *testing.T) {
	s := newDecoder()
	got := map[int64]uint64{}
	require.NoError(t, s.decodeLines(strings.NewReader(exportLine), func(ls labels.Labels, chunks []chunk.Chunk) error {
		require.Equal(t, labels.FromStrings(nameLabel, "m", "l", `","values":[1]`), ls)
		for _, sample := range samplesIn(t, chunks) {
			got[sample.T] = math.Float64bits(sample.V)
		}
		return nil
	}))

	bits := math.Float64bits
	require.Equal(t, map[int64]uint64{
		1: bits(1.5), 2: bits(staleMarker), 3: bits(staleMarker), 4: bits(math.Inf(1)), 5: bits(math.Inf(-1)), 7: bits(3),
	}, got)
	require.EqualValues(t, 1, s.Duplicates())
}

func TestExportMustHaveWholeLines(t *testing.T) {
	s := newDecoder()
	for end := 1; end < len(exportLine); end++ {
		require.ErrorIs(t, s.decodeLines(strings.NewReader(exportLine[:end]), discard), errCut)
	}
	for _, bad := range []string{"cannot fetch data", `{"metric":{},"values":[1,2],"timestamps":[1]}`} {
		require.ErrorIs(t, s.decodeLines(strings.NewReader(exportLine+bad+"\n"), discard), errCut)
	}
}

func histogramResponse(t testing.TB) []byte {
	t.Helper()
	encoded, err := (&prompb.ReadResponse{Results: []*prompb.QueryResult{{Timeseries: []*prompb.TimeSeries{{
		Labels:  []prompb.Label{{Name: nameLabel, Value: "h"}},
		Samples: []prompb.Sample{{Timestamp: 2, Value: 7}},
		Histograms: []prompb.Histogram{
			prompb.FromIntHistogram(1, tsdbutil.GenerateTestHistogram(1)), prompb.FromFloatHistogram(3, tsdbutil.GenerateTestFloatHistogram(2)),
		},
	}}}}}).Marshal()
	require.NoError(t, err)
	return encoded
}

func TestResponseWithNativeHistograms(t *testing.T) {
	var got []series.Sample
	response := bytes.NewReader(snappy.Encode(nil, histogramResponse(t)))
	require.NoError(t, newDecoder().decodeSamples(response, func(_ labels.Labels, chunks []chunk.Chunk) error {
		got = samplesIn(t, chunks)
		return nil
	}))
	require.Len(t, got, 3)
	require.True(t, tsdbutil.GenerateTestHistogram(1).Equals(got[0].H))
	require.Equal(t, 7.0, got[1].V)
	require.True(t, tsdbutil.GenerateTestFloatHistogram(2).Equals(got[2].FH))
}

func TestDecodersHaveLimits(t *testing.T) {
	s := newDecoder()
	require.ErrorIs(t, s.decodeFrames(bytes.NewReader(binary.AppendUvarint(nil, maxFrameBytes+1)), discard), errTooLarge)
	require.ErrorIs(t, s.decodeSamples(bytes.NewReader(binary.AppendUvarint(nil, maxSamplesBytes+1)), discard), errTooLarge)
	require.ErrorIs(t, s.decodeLines(strings.NewReader(strings.Repeat("1", maxLineBytes+1)), discard), errTooLarge)
}

// decodable returns a Visitor that checks that all chunks can be read.
func decodable(t *testing.T) Visitor {
	return func(_ labels.Labels, chunks []chunk.Chunk) error {
		require.NotEmpty(t, samplesIn(t, chunks))
		return nil
	}
}

func FuzzFrames(f *testing.F) {
	found, _ := newFake(1, 1).find(&prompb.Query{EndTimestampMs: oneDay.Mint + 20*minute})
	frame := framesOf(found)
	const header = 5 // a short length, and the checksum
	f.Add(frame[header:])
	f.Add(frame)
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = newDecoder().decodeFrames(bytes.NewReader(data), decodable(t))
		_ = newDecoder().decodeFrames(bytes.NewReader(appendFrame(nil, data)), decodable(t))
	})
}

func FuzzSamples(f *testing.F) {
	f.Add(histogramResponse(f))
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = newDecoder().decodeSamples(bytes.NewReader(snappy.Encode(nil, data)), decodable(t))
	})
}

func FuzzExport(f *testing.F) {
	f.Add([]byte(exportLine))
	s := newDecoder()
	f.Fuzz(func(t *testing.T, data []byte) { _ = s.decodeLines(bytes.NewReader(data), decodable(t)) })
}
