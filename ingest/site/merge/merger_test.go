package merge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMerge(t *testing.T) {
	outage := func(winner, _ *site) { winner.profile.Outages = []series.Span{{Mint: at(0), Maxt: at(13)}} }
	promotion := func(winner, _ *site) { winner.profile.Outages = []series.Span{{Mint: 0, Maxt: at(1)}} }
	for name, c := range map[string]struct {
		series              series.Labels
		winner, loser, want string
		prepare             func(winner, loser *site)
	}{
		"ordinary series": {series: ordinary, winner: "0=1 4=1", loser: "1=2 4=3", want: "0=1 1=2 4=3"},
		"push after the last poll": {
			series: pushed, winner: "-1=10 4=10 8=10 12=10 13=30", loser: "-1=10 1=20", want: "-1=10 1=20 8=20 12=20 13=30",
		},
		"gauge that has fallen, repeated for hours": {
			series: pushed, winner: "-1=10 8=10 100=10 200=10", loser: "-1=10 1=5", want: "-1=10 1=5 8=5 100=5 200=5",
		},
		"drill": {series: pushed, winner: "-1=10 3=20 7=30", loser: "-1=10 4=10 8=10 64=10", want: "-1=10 3=20 7=30"},
		"loser that boots as a primary": {
			series: pushed, winner: "-1=10 65=30 184=30", loser: "-1=10 1=20 180=20 184=20", want: "-1=10 1=20 65=30 184=30",
		},
		"real reset":       {series: pushed, winner: "-1=10 9=0", loser: "-1=10 1=20", want: "-1=10 1=20 9=0"},
		"push on the grid": {series: pushed, winner: "-1=10 8=10", loser: "-1=10 1=20 4=30", want: "-1=10 1=20 4=30 8=30"},
		"group that expires in a drill": {
			series: pushed, winner: "-1=10 3=20 7=30", loser: "-1=10 4=10 5=stale", want: "-1=10 3=20 7=30",
		},
		"group that was deleted at the winner": {
			series: pushed, winner: "-1=10 5=stale", loser: "-1=10 4=10 8=10 180=10", want: "-1=10 4=10 5=stale",
		},
		"group of the loser": {series: pushed, loser: "1=10 8=10 9=stale", want: "1=10 8=10 9=stale"},
		"rule in a drill":    {series: recorded, winner: "0=1 4=1 12=1", loser: "0=1 4=NaN 8=7 9=stale", want: "0=1 4=1 12=1"},
		"alert in a drill":   {series: alerts, loser: "4=1 8=1"},
		"rule in an outage": {
			series: recorded, prepare: outage, winner: "0=1 12=1 20=1", loser: "0=1 4=2 8=2 12=2 16=2", want: "0=1 4=2 8=2 12=1 20=1",
		},
		"rule with other timestamps": {series: recorded, prepare: outage, winner: "8=1 12=1", loser: "2=2 6=2 10=2", want: "2=2 8=1 12=1"},
		"rule that both evaluate before the fork": {
			series: recorded, prepare: promotion, winner: "-10=2 -4=1 0=1 4=1", loser: "-10=2 -6=2 -2=2", want: "-10=2 -4=1 0=1 4=1",
		},
		"results that were not copied before the fork": {
			series: recorded, prepare: promotion, winner: "-14=2 4=1", loser: "-14=2 -10=2 -6=2 -2=2", want: "-14=2 -10=2 -6=2 -2=2 4=1",
		},
		"rule of the loser": {
			series: recorded, prepare: func(winner, _ *site) { winner.profile.RuleGroups = nil }, loser: "4=2 8=2", want: "4=2 8=2",
		},
		"alert of a sender":         {series: alerts, loser: "1=1 5=1", want: "1=1 5=1"},
		"pair with one replica":     {series: paired, winner: "0=1 12=4 16=5", loser: "0=1 4=2 8=3", want: "0=1 4=2 8=3 12=4 16=5"},
		"pair with two replicas":    {series: paired, winner: "0=1 4=1 20=1 24=1", loser: "2=2 6=2 10=2 14=2 18=2 22=2", want: "0=1 4=1 10=2 14=2 20=1 24=1"},
		"pair at the end of a slot": {series: paired, winner: "52=1 56=1 60=1 64=1", loser: "55=2 59=2 63=2", want: "52=1 56=1 60=1 64=1"},
	} {
		for order, passes := range orders {
			t.Run(name+"/"+order, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					winner, loser := newSite(t, true, c.series, parse(t, c.winner)), newSite(t, false, c.series, parse(t, c.loser))
					if c.prepare != nil {
						c.prepare(winner, loser)
					}
					passes(winner, loser)
					require.Equal(t, c.want, winner.history().String(), "winner")
					require.Equal(t, c.want, loser.history().String(), "loser")
				})
			})
		}
	}
}

// randomPushes simulates two gateways that come and go, and a pusher that moves between them. It returns the history of each
// site, and the real pushes. valueOf returns the value of the nth push.
func randomPushes(rng *rand.Rand, valueOf func(n int) series.Sample) (sites [2]history, pushes history) {
	first := valueOf(0)
	first.T = at(-1)
	sites, pushes = [2]history{{first}, {first}}, history{first}

	var down [2]bool
	target, pushEvery := rng.IntN(2), 1+rng.IntN(50)
	for now := at(0); now < at(240); now += minute {
		if rng.IntN(30) == 0 {
			target = rng.IntN(2)
			down = [2]bool{rng.IntN(3) == 0, rng.IntN(3) == 0}
		}
		onGrid := (now-forkTime)%interval == 0
		for i, h := range sites {
			s := h[len(h)-1]
			switch {
			case down[i]:
			case onGrid && now-s.T >= interval:
				s.T = now
				sites[i] = append(h, s)
			case !onGrid && i == target && rng.IntN(pushEvery) == 0:
				s = valueOf(len(pushes))
				s.T = now
				sites[i], pushes = append(h, s), append(pushes, s)
			}
		}
	}
	return sites, pushes
}

func TestRandomPushes(t *testing.T) {
	counter := func(n int) series.Sample { return series.Sample{V: float64(n)} }
	gauge := func(n int) series.Sample { return series.Sample{V: float64((n + 2) % 3)} }
	native := func(n int) series.Sample {
		return series.Sample{H: &histogram.Histogram{Count: uint64(n), ZeroCount: uint64(n)}}
	}
	kinds := []func(int) series.Sample{counter, gauge, native}

	all := maps.Clone(orders)
	all["import"] = func(winner, loser *site) {
		winner.importFrom(loser)
		loser.pass(winner)
		winner.pass(loser)
		loser.pass(winner)
	}
	all["import alone"] = func(winner, loser *site) {
		winner.importFrom(loser)
		loser.stored = winner.stored
	}
	for order, passes := range all {
		t.Run(order, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				for seed := range 300 {
					sites, pushes := randomPushes(rand.New(rand.NewPCG(uint64(seed), 0)), kinds[seed%len(kinds)])
					winner, loser := newSite(t, true, pushed, sites[0]), newSite(t, false, pushed, sites[1])
					passes(winner, loser)

					merged := winner.history()
					story := fmt.Sprintf("seed %d\nwinner %s\nloser  %s\nmerged %s", seed, sites[0], sites[1], merged)
					for _, push := range pushes {
						require.True(t, merged.contains(&push), "lost %s: %s", history{push}, story)
					}
					for original, s := range zip(union(sites[0], sites[1]), merged) {
						require.NotNil(t, original, "a new timestamp: %s", story)
						earlier := pushes.before(original.T + 1)
						require.True(t, s == nil || sameValue(s, &earlier[len(earlier)-1]), "outdated at %s: %s", history{*original}, story)
					}
					for _, s := range sites[0] {
						require.NotEmpty(t, merged.within(series.Span{Mint: s.T - interval, Maxt: s.T}), "a hole: %s", story)
					}
					require.Equal(t, merged.String(), loser.history().String(), story)

					revision := winner.Profile().Revision
					winner.pass(loser)
					require.Equal(t, revision, winner.Profile().Revision, "another pass corrects nothing: %s", story)
				}
			})
		})
	}
}

// randomScrapes returns regular samples with a few long gaps.
func randomScrapes(rng *rand.Rand, phase int64, v float64) (h history) {
	for now := at(phase); now < at(240); now += interval {
		h = append(h, series.Sample{T: now, V: v})
		if rng.IntN(15) == 0 {
			now += interval * rng.Int64N(10)
		}
	}
	return h
}

func TestRandomScrapes(t *testing.T) {
	for order, passes := range orders {
		t.Run(order, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				for seed := range 300 {
					rng := rand.New(rand.NewPCG(uint64(seed), 0))
					ls := []series.Labels{ordinary, paired, recorded}[seed%3]
					won, lost := randomScrapes(rng, 0, 1), randomScrapes(rng, rng.Int64N(4), 2)
					winner, loser := newSite(t, true, ls, won), newSite(t, false, ls, lost)
					winner.profile.Outages = []series.Span{series.Always()}
					loser.profile.RuleGroups[0].Phase = lost[0].T
					passes(winner, loser)

					merged := winner.history()
					story := fmt.Sprintf("seed %d\nwinner %s\nloser  %s\nmerged %s", seed, won, lost, merged)
					require.Equal(t, merged.String(), loser.history().String(), story)
					if slices.Equal(ls, ordinary) {
						require.Equal(t, union(won, lost), merged, story)
						continue
					}
					for _, s := range won {
						// Each slot is merged by itself.
						near := series.Span{Mint: s.T - interval/2, Maxt: s.T + interval/2}.Intersect(slots()[(s.T-forkTime)/(60*minute)])
						require.Equal(t, history{s}, merged.within(near), story)
					}
					for _, s := range lost {
						inGap := len(won.within(series.Span{Mint: s.T - interval + 1, Maxt: s.T + interval - 1})) == 0
						require.True(t, !inGap || merged.contains(&s), "lost %s: %s", history{s}, story)
					}
				}
			})
		})
	}
}

func TestDaysOfRepeatsNeedOneCorrection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		repeats := parse(t, "-1=10")
		for now := at(8); now < forkTime+2*day; now += interval {
			repeats = append(repeats, series.Sample{T: now, V: 10})
		}
		winner, loser := newSite(t, true, pushed, repeats), newSite(t, false, pushed, parse(t, "-1=10 1=20"))
		require.NoError(t, winner.mergeSlot(loser, slots()[0]))

		require.Equal(t, 1, winner.corrections)
		require.Len(t, winner.history(), len(repeats)+1)
		for _, s := range winner.history().from(forkTime) {
			require.Equal(t, 20.0, s.V)
		}
	})
}

func TestInterruptedMerge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		winner, loser := newSite(t, true, pushed, parse(t, "-1=10 4=10 8=10 100=10")), newSite(t, false, pushed, parse(t, "-1=10 1=20"))
		winner.opts.Store.Read = func(_ context.Context, shards *series.ShardSet, _, _ int64) (chunk.SeriesSet, *series.ShardSet, error) {
			return nil, shards, nil
		}
		require.ErrorIs(t, winner.mergeSlot(loser, slots()[0]), errUnreadable)
		winner.opts.Store.Read = winner.read

		errFull := errors.New("the disk is full")
		winner.opts.Import = func(context.Context, []chunk.Series) error { return errFull }
		require.ErrorIs(t, winner.mergeSlot(loser, slots()[0]), errFull)
		paused, _ := winner.opts.State.Paused()
		require.False(t, paused)

		winner.opts.Import = winner.store
		winner.pass(loser)
		require.Equal(t, "-1=10 1=20 8=20 100=20", winner.history().String())
	})
}

func TestDeletedSamplesReturnOnlyByImport(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const all = "4=1 8=2 12=3 64=3"
		for _, ls := range []series.Labels{ordinary, pushed, recorded, paired} {
			winner, loser := newSite(t, true, ls, nil), newSite(t, false, ls, parse(t, all))
			everything := series.KeepMatchers([]*labels.Matcher{labels.MustNewMatcher(labels.MatchNotEqual, "__name__", "")})
			winner.profile.Outages = []series.Span{{Mint: at(0), Maxt: at(5)}}
			winner.deletions = []catalog.Deletion{
				{At: at(-1), Mint: at(0), Maxt: at(20), Matchers: everything}, // Both sites have applied it.
				{At: at(70), Mint: at(5), Maxt: at(70), Matchers: everything},
			}
			winner.pass(loser)
			require.Equal(t, "4=1", winner.history().String(), "%s", ls)
			winner.importFrom(loser)
			require.Equal(t, all, winner.history().String(), "%s", ls)
		}
	})
}

func TestAdoptGroups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, true, pushed, nil)
		added := grouping.Of(map[string]string{"job": "added"})
		theirs := []catalog.PushedGroup{{Key: string(group), List: listOf(1)}, {Key: string(added), List: listOf(2)}}
		require.NoError(t, s.AdoptGroups(t.Context(), theirs))
		require.Equal(t, listOf(1, pushed.Fingerprint()), s.opts.Lists.Get(group))
		require.Equal(t, listOf(2), s.opts.Lists.Get(added))

		revision := s.Profile().Revision
		require.NotZero(t, revision, "the gateways reload")
		theirs[1].List = grouping.List{Common: series.FromStrings("site", "other"), Stay: []series.Fingerprint{3}}.Append(nil)
		require.NoError(t, s.AdoptGroups(t.Context(), theirs))
		require.Equal(t, revision, s.Profile().Revision, "known series and those with other target labels are not adopted")
	})
}
