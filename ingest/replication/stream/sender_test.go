package stream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// row is a sample at t of each of n series from first on.
func row(first, n int, t int64) *frame.Frame {
	f := &frame.Frame{}
	for i := range n {
		f.Refs = append(f.Refs, series.MakeRef(uint32(first+i), 1))
		f.Times, f.Values = append(f.Times, t), append(f.Values, float64(i))
	}
	return f
}

// outcome has the result of a frame, and waits for it.
type outcome struct {
	ch       chan struct{}
	rejected []frame.Rejected
	err      error
}

func newOutcome() *outcome { return &outcome{ch: make(chan struct{})} }

func (o *outcome) done(rejected []frame.Rejected, err error) {
	o.rejected, o.err = rejected, err
	close(o.ch)
}

func (o *outcome) wait() error {
	<-o.ch
	return o.err
}

// once sends f, and waits for its result.
func (h *harness) once(t *testing.T, f *frame.Frame) ([]frame.Rejected, error) {
	t.Helper()
	o := newOutcome()
	require.NoError(t, h.sender.Send(f, o.done))
	err := o.wait()
	return o.rejected, err
}

// started is like start, and waits until the stream is open.
func started(t *testing.T, o Options, ro ReceiverOptions, store *fakeStore, fault func(conn, way int, msg []byte) bool) *harness {
	h := start(t, o, ro, store, fault)
	synctest.Wait()
	return h
}

// Labels are sent and requested once per stream.
func TestLabelsOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		reg := prometheus.NewPedanticRegistry()
		o := Options{Registerer: reg, Labels: func(ref series.Ref) series.Labels {
			asked.Add(1)
			return labelsOf(ref)
		}}
		h := started(t, o, ReceiverOptions{}, newFakeStore(false), nil)
		for i := range 10 {
			_, err := h.once(t, row(0, 100+i, int64(i)))
			require.NoError(t, err)
		}
		require.EqualValues(t, 109, asked.Load())
		require.EqualValues(t, 109, testutil.ToFloat64(h.sender.metrics.definitions))
		h.connections()[0].sever()
		synctest.Wait()
		time.Sleep(5 * time.Second)
		_, err := h.once(t, row(50, 10, 1))
		require.NoError(t, err)
		require.EqualValues(t, 119, asked.Load(), "a new stream needs all labels again")
	})
}

// A series that the store has removed is defined again without the caller noticing, and only its samples are repeated. A new
// generation of an index is another series.
func TestForgottenSeries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(true)
		h := started(t, Options{}, ReceiverOptions{}, store, nil)
		_, err := h.once(t, row(0, 100, 1))
		require.NoError(t, err)
		store.forget(func(n int) bool { return n%10 == 3 })
		f := row(0, 100, 7) // The store rejects this timestamp.
		f.Times[3], f.Times[4], f.Times[5] = 10, 11, 12
		slices.Reverse(f.Refs)
		slices.Reverse(f.Times)
		rejected, err := h.once(t, f)
		require.NoError(t, err)
		require.Len(t, rejected, 97)
		for _, r := range rejected {
			require.EqualValues(t, 7, f.Times[r.Index])
		}
		require.Equal(t, 3, store.mu.frames, "the frame was repeated once for the removed series")
		require.EqualValues(t, 110, testutil.ToFloat64(h.sender.metrics.definitions))
		// If a frame has several generations of an index, the last one is current.
		f = &frame.Frame{Refs: []series.Ref{series.MakeRef(5, 1), series.MakeRef(5, 2)}, Times: []int64{20, 20}, Values: []float64{1, 2}}
		rejected, err = h.once(t, f)
		require.NoError(t, err)
		require.Equal(t, []frame.Rejected{{Index: 0, Reason: frame.UnknownRef}}, rejected)
		require.Contains(t, store.mu.samples[string(labelsOf(f.Refs[1]))], "float 20 0 4000000000000000")
		require.NotContains(t, store.mu.samples[string(labelsOf(f.Refs[0]))], "float 20 0 4000000000000000")
	})
}

// The number of retries is limited if the store removes a series as fast as it is defined.
func TestTriesEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(true)
		store.append = func(context.Context, *frame.Frame) error {
			store.forget(func(int) bool { return true })
			return nil
		}
		h := started(t, Options{}, ReceiverOptions{}, store, nil)
		_, err := h.once(t, row(0, 3, 1))
		require.ErrorIs(t, err, ErrTries)
		require.Equal(t, maxTries, store.mu.frames)
	})
}

// Series evicted from the sender's own table are reported to the caller, and the rest is sent.
func TestLostLabels(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(true)
		o := Options{Labels: func(ref series.Ref) series.Labels {
			if ref.Index()%2 == 1 {
				return nil
			}
			return labelsOf(ref)
		}}
		h := started(t, o, ReceiverOptions{}, store, nil)
		f := row(0, 4, 1)
		f.Exemplars = []frame.Exemplar{{Ref: series.MakeRef(3, 1), T: 1}, {Ref: series.MakeRef(2, 1), T: 1}, {T: 1}}
		rejected, err := h.once(t, f)
		require.NoError(t, err)
		require.Equal(t, []frame.Rejected{
			{Index: 1, Reason: frame.UnknownRef},
			{Index: 3, Reason: frame.UnknownRef},
			{Index: 4, Reason: frame.UnknownRef},
			{Index: 6, Reason: frame.UnknownRef},
		}, rejected)
		require.Equal(t, map[string]int{"float 1 0 0": 1}, store.mu.samples[string(labelsOf(series.MakeRef(0, 1)))])
		rejected, err = h.once(t, row(1, 1, 1))
		require.NoError(t, err)
		require.Len(t, rejected, 1)
		require.Equal(t, 1, store.mu.frames, "there was nothing left to send")
	})
}

// An error of the store fails the frame, not the stream, also if it could not create series.
func TestStoreErrors(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		full := errors.New("disk is full")
		var failing atomic.Bool
		store := newFakeStore(true)
		store.append = func(context.Context, *frame.Frame) error {
			if failing.Load() {
				return full
			}
			return nil
		}
		ro := ReceiverOptions{Code: func(err error) Code {
			if errors.Is(err, full) {
				return Full
			}
			return Unavailable
		}}
		h := started(t, Options{}, ro, store, nil)
		store.refs = func() error { return store.append(t.Context(), nil) }
		for i := range 3 {
			failing.Store(true)
			for _, f := range []*frame.Frame{row(i*5, 5, 1), row(100+i, 1, 1)} {
				_, err := h.once(t, f)
				var refused *RefusedError
				require.ErrorAs(t, err, &refused)
				require.Equal(t, Full, refused.Code)
				require.Contains(t, refused.Error(), "disk is full")
			}
			failing.Store(false)
			_, err := h.once(t, row(i*5, 5, 1))
			require.NoError(t, err)
		}
		require.Len(t, h.connections(), 1)
	})
}

// A frame that is too large for a message is sent in parts, and completed once.
func TestLargeFrame(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(false)
		h := started(t, Options{MaxBytes: 1 << 20}, ReceiverOptions{}, store, nil)
		f := row(0, 100_000, 1)
		for i := range 3000 {
			f.Histograms = append(f.Histograms, frame.Histogram{Ref: series.MakeRef(uint32(i), 1), T: 2, H: randomHistogram(newRand(1))})
		}
		f.Exemplars = append(f.Exemplars, frame.Exemplar{Ref: series.MakeRef(maxRefs, 1), T: 3})
		f.Metadata = append(f.Metadata, frame.Metadata{Metric: "m"})
		_, err := h.once(t, f)
		require.ErrorIs(t, err, ErrTooLarge, "the index of the exemplar's series is too large")
		f.Exemplars[0].Ref = series.MakeRef(1, 1)
		rejected, err := h.once(t, f)
		require.NoError(t, err)
		require.Empty(t, rejected)
		require.Greater(t, testutil.ToFloat64(h.receiver.metrics.taken), 5.0)
		require.Len(t, h.connections(), 1)

		store.keep = true
		f.Times[70_000], f.Histograms[2999].T, f.Exemplars[0].T = 7, 7, 7
		rejected, err = h.once(t, f)
		require.NoError(t, err)
		require.Equal(t, []frame.Rejected{
			{Index: 70_000, Reason: frame.TooOld}, {Index: 102_999, Reason: frame.TooOld}, {Index: 103_000, Reason: frame.TooOld},
		}, rejected)
	})
}

// Many labels are sent before the frame; a single label set that is too large fails it.
func TestLongLabels(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		long := strings.Repeat("x", 3000)
		var size atomic.Int64
		o := Options{Labels: func(ref series.Ref) series.Labels {
			if ref.Index() == 999 {
				return series.FromStrings("__name__", strings.Repeat("x", int(size.Load())))
			}
			return series.FromStrings("__name__", long, "i", fmt.Sprint(ref.Index()))
		}}
		store := newFakeStore(false)
		h := started(t, o, ReceiverOptions{}, store, nil)
		size.Store(2 << 20)
		_, err := h.once(t, row(0, 1000, 1))
		require.ErrorIs(t, err, ErrTooLarge)
		_, err = h.once(t, row(0, 999, 1))
		require.NoError(t, err)
		size.Store(1000)
		_, err = h.once(t, row(0, 1000, 1))
		require.NoError(t, err)
		require.Len(t, store.mu.series, 1000)
		require.Len(t, h.connections(), 1)
	})
}

// Frames are rejected immediately while a slow peer has too many pending.
func TestQueueFull(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		store := newFakeStore(false)
		store.append = func(context.Context, *frame.Frame) error { <-release; return nil }
		h := started(t, Options{MaxFrames: 200}, ReceiverOptions{InFlightBytes: 640_000}, store, nil)
		var group sync.WaitGroup
		refused := 0
		for i := range 300 {
			group.Add(1)
			err := h.sender.Send(row(i*10, 10, 1), func(_ []frame.Rejected, err error) {
				require.NoError(t, err)
				group.Done()
			})
			if err != nil {
				require.ErrorIs(t, err, ErrFull)
				refused++
				group.Done()
			}
			synctest.Wait()
		}
		require.Equal(t, 100, refused)
		require.LessOrEqual(t, testutil.ToFloat64(h.receiver.metrics.inFlight), float64(minFlown))
		close(release)
		group.Wait()
	})
}

// A frame that times out fails, and a late answer is ignored. The queue is limited in bytes too.
func TestTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		store := newFakeStore(false)
		store.append = func(context.Context, *frame.Frame) error { <-release; return nil }
		h := started(t, Options{MaxBytes: 10_000}, ReceiverOptions{}, store, nil)
		begin := time.Now()
		o := newOutcome()
		require.NoError(t, h.sender.Send(row(0, 1000, 1), o.done), "there is always room for one frame")
		require.ErrorIs(t, h.sender.Send(row(0, 1, 1), nil), ErrFull)
		require.ErrorIs(t, o.wait(), ErrTimeout)
		require.WithinRange(t, time.Now(), begin.Add(10*time.Second), begin.Add(11*time.Second))
		close(release)
		_, err := h.once(t, row(0, 1000, 1))
		require.NoError(t, err)
		require.Len(t, h.connections(), 1)
	})
}

// If a peer is unreachable, pending frames fail and new ones are rejected; the sender retries until the peer is back.
func TestDown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(false)
		block := make(chan struct{})
		store.append = func(context.Context, *frame.Frame) error { <-block; return nil }
		h := started(t, Options{}, ReceiverOptions{}, store, nil)
		o := newOutcome()
		require.NoError(t, h.sender.Send(row(0, 5, 1), o.done))
		time.Sleep(2 * time.Second)
		h.set(nil)
		close(block)
		require.ErrorIs(t, o.wait(), ErrDown)
		require.ErrorIs(t, h.sender.Send(row(0, 5, 1), nil), ErrDown)
		time.Sleep(time.Minute)
		h.set(h.receiver)
		time.Sleep(2 * maxBackoff)
		_, err := h.once(t, row(0, 5, 1))
		require.NoError(t, err)
		h.stop()
		require.ErrorIs(t, h.sender.Send(row(0, 5, 1), nil), ErrClosed)
	})
}

// Frames sent before the first stream is open are sent over it.
func TestFirstStream(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := start(t, Options{}, ReceiverOptions{}, newFakeStore(false), nil)
		h.stop()
		senders, err := NewSenders(Options{Labels: labelsOf})
		require.NoError(t, err)
		h.sender = senders.New(peerNode, "peer", h.open)
		o := newOutcome()
		require.NoError(t, h.sender.Send(row(0, 5, 1), o.done))
		defer h.run()()
		require.NoError(t, o.wait())
	})
}

// A node that has just started learns of others after its senders have started: earlier frames wait for them. Frames for an
// unknown node fail after a while.
func TestBirth(t *testing.T) {
	for _, after := range []time.Duration{0, 300 * time.Millisecond, birth - 100*time.Millisecond, time.Hour} {
		bubble.Test(t, func(t *testing.T) {
			h := start(t, Options{}, ReceiverOptions{}, newFakeStore(false), nil)
			h.stop()
			senders, err := NewSenders(Options{Labels: labelsOf})
			require.NoError(t, err)
			begun := time.Now()
			h.sender = senders.New(peerNode, "peer", func(ctx context.Context) (OutConn, error) {
				if time.Since(begun) < after {
					return nil, errors.New("nobody has heard of the node")
				}
				return h.open(ctx)
			})
			defer h.run()()
			time.Sleep(min(after, birth) - min(after, 100*time.Millisecond))
			_, err = h.once(t, row(0, 5, 1))
			if after <= birth {
				require.NoError(t, err)
				require.Less(t, time.Since(begun), after+2*birthPause)
				return
			}
			require.ErrorIs(t, err, ErrDown)
			require.ErrorIs(t, h.sender.Send(row(0, 5, 1), nil), ErrDown, "frames no longer wait for the unknown node")
		})
	}
}

// A peer that leaves a frame unanswered for a while is slow until it answers. It still gets the frames that it is sent.
func TestSlowPeer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(false)
		block := make(chan struct{})
		store.append = func(context.Context, *frame.Frame) error { <-block; return nil }
		h := started(t, Options{}, ReceiverOptions{}, store, nil)
		first, second := newOutcome(), newOutcome()
		require.NoError(t, h.sender.Send(row(0, 5, 1), first.done))
		time.Sleep(slowAfter)
		require.False(t, h.sender.Slow(0))
		time.Sleep(time.Millisecond)
		require.True(t, h.sender.Slow(0))
		require.False(t, h.sender.Slow(time.Millisecond))
		require.ErrorIs(t, h.sender.Skip(), ErrSlow)
		require.NoError(t, h.sender.Send(row(0, 5, 2), second.done))
		close(block)
		require.NoError(t, first.wait())
		require.NoError(t, second.wait())
		require.False(t, h.sender.Slow(0))
		_, err := h.once(t, row(0, 5, 3))
		require.NoError(t, err)
	})
}

// A peer that accepts a stream but does not respond counts as unreachable.
func TestNoWelcome(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := started(t, Options{}, ReceiverOptions{}, newFakeStore(false), nil)
		time.Sleep(2 * lived)
		h.silent.Store(true)
		h.connections()[0].sever()
		synctest.Wait()
		begin := time.Now()
		_, err := h.once(t, row(0, 5, 1)) // The frame waits for the first attempt to connect.
		require.ErrorIs(t, err, ErrDown)
		require.WithinRange(t, time.Now(), begin.Add(2*time.Second), begin.Add(3*time.Second))
		h.silent.Store(false)
		time.Sleep(10 * time.Second)
		_, err = h.once(t, row(0, 5, 1))
		require.NoError(t, err)
		h.silent.Store(true)
		h.connections()[len(h.connections())-1].sever()
		h.stop() // A stream is being opened at this moment.
	})
}

// Metrics have valid names, and those of a peer are removed with its sender.
func TestMetrics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reg := prometheus.NewPedanticRegistry()
		h := started(t, Options{Registerer: reg}, ReceiverOptions{Registerer: reg}, newFakeStore(false), nil)
		_, err := h.once(t, row(0, 5, 1))
		require.NoError(t, err)
		require.EqualValues(t, 1, testutil.ToFloat64(h.sender.metrics.frames[resultTaken]))
		require.EqualValues(t, 1, testutil.ToFloat64(h.sender.metrics.up))
		require.Zero(t, testutil.ToFloat64(h.sender.metrics.pending))
		require.EqualValues(t, 5, testutil.ToFloat64(h.receiver.metrics.samples))
		problems, err := testutil.GatherAndLint(reg)
		require.NoError(t, err)
		require.Empty(t, problems)
		h.stop()
		families, err := reg.Gather()
		require.NoError(t, err)
		for _, f := range families {
			for _, m := range f.GetMetric() {
				for _, l := range m.GetLabel() {
					require.NotEqual(t, "peer", l.GetName(), f.GetName())
				}
			}
		}
	})
}

// A restarted process is a new sender, and defines its references again.
func TestRestartOfSender(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(true)
		h := started(t, Options{}, ReceiverOptions{}, store, nil)
		_, err := h.once(t, row(0, 5, 1))
		require.NoError(t, err)
		h.connections()[0].sever() // Like a killed process.
		h.stop()
		shifted := func(ref series.Ref) series.Labels { return labelsOf(ref + 100) }
		senders, err := NewSenders(Options{Labels: shifted})
		require.NoError(t, err)
		h.sender = senders.New(peerNode, "peer", h.open)
		stop := h.run()
		defer stop()
		synctest.Wait()
		_, err = h.once(t, row(0, 5, 2))
		require.NoError(t, err)
		require.Contains(t, store.mu.samples[string(labelsOf(series.MakeRef(101, 1)))], "float 2 0 3ff0000000000000")
	})
}

// When a sender ends, pending frames fail.
func TestEndOfSender(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := newFakeStore(false)
		block := make(chan struct{})
		store.append = func(ctx context.Context, _ *frame.Frame) error { <-block; return nil }
		h := started(t, Options{}, ReceiverOptions{}, store, nil)
		o := newOutcome()
		require.NoError(t, h.sender.Send(row(0, 5, 1), o.done))
		synctest.Wait()
		go h.stop()
		require.ErrorIs(t, o.wait(), ErrClosed)
		close(block)
		h.stop()
	})
}

// Other versions and corrupt messages are rejected.
func TestRefusals(t *testing.T) {
	hello := appendHello(nil)
	hello[1]++
	require.ErrorContains(t, readHello(hello), "version")
	for i := range hello {
		bad := slices.Clone(appendHello(nil))
		bad[i] ^= 0x40
		require.ErrorIs(t, readHello(bad), errMessage)
	}
	_, err := NewSenders(Options{})
	require.Error(t, err)
	for _, o := range []Options{{MaxRefs: -1}, {MaxFrames: -1}, {MaxBytes: -1}, {Timeout: -1}, {OpenTimeout: -1}} {
		o.Labels = labelsOf
		_, err = NewSenders(o)
		require.Error(t, err)
	}
	for _, o := range []ReceiverOptions{{MaxRefs: -1}, {MaxStreams: -1}, {InFlightBytes: -1}} {
		_, err = NewReceiver(gathered(newFakeStore(false)), o)
		require.Error(t, err)
	}
}
