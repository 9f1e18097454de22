package standby

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// steering is what Options.Target returns. The world's lock guards it.
type steering struct {
	Target
	err error
}

func (s *steering) setup(w *world) {
	s.URLs = w.settings.URLs
	w.configure = func(_ int, opts *Options, _ *Settings) {
		opts.Target = func() (t Target, err error) {
			w.set(func() { t, err = s.Target, s.err })
			return t, err
		}
	}
}

// delayOnce is a setup in which the region takes a while to send what it has first read of some time.
func delayOnce(at time.Time, delay time.Duration) func(*world) {
	return func(w *world) {
		var delayed atomic.Bool
		w.afterRead = func(ctx context.Context, of feed.TimeRange) {
			if of.Mint <= at.UnixMilli() && at.UnixMilli() <= of.Maxt && !delayed.Swap(true) {
				backoff.Sleep(ctx, delay)
			}
		}
	}
}

func TestComparisonsDelayNoRound(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const perPartition = 350 * time.Millisecond // so a minute for a slot
		var slow atomic.Bool
		var busy atomic.Int64
		old := time.Now().Add(-time.Hour)
		w := newWorld(t, 1, func(w *world) {
			w.settings.Every = 5 * time.Second
			w.scrape(old)
			var occupied feed.Partitions
			for ls := range w.region.known {
				occupied = occupied.With(feed.OnePartition(series.Labels(ls).Fingerprint().Shard(feed.PartitionBits)))
			}
			w.afterRead = func(ctx context.Context, of feed.TimeRange) {
				if slow.Load() && of.Mint <= old.UnixMilli() {
					cost := time.Duration(of.Partitions.And(occupied).Len()) * perPartition
					busy.Add(int64(cost))
					backoff.Sleep(ctx, cost)
				}
			}
		})
		time.Sleep(time.Second)
		slow.Store(true)
		w.log.Add(series.Aligned(old.UnixMilli(), slot.Milliseconds()))

		began := time.Now()
		for !w.followers[0].CaughtUp(began) {
			now := time.Now().UnixMilli()
			w.log.Add(series.Span{Mint: now, Maxt: now})
			time.Sleep(time.Second)
			require.LessOrEqual(t, lag(w.state.Cursor(), time.Now()), w.settings.Every.Seconds())
			require.Less(t, time.Since(began), time.Hour)
		}
		require.InDelta(t, 1.0/compareShare, float64(busy.Load())/float64(time.Since(began)), 0.03, "the load on the primary")
	})
}

func TestChangeDuringATaskIsNotLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := time.Now().Add(-time.Hour)
		w := newWorld(t, 1, delayOnce(old, 90*time.Second), func(w *world) { w.scrape(old) })
		time.Sleep(time.Second)
		w.scrape(old.Add(time.Second))
		time.Sleep(10 * time.Minute)
		require.Zero(t, w.lacks())
	})
}

func TestDeletionWaitsForTasks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := time.Now().Add(-time.Hour)
		w := newWorld(t, 1, sixNodes, delayOnce(old, 90*time.Second), func(w *world) { w.scrape(old) })
		time.Sleep(time.Second)
		d := feed.Deletion{
			Mint: old.UnixMilli(), Maxt: old.UnixMilli(),
			Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", "m")},
		}
		w.set(func() { require.NoError(t, w.region.Delete(t.Context(), d.Mint, d.Maxt, d.Matchers...)) })
		require.Empty(t, w.erased.Apply(feed.Record(time.Now(), d)))
		time.Sleep(10 * time.Minute)
		require.Empty(t, w.samples(&w.copy))

		// The record of a deletion may arrive after the samples that were written since, and without a change.
		w.scrape(old)
		time.Sleep(10 * time.Minute)
		require.Empty(t, w.erased.Apply(feed.Record(time.Now(), d)))
		time.Sleep(10 * time.Minute)
		require.Zero(t, w.lacks())
	})
}

func TestPauseEndsAllTasks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var s steering
		old := time.Now().Add(-time.Hour)
		w := newWorld(t, 1, sixNodes, s.setup, delayOnce(old, 30*time.Second), func(w *world) { w.scrape(old) })
		time.Sleep(10 * time.Second)
		w.set(func() { s.err, w.groups = ErrPaused, ruleGroups(0, 1) })
		before := w.samples(&w.copy)
		w.scrapeFor(3)
		require.Equal(t, before, w.samples(&w.copy))
		w.requireMirrored(ruleGroups(0, 0))
		require.NoError(t, w.followers[0].Err())

		failure := errors.New("no site is the primary")
		w.set(func() { s.err = failure })
		time.Sleep(2 * leadEvery)
		require.ErrorIs(t, w.followers[0].Err(), failure)

		w.set(func() { s.err = nil })
		time.Sleep(2 * retryAfter)
		require.Zero(t, w.lacks())
		require.NoError(t, w.followers[0].Err())
	})
}

func TestCatchingUpForATakeover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var s steering
		var unmarked atomic.Int64
		w := newWorld(t, 1, sixNodes, s.setup, func(w *world) {
			w.settings.Client = &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
				if r.Header.Get(source.TakeoverHeader) == "" {
					unmarked.Add(1)
				}
				return w.RoundTrip(r)
			})}
		})
		time.Sleep(10 * time.Second)
		w.set(func() { s.Hurry, s.Takeover = true, true })
		unmarked.Store(0)

		// Each call changes a slot that has just been compared, and a time in the future.
		old := time.Now().Add(-time.Hour)
		catchesUp := func() bool {
			old = old.Add(time.Millisecond)
			w.scrape(old)
			w.scrape(time.Now().Add(time.Minute))
			since := time.Now()
			time.Sleep(3 * hurryInterval)
			return w.followers[0].CaughtUp(since)
		}
		for range 3 {
			require.True(t, catchesUp())
			require.Zero(t, w.lacks())
		}
		require.Zero(t, unmarked.Load())

		w.set(func() { w.missing = parts(7).Shards() })
		require.False(t, catchesUp(), "a partition can't be read")
		w.set(func() { w.missing, w.groupsErr = nil, errors.New("no leader") })
		require.False(t, catchesUp(), "the catalog can't be read")
		require.ErrorContains(t, w.followers[0].Err(), "no leader")
	})
}

func TestCursorIsReplacedDuringARound(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, delayOnce(time.Now(), 5*time.Second))
		time.Sleep(time.Second)
		replaced := Cursor{Number: 1, Replaced: 42}
		f := w.followers[0]
		require.NoError(t, w.state.Commit(t.Context(), f.opts.Propose, replaced))

		since := time.Now()
		time.Sleep(5 * time.Second)
		require.True(t, f.CaughtUp(since))
		require.Equal(t, replaced.Replaced, w.state.Cursor().Replaced)
		require.Zero(t, testutil.ToFloat64(f.metrics.rounds.WithLabelValues("error")))
	})
}

func TestPeer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		time.Sleep(time.Second)
		w.scrape(time.Now())
		w.set(func() { w.groups = ruleGroups(0, 3) })
		peer := NewPeer(w.followers[0].opts, w.settings, false)
		require.NoError(t, peer.Probe(t.Context()))

		groups, err := peer.Catalog(t.Context())
		require.NoError(t, err)
		require.Len(t, groups.RuleGroups, 3)

		w.set(func() { w.missing = parts(7).Shards() })
		of := feed.TimeRange{Span: series.Aligned(time.Now().UnixMilli(), slot.Milliseconds()), Partitions: feed.AllPartitions()}
		want, readable, err := peer.Digests(t.Context(), of)
		require.NoError(t, err)
		require.NotZero(t, want.Some())
		require.Equal(t, of.Partitions.Without(parts(7)), readable)

		got := &feed.Digests{}
		done, err := peer.ReadStored(t.Context(), of, func(batch []chunk.Series) error { return got.Add(&listedSet{list: batch}, of.Span) })
		require.NoError(t, err)
		require.Equal(t, readable, done)
		require.Equal(t, want, got)

		w.set(func() { w.cut = true })
		require.ErrorContains(t, peer.Probe(t.Context()), "no route to host")
	})
}
