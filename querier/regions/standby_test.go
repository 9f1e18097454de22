package regions

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/series"
)

// TestCopyInstead has the copy of a region answer while the region does not respond.
func TestCopyInstead(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		w.net.Cut("c", "a")
		check := func() {
			t.Helper()
			v, warnings, took := w.value("count(up)")
			require.Equal(t, 30.0, v)
			require.Contains(t, warnings, "region c does not respond, and its standby is asked: no sign of life for 2s")
			require.Contains(t, warnings, "region c: the response comes from its standby, which has samples up to 2000-01-01T00:00:00Z")
			require.NotContains(t, warnings, "left out")
			require.Less(t, took, 2500*time.Millisecond)
		}
		check()
		check()
		v, err := w.evaluate(w.ask("c", true), "count(up)")
		require.NoError(t, err, "it is the only one")
		require.Equal(t, 10.0, v)
		_, err = w.evaluate(w.ask(All, false), "count(up)")
		require.ErrorContains(t, err, "region c: no sign of life", "a copy may lack the newest samples")

		w.net.Kill("copy")
		time.Sleep(probeUp + silence)
		v, warnings, _ := w.value("count(up)")
		require.Equal(t, 20.0, v)
		require.Contains(t, warnings, "region c is left out")

		w.net.HealAll()
		time.Sleep(5 * time.Second)
		v, warnings, _ = w.value("count(up)")
		require.Equal(t, 30.0, v)
		require.Equal(t, nothing, warnings)
	})
}

// TestCopyInHalfOfAQuery has the region fail in the middle of a query: all of the answer is the copy's.
func TestCopyInHalfOfAQuery(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		var asked atomic.Int64
		w.stores["c"].onSelect(func(sel series.Selector) {
			asked.Add(1)
			if len(sel.Matchers) > 0 && sel.Matchers[0].Value == "load" {
				time.Sleep(100 * time.Millisecond) // Operands run concurrently. The fake clock lets the other one finish first.
				w.net.Cut("c", "a")
			}
		})
		v, warnings, _ := w.value("sum(up) - sum(load)")
		require.Zero(t, v)
		require.Contains(t, warnings, "its standby is asked")
		require.GreaterOrEqual(t, asked.Load(), int64(4))
	})
}

// TestPromoted has the copy of a region become the region, which comes back later.
func TestPromoted(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		w.become("copy", nil, now())
		asked := 0
		w.stores["c"].onSelect(func(series.Selector) { asked++ })
		check := func(want string) {
			t.Helper()
			time.Sleep(probeUp + silence)
			v, warnings, _ := w.value("count(up)")
			require.Equal(t, 30.0, v)
			require.Contains(t, warnings, want)
		}
		w.net.Cut("c", "a")
		check("[]")
		w.net.HealAll()
		check("[two clusters claim to be region c, and the one that was promoted last is asked")
		w.net.Cut("copy", "a")
		check("region c does not respond, and the cluster that it had replaced is asked")
		w.net.HealAll()
		w.become("c", now, time.Time{}) // It follows the other one now.
		check("[]")
		w.become("c", nil, now().Add(time.Hour))
		check("two clusters claim to be region c")
		w.become("copy", now, time.Time{})
		check("[]")
	})
}

func TestRoles(t *testing.T) {
	for _, r := range []role{{}, {copy: true}, {promoted: 1767225600000}} {
		require.Equal(t, r, *parseRole(r.String()))
	}
	require.Zero(t, *parseRole("something of a later release"))
}

// copyOf starts the copy of a region, which has the same store.
func (w *world) copyOf(region string) {
	w.start("copy", region, querier.Options{})
	w.become("copy", now, time.Time{})
	client := w.client("a")
	w.regions["a"].Set("region", []Region{
		{Name: "b", URLs: []string{"http://b1:80", "http://b2:80"}, Client: client},
		{Name: region, URLs: []string{"http://" + region + ":80"}, Standbys: []string{"http://copy:80"}, Client: client},
	})
	time.Sleep(time.Second) // The probes have ended.
}

// TestActivePair counts two active sites once, and takes the secondary's answer for a complete one.
func TestActivePair(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		for host, secondary := range map[string]bool{"c": false, "copy": true} {
			opts := w.regions[host].opts
			opts.Active = func() (time.Time, bool) { return time.Time{}, secondary }
			w.current[host].Store(New(opts))
		}
		check := func() {
			t.Helper()
			v, warnings, _ := w.value("count(up)")
			require.Equal(t, 30.0, v)
			require.Equal(t, nothing, warnings)
			w.counts(false, 30, "")
		}
		time.Sleep(probeUp + silence)
		check()

		w.net.Kill("c")
		check()
		time.Sleep(probeUp + silence)
		check()
	})
}

func TestStandbyUnderURLsServesOnlyPartialResponses(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.regions["c"].opts.Until = now

		_, err := w.evaluate(w.ask(All, false), "count(up)")
		require.ErrorContains(t, err, "region c: its URLs lead to a standby")

		v, warnings, _ := w.value("count(up)")
		require.Equal(t, 30.0, v)
		require.Contains(t, warnings, "region c: the response comes from its standby")
	})
}
