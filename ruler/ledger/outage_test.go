//go:build !race

package ledger_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestOutages(t *testing.T) {
	testenv.Slow(t)
	s := ledger.New()
	add := func(begin, end int64) {
		t.Helper()
		must(t, s, ledger.Command{Outage: &ledger.Outage{Begin: begin, End: end}})
	}
	must(t, s, ledger.Command{Alive: &ledger.Alive{At: 900}})
	add(1000, 2000)
	first := view(s)
	require.EqualValues(t, 900, first.Alive.At)
	add(5000, 6000)
	add(1500, 3000)
	require.Equal(t, []ledger.Outage{{Begin: 1000, End: 3000}, {Begin: 5000, End: 6000}}, view(s).Outages)
	add(3000, 5500)
	require.Equal(t, []ledger.Outage{{Begin: 1000, End: 6000}}, view(s).Outages)
	require.Equal(t, []ledger.Outage{{Begin: 1000, End: 2000}}, first.Outages, "a view never changes")
	for _, bad := range []ledger.Outage{{Begin: 1}, {Begin: 2, End: 2}, {End: 3}} {
		_, err := apply(t, s, ledger.Command{Outage: &bad})
		require.ErrorContains(t, err, "end after")
	}

	for i := range int64(20) {
		add(10_000*(i+1), 10_000*(i+1)+5)
	}
	require.Len(t, view(s).Outages, 16, "only the newest outages are kept")
	require.EqualValues(t, 50_000, view(s).Outages[0].Begin)
	day := (24 * time.Hour).Milliseconds()
	add(200_000+day, 200_001+day)
	require.Len(t, view(s).Outages, 2, "outages older than a day are dropped")
}

// An outage can be extended, and merges with the next one if rules have not resumed in between.
func TestOutageGoesOn(t *testing.T) {
	testenv.Slow(t)
	s := ledger.New()
	say := func(o ledger.Outage) { must(t, s, ledger.Command{Outage: &o}) }
	require.Nil(t, view(s).Waiting())
	must(t, s, ledger.Command{Alive: &ledger.Alive{At: 900, Quiet: true}})
	require.True(t, view(s).Alive.Quiet)
	say(ledger.Outage{Begin: 1000, End: 2000})
	require.EqualValues(t, 2000, view(s).Lived(10_000))
	require.EqualValues(t, 900, view(s).Lived(1500), "the outage is in the future, from a clock that was ahead")
	say(ledger.Outage{Begin: 1000, End: 2000, Samples: 1300})
	say(ledger.Outage{Begin: 1000, End: 5000, Samples: 1400})
	say(ledger.Outage{Begin: 1000, End: 5000})
	all := ledger.Outage{Begin: 1000, End: 5000, Samples: 1300}
	require.Equal(t, &all, view(s).Waiting())
	all.Over = 6000
	say(all)
	require.Nil(t, view(s).Waiting())
	require.Equal(t, []ledger.Outage{all}, view(s).Outages)
	require.EqualValues(t, 6000, view(s).Lived(10_000))
}
