package outbox

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// A record without labels would make its whole segment unreadable.
func TestFrameWithoutLabelsIsRefused(t *testing.T) {
	const old, fresh, removed = 1, 2, 3
	o := openTest(t, vfs.NewMem())
	defer o.Close()
	labels := func(ref series.Ref) series.Labels {
		if ref == removed {
			return nil
		}
		return labelsOf(ref)
	}

	want, got := newInbox(), newInbox()
	for _, f := range []*frame.Frame{frameAt(1000, old), frameAt(2000, old, fresh)} {
		require.ErrorIs(t, o.Put(peer(1), frameAt(500, old, fresh, removed), labels), errNoLabels)
		require.NoError(t, o.Put(peer(1), f, labels))
		want.add(f, labels)
	}
	require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
	require.Equal(t, want, got)

	require.ErrorIs(t, o.Put(peer(1), frameAt(3000, removed), labels), errNoLabels)
	require.NoError(t, o.Deliver(t.Context(), peer(1), got.send))
	require.False(t, o.Keeps(peer(1)))
	require.Empty(t, o.Gaps())
}

func TestHintOutlivesARemovalDuringItsDelivery(t *testing.T) {
	o := openTest(t, vfs.NewMem())
	defer o.Close()
	require.NoError(t, o.Put(peer(1), frameAt(1000, 1), labelsOf))
	deliver := func(answer frame.Reason) error {
		w := window{delivered: o.metrics.delivered, to: Destination{
			Refs: func(_ context.Context, dst []series.Ref, _ []series.Labels) ([]series.Ref, error) {
				return append(dst, 1), nil
			},
			Send: func(_ *frame.Frame, done func([]frame.Rejected, error)) error {
				done([]frame.Rejected{{Index: 0, Reason: answer}}, nil)
				return nil
			},
		}}
		return o.deliver(t.Context(), peer(1), w.send, w.settle)
	}

	require.ErrorIs(t, deliver(frame.UnknownRef), errSeriesRemoved)
	require.True(t, o.Keeps(peer(1)))
	require.NoError(t, deliver(frame.TooOld))
	require.False(t, o.Keeps(peer(1)))
}

func TestLargeLabelsTakeSeveralRecords(t *testing.T) {
	const seriesPerRecord = 4
	o := openTest(t, vfs.NewMem())
	defer o.Close()
	shared := strings.Repeat("x", maxRecordLabelBytes/seriesPerRecord)

	want := frameAt(1000, 0, 1, 2)
	want.Starts = []int64{10, 20, 30}
	want.Metadata = []frame.Metadata{{Metric: "m"}}
	for i := range series.Ref(3) {
		want.Histograms = append(want.Histograms, frame.Histogram{Ref: 3 + i, T: 1000, H: &histogram.Histogram{Sum: float64(i)}})
		want.Exemplars = append(want.Exemplars, frame.Exemplar{Ref: 6 + i, T: 1000, V: float64(i)})
	}
	short := func(ref series.Ref) series.Labels { return series.FromStrings("i", fmt.Sprint(ref.Index())) }
	long := func(ref series.Ref) series.Labels { return series.AppendPair(short(ref), "shared", shared) }
	require.NoError(t, o.Put(peer(1), want, long))

	sent, got := newInbox(), newInbox()
	sent.add(want, short)
	var starts []int64
	require.NoError(t, o.Deliver(t.Context(), peer(1), func(_ context.Context, f *frame.Frame, labels Labels) error {
		require.LessOrEqual(t, f.Samples()+len(f.Exemplars), seriesPerRecord)
		got.add(f, func(ref series.Ref) series.Labels { return labels(ref)[:len(short(0))] })
		starts = append(starts, f.Starts...)
		return nil
	}))
	require.Equal(t, sent, got)
	require.Equal(t, want.Starts, starts)
}
