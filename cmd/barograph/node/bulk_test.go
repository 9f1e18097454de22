package node

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// bundleOfSeries returns a request with n series that have the same chunks.
func bundleOfSeries(name string, n int, chunks ...chunk.Chunk) hostileRequest {
	all := make([]chunk.Series, n)
	for i := range all {
		ls := series.FromStrings("__name__", name, "i", fmt.Sprint(i))
		all[i] = chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks}
	}
	slices.SortFunc(all, func(a, b chunk.Series) int { return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels) })
	var w bundle.Writer
	for _, s := range all {
		if err := w.Add(s); err != nil {
			panic(err)
		}
	}
	return hostileRequest{body: w.Finish(nil)}
}

// constantChunk returns n equal samples in a few bytes.
func constantChunk(from time.Time, step time.Duration, n int) chunk.Chunk {
	ts := make([]int64, n)
	for i := range ts {
		ts[i] = from.Add(time.Duration(i) * step).UnixMilli()
	}
	c, _ := chunk.EncodeFloats(nil, ts, make([]float64, n))
	return c
}

func timestampsOf(c chunk.Chunk) []int64 {
	ts, err := chunk.Timestamps(nil, c)
	if err != nil {
		panic(err)
	}
	return ts
}

// chunkImports returns the bundles that expand most, for TestExpansiveRequests.
func (g generator) chunkImports() []expansiveCase {
	const (
		most  = chunk.MaxDecimalSamples
		month = 28 * 24 * time.Hour
	)
	past := time.Now().Add(-month).Truncate(24 * time.Hour)
	return []expansiveCase{
		{"bomb", func() hostileRequest {
			r := g.compressed("", strings.Repeat("\x00", 30<<20), "zstd")
			return hostileRequest{body: append([]byte("BGB\x01"), r.body...)}
		}},
		{"count of chunks", func() hostileRequest {
			r := g.compressed("", "\x00"+string(binary.AppendUvarint(nil, 1<<20))+strings.Repeat("\x00", 2<<20), "zstd")
			return hostileRequest{body: append([]byte("BGB\x01"), r.body...)}
		}},
		{"many series", func() hostileRequest { return bundleOfSeries("many", g.decodedBytes/200, constantChunk(past, 0, 1)) }},
		{"chunks that span many days", func() hostileRequest { return bundleOfSeries("sparse", 4000, constantChunk(past, month/28, 28)) }},
		{"chunks that are clipped", func() hostileRequest {
			return bundleOfSeries("clipped", 2000, constantChunk(past.Add(-month), 2*month/most, most))
		}},
		{"overlapping chunks", func() hostileRequest {
			same := slices.Repeat([]chunk.Chunk{constantChunk(past, time.Second, most)}, 2000)
			for i := range same { // They share their timestamps, but have different values.
				same[i], _ = chunk.EncodeFloats(nil, timestampsOf(same[i]), slices.Repeat([]float64{float64(i)}, most))
			}
			return bundleOfSeries("overlapping", 1, same...)
		}},
		{"interleaved chunks", func() hostileRequest {
			even, odd := constantChunk(past, 2*time.Second, most), constantChunk(past.Add(time.Second), 2*time.Second, most)
			odd, _ = chunk.EncodeFloats(nil, timestampsOf(odd), slices.Repeat([]float64{math.Pi}, most))
			return bundleOfSeries("interleaved", 1000, even, odd)
		}},
		{"overlapping histograms", func() hostileRequest {
			var b chunk.Builder
			h := &histogram.Histogram{PositiveSpans: []histogram.Span{{Length: 1000}}, PositiveBuckets: make([]int64, 1000)}
			for i := range int64(100) {
				if err := b.Append(series.Sample{T: past.UnixMilli() + i*1000, H: h}); err != nil {
					panic(err)
				}
			}
			packed, err := chunk.Recode(nil, b.Close(nil))
			if err != nil {
				panic(err)
			}
			chunks := slices.Repeat(packed[:1], 300)
			for i := range chunks { // Their timestamps are regular, so the header decides.
				chunks[i].MinT, chunks[i].MaxT = chunks[i].MinT+int64(i), chunks[i].MaxT+int64(i)
			}
			return bundleOfSeries("histograms", 1, chunks...)
		}},
	}
}
