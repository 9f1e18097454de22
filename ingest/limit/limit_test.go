package limit

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func newLimiter(t *testing.T, o Options) *Limiter {
	t.Helper()
	l, err := New(o, prometheus.NewPedanticRegistry())
	require.NoError(t, err)
	return l
}

func TestOptions(t *testing.T) {
	for _, o := range []Options{
		{BodyBytes: -1}, {BodyBytes: 1 << 40}, {DecodedBytes: -1}, {HistogramBuckets: -5}, {BodyTime: -1}, {InFlightBytes: 1 << 20, BodyBytes: 2 << 20},
	} {
		_, err := New(o, nil)
		require.Error(t, err, "%+v", o)
	}
	l := newLimiter(t, Options{InFlightBytes: 1 << 20})
	require.Equal(t, int64(256<<10), l.Options().BodyBytes, "unset limits follow from the set ones")
	l = newLimiter(t, Options{LabelsPerSeries: -1})
	require.Equal(t, ingest.LabelLimits{Labels: -1, NameBytes: 1024, ValueBytes: 8192, BatchBytes: 128 << 20}, l.LabelLimits())
	require.Error(t, l.Set(Options{BodyBytes: -1}))
	require.Equal(t, int64(32<<20), l.Options().BodyBytes)
	require.NoError(t, l.Set(Options{BodyBytes: 5}))
	require.Equal(t, int64(5), l.Options().BodyBytes)
}

func TestHoldsNeverExceedTheLimit(t *testing.T) {
	const limit = 1000
	l := newLimiter(t, Options{InFlightBytes: limit, BodyBytes: 1})
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 2000 {
				h := l.Hold()
				for range 4 {
					if err := h.Grow(100); err != nil {
						if ingest.AsError(err).Reason != ingest.InFlightFull {
							t.Error(err)
						}
						break
					}
				}
				h.Release()
			}
		})
	}
	wg.Wait()
	require.Zero(t, l.inFlight.Load())
	h, other := l.Hold(), l.PriorityHold()
	require.NoError(t, h.Grow(limit))
	require.Equal(t, ingest.DecodedTooLarge, ingest.AsError(h.Grow(1)).Reason, "it will never fit, however long it waits")
	require.Equal(t, ingest.InFlightFull, ingest.AsError(other.Grow(1)).Reason)
	h.Shrink(1)
	require.NoError(t, other.Grow(1))
	other.Release()
	h.Release()
	require.Zero(t, l.inFlight.Load())
	require.NoError(t, l.Set(Options{InFlightBytes: -1}))
	require.NoError(t, h.Grow(1<<40))
	h.Release()
}

func TestClientsLeaveAReserve(t *testing.T) {
	l := newLimiter(t, Options{InFlightBytes: 1000, BodyBytes: 1})
	var clients []Hold
	for {
		h := l.Hold()
		if err := h.Grow(50); err != nil {
			require.Equal(t, ingest.InFlightFull, ingest.AsError(err).Reason)
			break
		}
		clients = append(clients, h)
		require.Equal(t, len(clients) > 10, l.MemoryScarce())
	}
	require.Len(t, clients, 15)
	forwarded := l.PriorityHold()
	require.NoError(t, forwarded.Grow(250))
	for i := range clients {
		clients[i].Release()
	}
	require.False(t, l.MemoryScarce())
	forwarded.Release()

	small, large := l.Hold(), l.Hold()
	require.NoError(t, small.Grow(50))
	require.NoError(t, large.Grow(800), "the reserve does not limit the size of a request")
	require.NoError(t, large.Grow(100))
}

func TestActiveSeries(t *testing.T) {
	l := newLimiter(t, Options{ActiveSeries: 100})
	for _, c := range []struct{ active, n, want int }{{0, 50, 50}, {90, 20, 10}, {100, 5, 0}, {120, 5, 0}} {
		got, why := l.NewSeries(c.active, c.n)
		require.Equal(t, c.want, got)
		require.Equal(t, got < c.n, why == ingest.TooManySeries)
	}
	require.Equal(t, 20.0, testutil.ToFloat64(l.metrics.refused[ActiveSeries]))
	require.NoError(t, l.Set(Options{ActiveSeries: -1, NewSeriesPerSecond: -1}))
	got, why := l.NewSeries(1<<40, 1<<40)
	require.Equal(t, 1<<40, got)
	require.Zero(t, why)
}

func TestNewSeriesPerSecond(t *testing.T) {
	o := &Options{NewSeriesPerSecond: 10, NewSeriesBurst: 30}
	l := newLimiter(t, *o)
	at := l.bucket.filled
	draw := func(n int, at time.Time) int {
		got, long := l.draw(o, n, at)
		require.False(t, long)
		return got
	}
	require.Equal(t, 25, draw(25, at))
	require.Equal(t, 5, draw(25, at))
	require.Equal(t, 0, draw(1, at))
	require.Equal(t, 10, draw(25, at.Add(time.Second)))
	require.Equal(t, 0, draw(25, at)) // The clock was set back.
	require.Equal(t, 30, draw(100, at.Add(time.Hour)))
	got, why := l.NewSeries(0, 100)
	require.Zero(t, got)
	require.Equal(t, ingest.TooManyNewSeries, why)
}

// A sender that retries rejected requests gets a permanent error after about a minute, whatever it sends and however
// long it waits between retries.
func TestNewSeriesAreNotRetriedForEver(t *testing.T) {
	for _, every := range []time.Duration{time.Second, 40 * time.Second} {
		bubble.Test(t, func(t *testing.T) {
			l := newLimiter(t, Options{NewSeriesPerSecond: 10, NewSeriesBurst: 10})
			begin := time.Now()
			why := ingest.TooManyNewSeries
			for why == ingest.TooManyNewSeries {
				_, why = l.NewSeries(0, 5000)
				time.Sleep(every)
			}
			require.Equal(t, ingest.TooManyNewSeriesForLong, why)
			require.Equal(t, ingest.Permanent, why.Class())
			require.InDelta(t, 90, time.Since(begin).Seconds(), 31)

			time.Sleep(2 * time.Minute) // After a pause there is a new burst, and the error is temporary again.
			_, why = l.NewSeries(0, 5000)
			require.Equal(t, ingest.TooManyNewSeries, why)
		})
	}
}

type recorder struct{ b *ingest.Batch }

func (r *recorder) Append(_ context.Context, b *ingest.Batch) (ingest.Result, error) {
	r.b = b
	return ingest.Result{Rejections: b.Rejections}, nil
}

func TestOver(t *testing.T) {
	l := newLimiter(t, Options{ExemplarsPerRequest: 3, MetadataPerRequest: 2, MetadataBytes: 8})
	r := &recorder{}
	b := &ingest.Batch{
		Runs:      []ingest.Run{{Exemplars: ingest.Span{From: 0, To: 2}}, {Exemplars: ingest.Span{From: 2, To: 5}}, {Exemplars: ingest.Span{From: 5, To: 6}}},
		Exemplars: make([]frame.Exemplar, 6),
		Metadata:  []frame.Metadata{{Metric: "a"}, {Metric: "much too long"}, {Metric: "b", Help: "\xff"}, {Metric: "c"}, {Metric: "d"}},
	}
	res, err := l.Over(r).Append(t.Context(), b)
	require.NoError(t, err)
	require.Equal(t, 400, res.Rejections.Status(), "rejected exemplars are reported")
	require.Len(t, r.b.Exemplars, 3)
	require.Equal(t, []int{2, 1, 0}, []int{b.Runs[0].Exemplars.Len(), b.Runs[1].Exemplars.Len(), b.Runs[2].Exemplars.Len()})
	require.Equal(t, []frame.Metadata{{Metric: "a"}, {Metric: "c"}}, b.Metadata)
	require.Len(t, res.Rejections, 3)
}
