package admission

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

type appendFunc func(context.Context, *ingest.Batch) (ingest.Result, error)

func (f appendFunc) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	return f(ctx, b)
}

// batch returns a batch that counts for so many samples.
func batch(samples int, age time.Duration) *ingest.Batch {
	return &ingest.Batch{Times: slices.Repeat([]int64{time.Now().Add(-age).UnixMilli()}, samples-requestSamples)}
}

// server is a store with one core, which takes a millisecond for ten samples, followed by a wait for other nodes.
type server struct {
	Appender
	core    chan struct{}
	others  atomic.Int64 // duration of the wait
	senders sync.WaitGroup

	mu     sync.Mutex
	stored map[string]int // samples by kind of sender
	worst  map[string]time.Duration
}

func newServer(opts Options) *server {
	s := &server{core: make(chan struct{}, 1), stored: map[string]int{}, worst: map[string]time.Duration{}}
	s.Gate = New(opts)
	s.Next = appendFunc(func(_ context.Context, b *ingest.Batch) (ingest.Result, error) {
		began := time.Now()
		s.core <- struct{}{}
		time.Sleep(time.Duration(b.Samples()+requestSamples) * time.Millisecond / 10)
		<-s.core
		s.Gate.Observe(time.Since(began))
		time.Sleep(time.Duration(s.others.Load()))
		return ingest.Result{}, nil
	})
	return s
}

// capacity of a server, in samples per second.
const capacity = 10_000

// send starts senders that each have one request in flight until ctx ends, and obey Retry-After.
func (s *server) send(ctx context.Context, kind, user string, senders, samples int, age time.Duration) {
	ctx = scope.WithUser(ctx, &scope.User{Name: user})
	for range senders {
		s.senders.Go(func() {
			for began := time.Now(); ctx.Err() == nil; {
				if _, err := s.Append(ctx, batch(samples, age)); err != nil {
					time.Sleep(max(ingest.AsError(err).RetryAfter, time.Second))
					continue
				}
				s.mu.Lock()
				s.stored[kind] += samples
				s.worst[kind] = max(s.worst[kind], time.Since(began))
				s.mu.Unlock()
				began = time.Now()
			}
		})
	}
}

// measure returns the shares of the capacity that each kind of sender gets in the next ten seconds, and its slowest request.
func (s *server) measure() (shares map[string]float64, worst map[string]time.Duration) {
	s.mu.Lock()
	s.stored, s.worst = map[string]int{}, map[string]time.Duration{}
	s.mu.Unlock()
	time.Sleep(10 * time.Second)
	s.mu.Lock()
	defer s.mu.Unlock()
	shares = map[string]float64{}
	for kind, n := range s.stored {
		shares[kind] = float64(n) / (10 * capacity)
	}
	worst, s.worst = s.worst, map[string]time.Duration{}
	return shares, worst
}

func (s *server) window() int {
	s.Gate.mu.Lock()
	defer s.Gate.mu.Unlock()
	return s.Gate.mu.window.size
}

// overload runs a test with a server, and checks that nothing is left in the gate when its senders have gone.
func overload(t *testing.T, opts Options, test func(ctx context.Context, t *testing.T, s *server)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		s := newServer(opts)
		ctx, cancel := context.WithCancel(t.Context())
		defer func() {
			cancel()
			s.senders.Wait()
			require.Zero(t, s.Gate.mu.inFlight)
			require.Zero(t, s.Gate.mu.queue.len)
		}()
		test(ctx, t, s)
	})
}

func TestCurrentSamplesGoFirst(t *testing.T) {
	overload(t, Options{Window: 2000}, func(ctx context.Context, t *testing.T, s *server) {
		s.send(ctx, "backlog", "", 1000, 100, time.Hour)
		s.send(ctx, "current", "", 1, 100, 59*time.Second)
		shares, worst := s.measure()
		require.Greater(t, shares["backlog"]+shares["current"], 0.98)
		require.Less(t, worst["current"], 2*highDelay)
		require.Positive(t, testutil.ToFloat64(s.Gate.metrics.refused[backlog]))
		require.Zero(t, testutil.ToFloat64(s.Gate.metrics.refused[current]))

		s.send(ctx, "current", "", 1000, 100, 0)
		shares, _ = s.measure()
		require.InDelta(t, 0.2, shares["backlog"], 0.03)
		require.InDelta(t, 0.8, shares["current"], 0.03)
	})
}

func TestUsersTakeTurns(t *testing.T) {
	var s *server
	// There is memory for 150 waiting requests.
	overload(t, Options{Window: 2000, MemoryScarce: func() bool { return s.Gate.mu.queue.len > 150 }}, func(ctx context.Context, t *testing.T, made *server) {
		s = made
		s.send(ctx, "many", "a", 500, 100, time.Hour)
		time.Sleep(5 * time.Second)
		s.send(ctx, "few", "b", 20, 100, time.Hour)
		s.send(ctx, "large", "c", 5, 1000, time.Hour)
		shares, worst := s.measure()
		for kind, share := range map[string]float64{"many": shares["many"], "few": shares["few"], "large": shares["large"]} {
			require.InDelta(t, 1.0/3, share, 0.04, kind)
		}
		require.Less(t, worst["few"], time.Second, "the user with the most requests is refused")

		s.send(ctx, "current", "a", 20, 100, 0)
		s.measure()
		require.Zero(t, testutil.ToFloat64(s.Gate.metrics.refused[current]), "a backlog never displaces current samples")
	})
}

func TestRequestLargerThanTheWindow(t *testing.T) {
	overload(t, Options{Window: 1000}, func(ctx context.Context, t *testing.T, s *server) {
		s.send(ctx, "small", "", 50, 100, 0)
		s.send(ctx, "huge", "", 1, 5000, 0)
		shares, _ := s.measure()
		require.Greater(t, shares["small"], 0.3)
		require.Greater(t, shares["huge"], 0.3)
	})
}

func TestWindowFollowsTheDelay(t *testing.T) {
	const initial = 6000 // 600 ms of work
	overload(t, Options{Window: initial}, func(ctx context.Context, t *testing.T, s *server) {
		flood, stop := context.WithCancel(ctx)
		s.send(flood, "backlog", "", 1000, 100, time.Hour)
		s.measure()
		shares, _ := s.measure()
		require.Greater(t, shares["backlog"], 0.98)
		require.Less(t, s.window(), initial*2/3)
		require.Greater(t, s.Gate.Allowance(), highDelay)
		require.Equal(t, slowdown, s.Gate.Slowdown())

		s.others.Store(int64(time.Second)) // Another node is sick.
		s.measure()
		shares, _ = s.measure()
		require.Greater(t, shares["backlog"], 0.9)
		require.Greater(t, s.window(), initial)

		s.others.Store(int64(3 * time.Second)) // All disks or links are congested.
		s.measure()
		s.measure()
		require.Less(t, s.window(), initial)

		s.others.Store(0)
		stop()
		s.send(ctx, "current", "", 1, 100, 0)
		s.measure()
		require.InDelta(t, initial, s.window(), 1, "an unused window does not grow")
		require.Equal(t, 1, s.Gate.Slowdown())
		require.Less(t, s.Gate.Allowance(), lowDelay)
	})
}

// The window shrinks before the first write of a burst has ended, but then waits for the effect.
func TestWindowShrinksOncePerRoundTrip(t *testing.T) {
	w, now := window{initial: 1000, size: 1000}, time.Now()
	for _, step := range []struct{ writes, want int }{{0, 700}, {0, 700}, {1, 490}, {1, 343}, {1, 250}} {
		now = now.Add(adjustInterval)
		w.adjust(now, time.Second, 1000, interval{waited: true, writes: step.writes})
		require.Equal(t, step.want, w.size)
	}
	w.adjust(now.Add(calmFor), 0, 250, interval{waited: true, writes: 1})
	require.Equal(t, 250+1000/growthSteps, w.size, "a lull does not double it")
	w.adjust(now.Add(2*calmFor), 0, 250, interval{waited: true, writes: 1})
	require.Equal(t, 2*(250+1000/growthSteps), w.size)
}

// Work that bypasses the gate slows clients down, but does not lock them out.
func TestExemptWorkDoesNotStarveClients(t *testing.T) {
	type exempt struct{}
	overload(t, Options{Window: 4000}, func(ctx context.Context, t *testing.T, s *server) {
		s.Exempt = func(ctx context.Context) bool { return ctx.Value(exempt{}) != nil }
		own, stop := context.WithCancel(context.WithValue(ctx, exempt{}, true))
		s.send(own, "own", "", 40, 100, time.Hour)
		s.send(ctx, "client", "", 100, 100, 0)
		s.measure()
		shares, worst := s.measure()
		require.Greater(t, shares["client"], 0.15)
		require.Less(t, worst["own"], time.Second)
		stop()
		shares, _ = s.measure()
		require.Greater(t, shares["client"], 0.9)
	})
}

// blocked returns an Appender whose window is taken by a write that lasts until the end of the test.
func blocked(t *testing.T, opts Options) Appender {
	t.Helper()
	opts.Window = 100
	a := Appender{Gate: New(opts)}
	a.Next = appendFunc(func(context.Context, *ingest.Batch) (ingest.Result, error) {
		<-t.Context().Done()
		return ingest.Result{}, nil
	})

	var write sync.WaitGroup
	write.Go(func() { _, _ = a.Append(t.Context(), batch(opts.Window, 0)) })
	t.Cleanup(write.Wait)
	synctest.Wait()
	return a
}

// withTimeout returns a context of the test that has a timeout, unless that is 0.
func withTimeout(t *testing.T, timeout time.Duration) context.Context {
	t.Helper()
	if timeout == 0 {
		return t.Context()
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

func TestRefusalPrecedesTheSendersTimeout(t *testing.T) {
	for name, c := range map[string]struct{ timeout, wantWait time.Duration }{
		"unknown timeout":       {wantWait: 3 * time.Second},
		"long timeout":          {timeout: 30 * time.Second, wantWait: 3 * time.Second},
		"the Collector's":       {timeout: 5 * time.Second, wantWait: 3 * time.Second},
		"timeout of one second": {timeout: time.Second, wantWait: 600 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a, heard := blocked(t, Options{}), 0
				a.Hear = func(context.Context, *ingest.Batch) { heard++ }

				began := time.Now()
				_, err := a.Append(withTimeout(t, c.timeout), batch(100, 0))
				require.Equal(t, c.wantWait, time.Since(began))

				e := ingest.AsError(err)
				require.Equal(t, ingest.Overloaded, e.Reason)
				require.Equal(t, 503, e.Reason.Status())
				require.Equal(t, retryAfter, e.RetryAfter)
				require.Equal(t, 2, heard)
				require.EqualValues(t, 1, testutil.ToFloat64(a.Gate.metrics.refused[current]))
				require.Zero(t, testutil.ToFloat64(a.Gate.metrics.abandoned[current]))
			})
		})
	}
}

func TestSenderThatGivesUpIsCounted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const patience = 500 * time.Millisecond
		reg := prometheus.NewRegistry()
		a := blocked(t, Options{Registerer: reg})

		// A sender over HTTP does not announce its timeout. It just disconnects.
		ctx, disconnect := context.WithCancel(t.Context())
		time.AfterFunc(patience, disconnect)
		_, err := a.Append(ctx, batch(100, 0))
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, ingest.Overloaded, ingest.AsError(err).Reason, "the user's rate limit is refunded only for this reason")

		families, err := reg.Gather()
		require.NoError(t, err)
		totals := map[string]float64{}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				totals[family.GetName()] += m.GetCounter().GetValue() + m.GetGauge().GetValue() + m.GetHistogram().GetSampleSum()
			}
		}
		require.EqualValues(t, 1, totals["barograph_admission_abandoned_total"])
		require.EqualValues(t, 1, totals["barograph_admission_overloaded"])
		require.Equal(t, patience.Seconds(), totals["barograph_admission_wait_seconds"])
		require.Zero(t, totals["barograph_admission_refused_total"])
	})
}

// Requests end at any moment: while they wait, as they are admitted, and while they are stored.
func TestCanceledRequestsLeakNothing(t *testing.T) {
	overload(t, Options{Window: 500}, func(ctx context.Context, t *testing.T, s *server) {
		rng := rand.New(rand.NewPCG(1, 2))
		var requests sync.WaitGroup
		for range 2000 {
			timeout, age := time.Duration(rng.IntN(100))*10*time.Millisecond, time.Duration(rng.IntN(2))*time.Hour
			requests.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, timeout)
				defer cancel()
				_, _ = s.Append(ctx, batch(100, age))
			})
		}
		synctest.Wait()
		_, err := s.Append(ctx, batch(100, 0))
		require.NoError(t, err, "it gets in without another arrival")
		requests.Wait()
	})
}

// All writes end together with the sync of a replica's slow disk. Their successors must not arrive in one burst.
func TestSlowReplicaCausesNoBursts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const syncTime = 600 * time.Millisecond
		s := newServer(Options{Window: 3000})
		store := s.Next
		s.Next = appendFunc(func(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
			defer func() { time.Sleep(time.Until(time.Now().Truncate(syncTime).Add(2 * syncTime))) }()
			return store.Append(ctx, b)
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s.send(ctx, "backlog", "", 200, 200, time.Hour)
		s.senders.Wait()
		require.Greater(t, s.stored["backlog"], 60*capacity*80/100)
	})
}
