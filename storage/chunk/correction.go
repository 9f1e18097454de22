package chunk

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// Correction erases some raw samples of one series, or gives them another value. It never adds a timestamp.
type Correction struct {
	Fingerprint series.Fingerprint
	series.Span
	// Step is at least 1. Only the samples at Mint, Mint+Step and so on are affected.
	Step int64
	// Value replaces the values of these samples; its timestamp is ignored. If it is nil, they are erased.
	Value *series.Sample
}

// Corrections are sorted by fingerprint and time. The spans of one series do not overlap.
type Corrections []Correction

// Span returns the smallest span that contains all corrections.
func (cs Corrections) Span() series.Span {
	span := series.Span{Mint: math.MaxInt64, Maxt: math.MinInt64}
	for _, c := range cs {
		span = series.Span{Mint: min(span.Mint, c.Mint), Maxt: max(span.Maxt, c.Maxt)}
	}
	return span
}

// Has reports whether there are corrections for a series.
func (cs Corrections) Has(fingerprint series.Fingerprint) bool { return len(cs.of(fingerprint)) > 0 }

// of returns the corrections of a series.
func (cs Corrections) of(fingerprint series.Fingerprint) Corrections {
	if len(cs) == 0 || fingerprint < cs[0].Fingerprint || fingerprint > cs[len(cs)-1].Fingerprint {
		return nil
	}
	cs = cs[sort.Search(len(cs), func(i int) bool { return cs[i].Fingerprint >= fingerprint }):]
	return cs[:sort.Search(len(cs), func(i int) bool { return cs[i].Fingerprint > fingerprint })]
}

// Apply returns the corrected chunks of a series, which it does not modify. Downsampled chunks stay as they are.
func (cs Corrections) Apply(s Series) ([]Chunk, error) {
	cs = cs.of(s.Fingerprint)
	if len(cs) == 0 {
		return s.Chunks, nil
	}

	out := make([]Chunk, 0, len(s.Chunks))
	for _, c := range s.Chunks {
		rest := cs.from(c.MinT)
		if len(rest) == 0 || rest[0].Mint > c.MaxT || c.Downsampled() {
			out = append(out, c)
			continue
		}
		var err error
		if out, err = rest.appendCorrected(out, c); err != nil {
			return nil, err
		}
	}

	// A chunk that has lost its first samples may now begin after its successor.
	slices.SortStableFunc(out, byMinT)
	return out, nil
}

// from skips the corrections of one series that end before t.
func (cs Corrections) from(t int64) Corrections {
	return cs[sort.Search(len(cs), func(i int) bool { return cs[i].Maxt >= t }):]
}

// advance skips the corrections of one series that end before t, and returns the one that affects t, if any.
func (cs *Corrections) advance(t int64) *Correction {
	for len(*cs) > 0 && (*cs)[0].Maxt < t {
		*cs = (*cs)[1:]
	}
	if len(*cs) == 0 {
		return nil
	}
	if c := &(*cs)[0]; c.Mint <= t && (t-c.Mint)%c.Step == 0 {
		return c
	}
	return nil
}

// appendFloats is appendCorrected for plain floats, which need not be encoded one by one.
func (cs Corrections) appendFloats(dst []Chunk, c Chunk) ([]Chunk, error) {
	times, values, err := Decode(nil, nil, c)
	if err != nil {
		return nil, err
	}

	kept := 0
	for i, t := range times {
		times[kept], values[kept] = t, values[i]
		if correction := cs.advance(t); correction != nil {
			if correction.Value == nil {
				continue
			}
			values[kept] = correction.Value.V
		}
		kept++
	}
	if kept == 0 {
		return dst, nil
	}
	corrected, _ := EncodeFloats(nil, times[:kept], values[:kept])
	return append(dst, corrected), nil
}

func (cs Corrections) appendCorrected(dst []Chunk, c Chunk) ([]Chunk, error) {
	toHistogram := func(c Correction) bool { return c.Value != nil && c.Value.Kind() != series.Float }
	if c.Enc == Decimal && !c.PackedStarts() && !slices.ContainsFunc(cs, toHistogram) {
		return cs.appendFloats(dst, c)
	}

	var b Builder
	it := NewIterator([]Chunk{c})
	for it.Next() != chunkenc.ValNone {
		s := it.Sample()
		if correction := cs.advance(s.T); correction != nil {
			if correction.Value == nil {
				continue
			}
			s.V, s.H, s.FH = correction.Value.V, correction.Value.H, correction.Value.FH
		}
		if err := b.Append(s); err != nil {
			return nil, err
		}
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	return appendLike(dst, b.Close(nil), c)
}

const correctionsVersion = 1

// The kinds of values in encoded corrections.
const (
	noValue = iota
	floatValue
	histogramValue
)

var errCorrections = errors.New("malformed corrections")

// Encode encodes corrections until the result has reached maxBytes, and returns how many it has. The format is described in
// docs/internals/formats/merge.md.
func (cs Corrections) Encode(maxBytes int) (b []byte, n int, err error) {
	b = []byte{correctionsVersion}
	previous := int64(0)
	for _, c := range cs {
		b = binary.AppendUvarint(b, uint64(c.Fingerprint))
		b = binary.AppendVarint(b, c.Mint-previous)
		b = binary.AppendUvarint(b, uint64(c.Maxt-c.Mint))
		b = binary.AppendUvarint(b, uint64(c.Step))
		if b, err = appendCorrectedValue(b, c.Value); err != nil {
			return nil, 0, err
		}

		previous = c.Mint
		n++
		if len(b) >= maxBytes {
			break
		}
	}
	return b, n, nil
}

func appendCorrectedValue(b []byte, v *series.Sample) ([]byte, error) {
	if v == nil {
		return append(b, noValue), nil
	}
	if v.Kind() == series.Float {
		return binary.AppendUvarint(append(b, floatValue), math.Float64bits(v.V)), nil
	}

	var builder Builder
	if err := builder.Append(series.Sample{H: v.H, FH: v.FH}); err != nil {
		return nil, err
	}
	c := builder.Close(nil)[0]
	return fields.AppendText(append(b, histogramValue, byte(c.Enc)), c.Data), nil
}

// DecodeCorrections is the inverse of Corrections.Encode.
func DecodeCorrections(b []byte) (Corrections, error) {
	r := fields.Of(b, errCorrections)
	r.Version(correctionsVersion)

	var cs Corrections
	var previous Correction
	for len(r.Rest) > 0 {
		c := Correction{
			Fingerprint: series.Fingerprint(r.Uvarint()),
			Mint:        previous.Mint + r.Varint(),
		}
		c.Maxt = c.Mint + int64(r.UpTo(math.MaxInt64))
		c.Step = int64(r.UpTo(math.MaxInt64))
		c.Value = readCorrectedValue(&r)

		sorted := len(cs) == 0 || c.Fingerprint > previous.Fingerprint || c.Fingerprint == previous.Fingerprint && c.Mint > previous.Maxt
		if !sorted || c.Step == 0 || c.Maxt < c.Mint {
			r.Invalid()
		}
		cs = append(cs, c)
		previous = c
	}
	if err := r.End(); err != nil {
		return nil, err
	}
	return cs, nil
}

func readCorrectedValue(r *fields.Reader) *series.Sample {
	switch r.Byte() {
	case noValue:
		return nil
	case floatValue:
		return &series.Sample{V: math.Float64frombits(r.Uvarint())}
	case histogramValue:
		c := Chunk{Enc: Encoding(r.Byte()), Samples: 1, Data: r.Text()}
		if new(Verifier).Verify(c) != nil {
			break
		}
		if it := NewIterator([]Chunk{c}); it.Next() != chunkenc.ValNone {
			return new(it.Sample())
		}
	}
	r.Invalid()
	return nil
}
