package stream

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/delta"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// codec has the state of both ends of a stream, whose series have generation 1.
type codec struct {
	sent     table[sentValue]
	received table[entry]
	modes    table[delta.Mode]
}

func newCodec(indexes uint32) *codec {
	c := &codec{}
	c.sent.limit, c.received.limit, c.modes.limit = indexes, indexes, indexes
	for index := range indexes {
		c.sent.need(index)
		c.modes.need(index)
		c.received.need(index).own = series.MakeRef(index, 1)
	}
	return c
}

func (c *codec) encode(format floatFormat, f *frame.Frame) []byte {
	if format == compactFormat {
		return appendCompactFloats(nil, f, &c.sent)
	}
	return appendFloats(nil, f, &c.sent)
}

func (c *codec) decode(format floatFormat, encoded []byte) (*frame.Frame, error) {
	f, in := &frame.Frame{}, cutter{fields.Of(encoded, errMessage)}
	if format == compactFormat {
		in.compactFloats(f, &c.received, &c.modes)
	} else {
		in.floats(f, &c.received)
	}
	return f, in.End()
}

// roundTrip checks that f is decoded bit for bit, and returns its encoded size.
func (c *codec) roundTrip(t *testing.T, format floatFormat, f *frame.Frame) int {
	t.Helper()
	encoded := c.encode(format, f)
	got, err := c.decode(format, encoded)
	require.NoError(t, err)

	sameBits := func(a, b float64) bool { return math.Float64bits(a) == math.Float64bits(b) }
	require.True(t, slices.Equal(f.Refs, got.Refs), "references")
	require.True(t, slices.Equal(f.Times, got.Times), "timestamps")
	require.True(t, slices.Equal(f.Starts, got.Starts), "start timestamps")
	require.True(t, slices.EqualFunc(f.Values, got.Values, sameBits), "values")
	return len(encoded)
}

var specialValues = []float64{
	0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), math.NaN(), math.Float64frombits(value.StaleNaN),
	math.MaxFloat64, math.SmallestNonzeroFloat64, 1 << 50, 1<<50 - 1, -(1 << 63),
}

// randomValue returns a value of a series, mostly of the kind that its index stands for.
func randomValue(r *rand.Rand, index uint32, round int) float64 {
	counter := float64(100*round + r.IntN(100))
	kinds := []float64{
		7, counter, counter / 100, counter * 0.001, float64(4096 * r.IntN(1000)), float64(r.Float32()), r.NormFloat64(),
		math.Float64frombits(r.Uint64()), specialValues[r.IntN(len(specialValues))],
	}
	if r.IntN(50) == 0 {
		index = r.Uint32()
	}
	return kinds[index%uint32(len(kinds))]
}

// Samples in any order, with any values and timestamps, are decoded exactly, even if the format changes between frames.
func TestCompactRoundTrip(t *testing.T) {
	const indexes = 300
	for seed := range uint64(10) {
		r, c := newRand(seed), newCodec(indexes)
		for round := range 150 {
			f := &frame.Frame{}
			index, at := r.Uint32N(indexes), r.Int64()
			runLength, hasStarts := 1<<r.IntN(8), r.IntN(3) == 0
			for range r.IntN(1 << r.IntN(11)) {
				index = (index + 1) % indexes
				if r.IntN(runLength) == 0 {
					index = r.Uint32N(indexes)
					at += int64(r.Uint64()) >> r.IntN(64)
				}
				f.Refs = append(f.Refs, series.MakeRef(index, 1))
				f.Times = append(f.Times, at)
				f.Values = append(f.Values, randomValue(r, index, round))
				if hasStarts {
					f.Starts = append(f.Starts, at-int64(index/4))
				}
			}

			format := compactFormat
			if r.IntN(6) == 0 {
				format = plainFormat
			}
			c.roundTrip(t, format, f)
		}
	}
}

// The largest part fits in a message, even if nothing in it can be predicted.
func TestCompactWorstCase(t *testing.T) {
	const indexes = 10_000
	r, f := newRand(1), &frame.Frame{}
	for range maxPart / floatSize {
		f.Refs = append(f.Refs, series.MakeRef(r.Uint32N(indexes), 1))
		f.Times = append(f.Times, int64(r.Uint64()))
		f.Starts = append(f.Starts, int64(r.Uint64()))
		f.Values = append(f.Values, math.Float64frombits(r.Uint64()))
	}
	require.Less(t, newCodec(indexes).roundTrip(t, compactFormat, f), MaxMessage-maxEncoded-batchBytes)
}

// A stream that gets a random third of a sender's requests takes at most 0.45 of the bytes of the plain format.
func TestCompactSize(t *testing.T) {
	const scrapes, containers = 20, 40
	for name, c := range map[string]struct {
		formerShards uint32 // of the sender, when the series got their indexes
		ownTimes     bool
	}{
		"steady":                {formerShards: 1},
		"after resharding":      {formerShards: 7},
		"cAdvisor's timestamps": {formerShards: 1, ownTimes: true},
	} {
		t.Run(name, func(t *testing.T) {
			r, fleet := newRand(1), newFleet(true)
			perShard := uint32(len(fleet.refs))/c.formerShards + 1
			for i := range uint32(len(fleet.refs)) {
				fleet.refs[i] = series.MakeRef(i%c.formerShards*perShard+i/c.formerShards, 1)
			}

			plain, compact := newCodec(perShard*c.formerShards), newCodec(perShard*c.formerShards)
			plainBytes, compactBytes := 0, 0
			for range scrapes {
				for _, f := range fleet.scrape(false) {
					if r.IntN(3) != 0 {
						continue
					}
					if c.ownTimes {
						ages := r.Perm(10_000)
						for i := range f.Times {
							f.Times[i] -= int64(ages[i%containers])
						}
					}
					plainBytes += plain.roundTrip(t, plainFormat, f)
					compactBytes += compact.roundTrip(t, compactFormat, f)
				}
			}
			t.Logf("%d bytes instead of %d", compactBytes, plainBytes)
			require.LessOrEqual(t, float64(compactBytes)/float64(plainBytes), 0.45)
		})
	}
}

// compactFrames returns goldenFrames, and a frame whose shape is compressed and whose series become busy.
func compactFrames() []*frame.Frame {
	long := &frame.Frame{}
	for i := range 100 {
		long.Refs = append(long.Refs, series.MakeRef(uint32(i%3*2), 1))
		long.Times = append(long.Times, int64(1000*i))
		long.Values = append(long.Values, float64(i%3*i)/4)
	}
	return append(goldenFrames(), long)
}

// compactMessage returns the first message of a stream, with compactFrames.
func compactMessage(t testing.TB) []byte {
	o := newTestOutgoing(newTestSender(t))
	for i, f := range compactFrames() {
		require.NoError(t, o.add(&item{seq: uint64(i + 1), frame: *f}))
	}
	return o.msg
}

// The fixture is only decoded, since another version of zstd may compress differently.
func TestGoldenCompact(t *testing.T) {
	fixture := golden.Fixture(t, "testdata/v4/compact.txt", hex.EncodeToString(compactMessage(t))+"\n")
	msg, err := hex.DecodeString(strings.TrimSpace(fixture))
	require.NoError(t, err)
	frames, status, err := readFrames(nil, msg)
	require.NoError(t, err)
	require.Equal(t, compactFormat, status.format)

	c := newCodec(tablePage)
	for i, want := range compactFrames() {
		body := fields.Of(frames[i].body, errMessage)
		body.Text() // the definitions
		got, err := c.decode(compactFormat, body.Rest)
		require.NoError(t, err)
		require.Equal(t, text(want), text(got))
	}
}

func TestInvalidCompactFloats(t *testing.T) {
	const indexes = tablePage
	decode := func(encoded []byte) error {
		_, err := newCodec(indexes).decode(compactFormat, encoded)
		return err
	}

	for _, f := range compactFrames() {
		valid := newCodec(indexes).encode(compactFormat, f)
		for at := range valid {
			require.Error(t, decode(valid[:at]), "truncated at %d", at)

			// The transport has the checksum, so corrupt bytes may be accepted.
			corrupt := slices.Clone(valid)
			corrupt[at] ^= 0xff
			require.NotPanics(t, func() { _ = decode(corrupt) })
		}
		require.Error(t, decode(append(valid, 0)), "trailing byte")
	}

	require.Error(t, decode(newCodec(indexes+1).encode(compactFormat, row(indexes, 1, 1))), "undefined series")

	tooMany := row(0, maxFloats+1, 1)
	clear(tooMany.Refs)
	require.Error(t, decode(newCodec(indexes).encode(compactFormat, tooMany)), "too many samples")
}

// A small message can't make the receiver keep a large buffer.
func TestOversizedShape(t *testing.T) {
	compressed := shapeEncoder().EncodeAll(make([]byte, 2*maxShape), nil)
	encoded := append(binary.AppendUvarint(nil, uint64(len(compressed)<<1|1)), compressed...)

	var s scratch
	require.False(t, s.readShape(&cutter{fields.Of(encoded, errMessage)}, &frame.Frame{}))
	require.Zero(t, cap(s.shape))
}

// Hints are plain, between compact messages of the same stream.
func TestOpenStreamSwitchesFormat(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var lastFormat atomic.Value
		observe := func(_, _ int, msg []byte) bool {
			if _, status, err := readFrames(nil, msg); err == nil {
				lastFormat.Store(status.format)
			}
			return true
		}
		store := newFakeStore(true)
		h := started(t, Options{}, ReceiverOptions{}, store, observe)

		for i, step := range []struct {
			hint bool
			want floatFormat
		}{
			{want: compactFormat},
			{hint: true, want: plainFormat},
			{want: compactFormat},
		} {
			f := row(0, 5, int64(1+i))
			f.Values[0], f.Hint = 0.25*float64(1+i), step.hint
			h.send(t, f)
			h.done.Wait()
			require.Equal(t, step.want, lastFormat.Load(), "step %d", i)
		}

		require.Empty(t, h.outcome.errs)
		require.Len(t, h.connections(), 1)
		h.check(t, store)
	})
}
