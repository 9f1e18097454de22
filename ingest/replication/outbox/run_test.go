package outbox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Run retries until the peer has each frame once, with the current references of its series.
func TestRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := openTest(t, vfs.NewMem())
		defer o.Close()
		want, got := newInbox(), newInbox()
		first := frameAt(1000, 3, 1, 3)
		first.Histograms = []frame.Histogram{{Ref: 9, T: 3000, H: &histogram.Histogram{Sum: 5}}}
		first.Exemplars = []frame.Exemplar{{Ref: 1, T: 5000, V: 1, Labels: series.FromStrings("trace", "x")}}
		for _, f := range []*frame.Frame{first, frameAt(2000, 1, 9)} {
			want.add(f, labelsOf)
			require.NoError(t, o.Put(peer(1), f, labelsOf))
		}

		const moved = 100 // the difference between old and current references
		present := map[string]series.Ref{}
		for _, ref := range []series.Ref{1, 3, 9} {
			present[string(labelsOf(ref))] = ref + moved
		}
		refused := errors.New("the peer is unavailable")
		var (
			mu           sync.Mutex
			ready, room  bool
			send, answer = refused, refused
			attempts     int
		)
		to := Destination{
			Ready: func() bool { mu.Lock(); defer mu.Unlock(); return ready },
			Refs: func(_ context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
				mu.Lock()
				defer mu.Unlock()
				attempts++
				for _, ls := range sets {
					if !room {
						dst = append(dst, 0)
						continue
					}
					dst = append(dst, present[string(ls)])
				}
				return dst, nil
			},
			Send: func(f *frame.Frame, done func([]frame.Rejected, error)) error {
				mu.Lock()
				defer mu.Unlock()
				if send != nil {
					return send
				}
				if answer == nil {
					got.add(f, func(ref series.Ref) series.Labels { return labelsOf(ref - moved) })
				}
				go done(nil, answer)
				return nil
			},
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { o.Run(ctx, peer(1), to) })
		time.Sleep(interval / 2)
		for _, change := range []func(){func() {}, func() { ready = true }, func() { room = true }, func() { send = nil }} {
			mu.Lock()
			before := attempts
			change()
			mu.Unlock()
			time.Sleep(2 * interval)
			require.True(t, o.Keeps(peer(1)))
			mu.Lock()
			require.Empty(t, got.got)
			require.Equal(t, ready, attempts > before)
			mu.Unlock()
		}
		mu.Lock()
		answer = nil
		mu.Unlock()
		time.Sleep(2 * interval)
		require.False(t, o.Keeps(peer(1)))
		cancel()
		running.Wait()
		require.Equal(t, want, got)
	})
}

// A limited number of frames and samples is in flight. A segment stays until the peer has stored its last frame.
func TestRunKeepsFramesInFlight(t *testing.T) {
	for samples, inFlight := range map[int]int{1: maxFramesInFlight, maxSamplesInFlight / 4: 4, maxSamplesInFlight + 1: 1} {
		bubble.Test(t, func(t *testing.T) {
			o := openTest(t, vfs.NewMem())
			defer o.Close()
			frames := inFlight + 2
			for i := range int64(frames) {
				require.NoError(t, o.Put(peer(1), frameAt(i, slices.Repeat([]series.Ref{1}, samples)...), labelsOf))
			}
			sent := make(chan func([]frame.Rejected, error), frames)
			to := Destination{
				Ready: func() bool { return true },
				Refs: func(_ context.Context, dst []series.Ref, _ []series.Labels) ([]series.Ref, error) {
					return append(dst, 7), nil
				},
				Send: func(_ *frame.Frame, done func([]frame.Rejected, error)) error {
					sent <- done
					return nil
				},
			}
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer cancel()
			running.Go(func() { o.Run(ctx, peer(1), to) })
			for _, last := range []error{errors.New("the peer is unavailable"), nil} {
				synctest.Sleep(interval)
				require.Len(t, sent, inFlight)
				for range frames - 1 {
					(<-sent)(nil, nil)
				}
				synctest.Wait()
				require.True(t, o.Keeps(peer(1)))
				(<-sent)(nil, last)
				synctest.Wait()
				require.Equal(t, last != nil, o.Keeps(peer(1)))
			}
		})
	}
}
