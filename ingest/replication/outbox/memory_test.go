package outbox

import (
	"context"
	"runtime"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Hints for a few of a node's millions of series take no more memory than those of a small node.
func TestMemoryDoesNotFollowTheHighestIndex(t *testing.T) {
	testenv.NoRace(t)
	allocated := func(stride uint32) float64 {
		o := openTest(t, vfs.NewMem())
		defer o.Close()
		var refs []series.Ref
		for i := range uint32(5000) {
			refs = append(refs, series.MakeRef(i*stride, 1))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		want, got := newInbox(), newInbox()
		want.add(frameAt(1000, refs...), labelsOf)
		require.NoError(t, o.Put(peer(1), frameAt(1000, refs...), labelsOf))
		require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
		runtime.ReadMemStats(&after)
		require.Equal(t, want, got)
		return float64(after.TotalAlloc - before.TotalAlloc)
	}
	dense := allocated(1)
	require.Less(t, allocated(1500), 1.5*dense)
}

// The labels that a delivery holds are limited, however well they compress.
func TestLabelsOfASegmentAreLimited(t *testing.T) {
	const segmentBytes, labelBytes, frames = 16 << 10, 4 << 10, 100
	o := openTest(t, vfs.NewMem(), func(o *Options) { o.SegmentBytes = segmentBytes })
	defer o.Close()
	long := func(ref series.Ref) series.Labels {
		return series.FromStrings("__name__", labelsOf(ref).String(), "long", strings.Repeat("x", labelBytes))
	}
	want, got := newInbox(), newInbox()
	for i := range uint32(frames) {
		f := frameAt(1000, series.MakeRef(i, 1))
		want.add(f, long)
		require.NoError(t, o.Put(peer(1), f, long))
	}
	require.NoError(t, o.Deliver(t.Context(), peer(1), func(ctx context.Context, f *frame.Frame, labels Labels) error {
		require.LessOrEqual(t, int(f.Refs[0].Index())*labelBytes, labelsPerByte*segmentBytes)
		return got.send(ctx, f, labels)
	}))
	require.Equal(t, want, got)
}

// The series of a frame that could not be written are defined by the next one that has them.
func TestFrameAfterAFailedOne(t *testing.T) {
	o := openTest(t, vfs.NewMem())
	defer o.Close()
	want, got := newInbox(), newInbox()
	put := func(f *frame.Frame) {
		want.add(f, labelsOf)
		require.NoError(t, o.Put(peer(1), f, labelsOf))
	}
	put(frameAt(1000, 1, 2))
	tooLarge := frameAt(2000, 2, 3, 4)
	tooLarge.Refs = append(tooLarge.Refs, make([]series.Ref, frame.MaxSamples)...)
	require.ErrorIs(t, o.Put(peer(1), tooLarge, labelsOf), frame.ErrTooLarge)
	put(frameAt(3000, 5, 4, 2))
	require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
	require.Equal(t, want, got)
}
