package standby

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestCut has the link cut for an hour.
func TestCut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		pass := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(15 * time.Second) {
				w.write(time.Now())
			}
		}
		pass(10 * time.Minute)
		require.Less(t, lag(w.state.Cursor(), time.Now()), 90.0)
		w.set(func() {
			require.Positive(t, w.exemplars)
			require.Equal(t, 1, w.metadata, "once a session")
			w.cut = true
		})
		pass(time.Hour)
		behind := lag(w.state.Cursor(), time.Now())
		require.Greater(t, behind, 3600.0-90)
		require.Less(t, behind, (time.Hour+recent).Seconds()+90, "a late sample of the last minutes was being read when the link was cut")
		w.set(func() { w.cut = false })
		time.Sleep(5 * time.Minute)
		require.Zero(t, w.lacks())
		require.Less(t, lag(w.state.Cursor(), time.Now()), 90.0)
		require.Zero(t, w.state.Cursor().BacklogLength())
	})
}

// TestRestart has the region forget its changes. The standby reads only what differs.
func TestRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		for range 4 * 60 {
			w.write(time.Now())
			time.Sleep(time.Minute)
		}
		time.Sleep(6 * time.Minute) // Older samples that change are compared every five.
		require.Zero(t, w.lacks())
		before := w.received()
		w.set(func() { w.log = changes.New() })
		at := time.Now().Add(-3 * time.Hour).UnixMilli()
		w.put(series.FromStrings("__name__", "m", "i", "1"), at, 1e6) // It came just before the restart.
		time.Sleep(10 * time.Minute)
		require.Zero(t, w.lacks())
		require.Zero(t, w.state.Cursor().BacklogLength())
		require.Less(t, w.received()-before, before/5)
	})
}

// TestOldSamples has a standby begin that may fold samples after an hour. It gets what is older as it is stored.
func TestOldSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.stop()
		w.kept, w.state = time.Hour, NewState()
		put := func(name string, age time.Duration) {
			at := time.Now().Add(-age).UnixMilli()
			w.put(series.FromStrings("__name__", name), at, 1)
			w.set(func() { w.log.Add(series.Span{Mint: at, Maxt: at}) })
		}
		pass := func(d time.Duration) {
			for i := range int(d / time.Minute) {
				put(fmt.Sprint("m", i%30), 0)
				time.Sleep(time.Minute)
			}
		}
		pass(5 * time.Hour)
		same := func() {
			t.Helper()
			time.Sleep(15 * time.Minute)
			require.Zero(t, w.lacks())
			require.Zero(t, w.state.Cursor().BacklogLength())
		}
		w.start()
		same()
		all := w.stored
		require.Positive(t, all)
		w.put(series.FromStrings("__name__", "late"), time.Now().Add(-3*time.Hour).UnixMilli(), 1)
		w.set(func() {
			w.log.Add(series.Span{Mint: time.Now().Add(-3 * time.Hour).UnixMilli(), Maxt: time.Now().Add(-3 * time.Hour).UnixMilli()})
		})
		same()
		require.Less(t, w.stored-all, all/5)

		w.set(func() { w.cut = true })
		pass(2 * time.Hour)
		w.set(func() { w.cut = false })
		same()
	})
}

// TestFaults has all kinds of faults, one after the other and together.
func TestFaults(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, seed, func(w *world) {
					if seed >= 4 {
						sixNodes(w)
					}
				})
				rng := rand.New(rand.NewPCG(seed, 2))
				faults := []func(){
					func() { w.set(func() { w.cut = !w.cut }) },
					func() { w.set(func() { w.breaks = rng.IntN(2) * (1 + rng.IntN(3000)) }) },
					func() { w.set(func() { w.refuses = !w.refuses }) },
					func() { w.set(func() { w.mute = !w.mute }) },
					func() { // The region, which is a single node, restarts.
						w.set(func() { w.log = changes.New() })
					},
					func() { // The standby has another leader.
						w.stop()
						w.start()
					},
					func() {
						p := feed.Partitions{rng.Uint64(), rng.Uint64(), rng.Uint64(), rng.Uint64()}.Shards()
						w.set(func() { w.missing = p })
					},
				}
				for range 40 {
					for range rng.IntN(10) {
						w.write(time.Now())
						time.Sleep(time.Duration(rng.IntN(30_000)) * time.Millisecond)
					}
					faults[rng.IntN(len(faults))]()
				}
				w.set(func() { w.cut, w.breaks, w.refuses, w.mute, w.missing = false, 0, false, false, nil })
				time.Sleep(15 * time.Minute)
				require.Zero(t, w.lacks())
				require.Zero(t, w.state.Cursor().BacklogLength())
			})
		})
	}
}

// TestDeletions has users delete samples of the region, also while the standby is away, and write some of them again.
func TestDeletions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		for range 60 {
			w.write(time.Now())
			time.Sleep(time.Minute)
		}
		erase := func(metric string, mint, maxt time.Time) {
			ms := []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "__name__", metric)}
			w.set(func() {
				require.NoError(t, w.region.Delete(t.Context(), mint.UnixMilli(), maxt.UnixMilli(), ms...))
				span := series.Span{Mint: mint.UnixMilli(), Maxt: maxt.UnixMilli()}
				w.log.Add(span)
				require.Empty(t, string(w.erased.Apply(feed.Record(time.Now(), feed.Deletion{Span: span, Matchers: ms}))))
			})
		}
		time.Sleep(10 * time.Minute)
		same := func() {
			t.Helper()
			require.Zero(t, w.lacks())
			require.Equal(t, w.samples(&w.region), w.samples(&w.copy))
		}
		same()
		now := time.Now()
		erase("m.*", now.Add(-50*time.Minute), now.Add(-40*time.Minute))
		w.put(series.FromStrings("__name__", "m", "i", "1"), now.Add(-45*time.Minute).UnixMilli(), 7)
		time.Sleep(10 * time.Minute)
		same()
		w.set(func() { w.cut = true })
		erase("m.*", now.Add(-30*time.Minute), now)
		time.Sleep(time.Hour)
		w.set(func() { w.cut = false })
		time.Sleep(10 * time.Minute)
		same()
		require.Less(t, len(w.samples(&w.copy)), 60*10)
	})
}
