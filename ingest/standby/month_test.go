package standby

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// oldMonth is a month of the region whose chunks cross midnights. Its series lie in two partitions, and have 64 kB each.
type oldMonth struct {
	series []chunk.Series

	// The world's lock guards the remaining fields.
	imports      map[series.Fingerprint]int
	largestPage  int // in series
	longestRange time.Duration
}

// oldMonthRetention ends within the month, before its samples.
const oldMonthRetention = 50 * storedSlot

func newOldMonth(count int) *oldMonth {
	const chunks, samples, interval = 16, 500, 2 * time.Minute
	rng := rand.New(rand.NewPCG(1, 2))
	at := time.Now().Add(-oldMonthRetention + storedSlot)
	var all []chunk.Chunk
	for range chunks {
		times, values := make([]int64, samples), make([]float64, samples)
		for i := range times {
			at = at.Add(interval)
			times[i], values[i] = at.UnixMilli(), rng.NormFloat64()
		}
		c, _ := chunk.EncodeFloats(nil, times, values)
		all = append(all, c)
	}

	m := &oldMonth{imports: map[series.Fingerprint]int{}}
	for i := 0; len(m.series) < count; i++ {
		ls := series.FromStrings("__name__", "m", "i", fmt.Sprint(i))
		if fp := ls.Fingerprint(); fp.Shard(feed.PartitionBits) < 2 {
			m.series = append(m.series, chunk.Series{Fingerprint: fp, Labels: ls, Chunks: all})
		}
	}
	slices.SortFunc(m.series, chunk.CompareSeries)
	return m
}

func (m *oldMonth) read(_ context.Context, shards *series.ShardSet, _, _ int64) (chunk.SeriesSet, *series.ShardSet, error) {
	return chunk.SetOf(slices.DeleteFunc(slices.Clone(m.series), func(s chunk.Series) bool { return !shards.Has(s.Fingerprint) })), nil, nil
}

func (m *oldMonth) setup(w *world) {
	few := func() int { return 1 }
	w.serves.Store = feed.Store{Read: m.read, Active: few}

	// A page is one block, and takes longer than a round.
	w.settings.Rate, w.settings.Every = 8<<10, 5*time.Second

	w.configure = func(_ int, opts *Options, _ *Settings) {
		opts.Store.Active = few
		opts.Retention = func() feed.Retention { return feed.Retention{Samples: w.kept, Longest: oldMonthRetention} }
		opts.Import = func(_ context.Context, of feed.TimeRange, blocks [][]byte) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			m.longestRange = max(m.longestRange, time.Duration(of.Maxt-of.Mint)*time.Millisecond)
			return inBatches(wire.StoredIn(blocks), of, func(batch []chunk.Series) error {
				m.largestPage = max(m.largestPage, len(batch))
				for _, s := range batch {
					m.imports[s.Fingerprint]++
				}
				return nil
			})
		}
	}
}

// await waits until a condition holds under the world's lock.
func (w *world) await(condition func() bool) {
	w.t.Helper()
	require.Eventually(w.t, func() (holds bool) {
		w.set(func() { holds = condition() })
		return holds
	}, 30*time.Minute, time.Second)
}

func (w *world) caughtUp() bool {
	cursor := w.state.Cursor()
	return cursor.At != 0 && len(cursor.Backlog) == 0
}

func TestOldMonthIsCopiedOnceInPages(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			m := newOldMonth(120)
			w := newWorld(t, 1, m.setup, func(w *world) { w.size = nodes })

			w.await(func() bool { return len(m.imports) > 0 })
			w.set(func() { w.cut = true })
			w.await(func() bool { return w.followers[0].Err() != nil })
			w.set(func() { w.cut = false })
			w.await(w.caughtUp)

			for _, s := range m.series {
				require.Equal(t, 1, m.imports[s.Fingerprint], s.Labels)
			}
			require.Less(t, m.largestPage, len(m.series)/4, "a page has less than half a partition")
		})
	}
}

func TestChangeBetweenPagesIsCopied(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newOldMonth(200)
		w := newWorld(t, 1, m.setup)

		first := m.series[0]
		w.await(func() bool { return m.imports[first.Fingerprint] == 1 })
		w.set(func() { w.log.Add(series.Span{Mint: first.Chunks[0].MinT, Maxt: first.Chunks[0].MinT}) })
		w.await(w.caughtUp)

		require.Equal(t, 2, m.imports[first.Fingerprint])
	})
}

func TestPagesSkipNothingThatWasUnreadable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newOldMonth(120)
		var unreadable *series.ShardSet
		w := newWorld(t, 1, m.setup, func(w *world) {
			w.configure = func(_ int, opts *Options, _ *Settings) { opts.Leads = func() bool { return false } } // Only the test reads.
			w.serves.Read = func(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
				if unreadable == nil {
					return m.read(ctx, shards, mint, maxt)
				}
				set, _, err := m.read(ctx, shards.Without(unreadable.Overlapping(shards.Bits)), mint, maxt)
				return set, unreadable.Overlapping(shards.Bits), err
			}
		})

		peer := NewPeer(Options{Region: "shanghai", State: w.state}, w.settings, false)
		page := Page{Span: series.MonthOf(m.series[0].Chunks[0].MinT), Partitions: feed.AllPartitions(), Paged: true}
		for request := 0; !page.Partitions.Empty(); request++ {
			require.Less(t, request, 20)
			switch request {
			case 1: // The next series.
				unreadable = page.Partitions.Shards().Between(int(page.From), int(page.From)+1)
			case 2: // All of the first partition, so that the page ends in the second one.
				unreadable = feed.OnePartition(0).Shards()
			default:
				unreadable = nil
			}

			var err error
			page, err = peer.ReadPage(t.Context(), page, func(batch []chunk.Series) error {
				for _, s := range batch {
					m.imports[s.Fingerprint]++
				}
				return nil
			})
			require.NoError(t, err)
		}
		require.Len(t, m.imports, len(m.series))
	})
}

func TestDistantChangesOfAMonthAreReadApart(t *testing.T) {
	month := series.MonthOf(0)
	firstDay, lastDay := series.Aligned(month.Mint, storedSlot.Milliseconds()), series.Aligned(month.Maxt, storedSlot.Milliseconds())
	c := Cursor{
		Stored:  2 * month.Maxt,
		At:      3 * month.Maxt,
		Backlog: feed.Backlog{{Span: firstDay, Changed: feed.AllPartitions()}, {Span: lastDay, Changed: feed.AllPartitions()}},
	}

	next, _ := c.Older()
	require.Equal(t, lastDay, next.Span)
}
