package regions

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/series"
)

func TestQueriesReadTheCompleteSite(t *testing.T) {
	recent := series.Span{Mint: now().Add(-time.Minute).UnixMilli(), Maxt: now().UnixMilli()}
	older := series.Span{Mint: now().Add(-3 * time.Hour).UnixMilli(), Maxt: now().Add(-2 * time.Hour).UnixMilli()}

	for name, c := range map[string]struct {
		primary, secondary []series.Span
		secondaryDown      bool
		// want has the start of the time that the warning names, if there is one.
		want string
	}{
		"the primary lacks the time":       {primary: []series.Span{recent}},
		"the secondary lacks it":           {secondary: []series.Span{recent}},
		"the secondary lacks another time": {primary: []series.Span{recent}, secondary: []series.Span{older}},
		"both lack it":                     {primary: []series.Span{recent}, secondary: []series.Span{series.Always()}, want: "1999-12-31T23:59:00"},
		"the secondary has just died":      {primary: []series.Span{recent}, secondaryDown: true, want: "1999-12-31T23:59:00"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, querier.Options{}, func(w *world) {
				w.copyOf("c")
				w.activate("c", c.primary)
				w.activate("copy", c.secondary)
				time.Sleep(probeUp + silence)
				if c.secondaryDown {
					w.net.Cut("a", "copy")
				}

				q := w.ask(All, false)
				v, err := w.evaluate(q, "count(up) + count(load)")
				require.NoError(t, err)
				require.Equal(t, 60.0, v)
				if c.want == "" {
					require.Empty(t, q.Warnings())
				} else {
					require.Len(t, q.Warnings(), 1)
					require.ErrorContains(t, q.Warnings()[0], c.want)
				}
			})
		})
	}
}

// Both sites report the same gap after a lost uplink. Their warnings differ here, to show which has answered.
func TestRulesAvoidTheSiteThatWasAway(t *testing.T) {
	const primaryWarning, secondaryWarning = "1999-12-31T23:00:00", "1999-12-31T22:00:00"
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		w.activate("c", []series.Span{{Mint: now().Add(-time.Hour).UnixMilli(), Maxt: now().UnixMilli()}})
		w.activate("copy", []series.Span{{Mint: now().Add(-2 * time.Hour).UnixMilli(), Maxt: now().UnixMilli()}})
		time.Sleep(probeUp + silence)
		w.counts(false, 30, primaryWarning)

		w.net.Cut("a", "c")
		time.Sleep(probeUp + probeTime)
		w.net.Heal("a", "c")
		time.Sleep(probeUp + probeTime)
		w.counts(false, 30, secondaryWarning)
	})
}

// Until the sites reach each other again, neither knows of a gap.
func TestSiteThatReturnsBeforeItsLink(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		var linkWorks, secondaryAsked atomic.Bool
		for _, host := range []string{"c", "copy"} {
			e, err := querier.New(w.stores["c"], querier.Options{Unfilled: func() []series.Span {
				if host == "copy" {
					secondaryAsked.Store(true)
				}
				return nil
			}})
			require.NoError(t, err)
			w.t.Cleanup(func() { require.NoError(t, e.Close()) })
			w.current[host].Store(New(Options{
				Engine:     e.Apart(),
				Region:     "c",
				Active:     func() (time.Time, bool) { return time.Time{}, host == "copy" },
				OutOfTouch: func(series.Span) bool { return !linkWorks.Load() },
			}))
		}
		readsSecondary := func() bool {
			secondaryAsked.Store(false)
			v, warnings, _ := w.value("count(up)")
			require.Equal(t, 30.0, v)
			require.Equal(t, nothing, warnings)
			return secondaryAsked.Load()
		}

		time.Sleep(probeUp + silence)
		require.False(t, readsSecondary(), "only the link is broken")

		w.net.Cut("a", "c")
		time.Sleep(probeUp + probeTime)
		w.net.Heal("a", "c")
		time.Sleep(probeUp + probeTime)
		require.True(t, readsSecondary(), "the primary had lost its uplink")

		linkWorks.Store(true)
		require.False(t, readsSecondary(), "it has filled its gap")
	})
}

func TestCompletePrimaryIsAskedAlone(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		w.activate("c", nil)
		w.activate("copy", nil)
		time.Sleep(probeUp + silence)

		var reads atomic.Int64
		w.stores["c"].onSelect(func(series.Selector) { reads.Add(1) })
		w.net.Cut("a", "copy")
		v, warnings, took := w.value("count(up)")
		require.Equal(t, 30.0, v)
		require.Equal(t, nothing, warnings)
		require.Less(t, took, silence)
		require.Equal(t, int64(1), reads.Load())
	})
}

// activate makes a host an active site of the region c that has yet to copy some times. The copy is the secondary.
func (w *world) activate(host string, unfilled []series.Span) {
	e, err := querier.New(w.stores["c"], querier.Options{Unfilled: func() []series.Span { return unfilled }})
	require.NoError(w.t, err)
	w.t.Cleanup(func() { require.NoError(w.t, e.Close()) })
	w.current[host].Store(New(Options{Engine: e.Apart(), Region: "c", Active: func() (time.Time, bool) { return time.Time{}, host == "copy" }}))
}
