package stream

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Floats in any order and with any values and times are decoded exactly, with each frame relative to the previous one.
func TestFloats(t *testing.T) {
	r := newRand(1)
	sent, received := table[sentValue]{limit: 1 << 20}, table[entry]{limit: 1 << 20}
	var got frame.Frame
	for range 200 {
		f := &frame.Frame{}
		index, at := r.Uint32N(1<<16), r.Int64()
		for range r.IntN(300) {
			switch r.IntN(6) {
			case 0:
				index = r.Uint32N(1 << 16)
			case 1:
				index = (index + r.Uint32N(260) - 130) & 0xffff
			default:
				index = (index + 1) & 0xffff
			}
			if r.IntN(9) == 0 {
				at += r.Int64() >> r.IntN(64)
			}
			sent.need(index)
			received.need(index).own = series.MakeRef(index, 7)
			f.Refs = append(f.Refs, series.MakeRef(index, 7))
			f.Times = append(f.Times, at)
			f.Values = append(f.Values, math.Float64frombits(r.Uint64()>>r.IntN(64)<<r.IntN(64)))
		}
		if r.IntN(2) == 0 {
			f.Starts = append(f.Starts, f.Times...)
		}
		c := cutter{fields.Of(appendFloats(nil, f, &sent), errMessage)}
		got.Reset()
		c.floats(&got, &received)
		require.NoError(t, c.Err())
		require.Empty(t, c.Rest)
		require.Equal(t, text(f), text(&got))
	}
}

// Truncation is detected.
func TestFloatsCutShort(t *testing.T) {
	sent := table[sentValue]{limit: 1 << 20}
	f := goldenFrames()[1]
	for _, ref := range f.Refs {
		sent.need(ref.Index())
	}
	b := appendFloats(nil, f, &sent)
	for cut := range b {
		received := table[entry]{limit: 1 << 20}
		received.need(0)
		var got frame.Frame
		c := cutter{fields.Of(b[:cut], errMessage)}
		c.floats(&got, &received)
		require.Error(t, c.Err(), cut)
	}
}
