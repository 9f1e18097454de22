//go:build !race

package frame_test

import (
	"math/rand/v2"
	"testing"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// decoded returns what a caller may use after decoding f.
func decoded(f *frame.Frame, err error) any {
	if err != nil {
		return err
	}
	return f
}

// The scratch space of both directions is reused, and so is the frame that is decoded into.
func TestReusedScratchAndFrame(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		f := &frame.Frame{}
		return func(r *rand.Rand) any {
			encoded := frame.AppendEncode(nil, randomFrame(r))
			return []any{encoded, decoded(f, frame.Decode(f, reuse.Damage(r, encoded)))}
		}
	})
}

// A replay keeps an Unpacked for each of its workers. It meets the frames of both versions, and self-contained ones.
func TestReusedUnpacked(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		f, unpacked := &frame.Frame{}, &frame.Unpacked{}
		return func(r *rand.Rand) any {
			original := randomFrame(r)
			record := frame.AppendEncode(nil, original)
			if r.IntN(3) > 0 {
				record = encode(t, newEncoder(2+r.IntN(2)), original)
			}

			// The header has a random epoch, and the checksum depends on it.
			const header = 10
			intact := min(header, len(record))
			err := unpacked.Unpack(f, append(record[:intact:intact], reuse.Damage(r, record[intact:])...))
			if err == nil {
				err = frame.NewDecoder().Complete(unpacked)
			}
			return decoded(f, err)
		}
	})
}
