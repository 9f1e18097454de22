package merge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// holeAfter returns the hole of an outage that began at the minute 0.
func holeAfter(minutes int64) Hole {
	return Hole{
		Mint: at(-1), Maxt: at(minutes + 1), Outage: series.Span{Mint: at(0), Maxt: at(minutes)},
		PushInterval: interval, Local: func(ls series.Labels) bool { return string(ls.Get("job")) == "barograph" },
	}
}

func (s *site) fill(other *site, h Hole) {
	require.NoError(s.t, s.Fill(s.t.Context(), h, other.batch(h.Needed())))
}

func TestFill(t *testing.T) {
	for name, c := range map[string]struct {
		series            series.Labels
		own, theirs, want string
	}{
		"the same timestamps":           {ordinary, "-4=1 0=2 16=6 20=7", "-4=1 0=2 4=3 8=4 12=5 16=6 20=7", "-4=1 0=2 4=3 8=4 12=5 16=6 20=7"},
		"a backlog that has arrived":    {ordinary, "0=1 4=1 8=1 12=1 16=1", "-2=2 2=2 6=2 10=2 14=2", "0=1 4=1 8=1 12=1 16=1"},
		"a series that began meanwhile": {ordinary, "", "4=1 8=2", "4=1 8=2"},
		"a series of only that site":    {ordinary, "", "-2=1 2=1 6=1", ""},
		"the site's own metrics":        {series.FromStrings("__name__", "up", "job", "barograph"), "0=1 16=1", "0=2 4=2 8=2 12=2", "0=1 16=1"},
		"rule results":                  {recorded, "0=1 16=1", "0=2 4=2 8=2 12=2 16=2", "0=1 4=2 8=2 12=2 16=1"},
		"an outdated repeat":            {pushed, "-1=10 16=10", "-1=10 5=20 12=20 16=20", "-1=10 5=20 12=20 16=20"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				own, other := newSite(t, true, c.series, parse(t, c.own)), newSite(t, true, c.series, parse(t, c.theirs))
				for range 2 {
					own.fill(other, holeAfter(15))
					require.Equal(t, c.want, own.history().String())
				}
			})
		})
	}
}

func TestFillCopiesDownsampledHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		own, other := newSite(t, true, ordinary, nil), newSite(t, true, ordinary, parse(t, "1=1 2=2 7=3 8=4 21=5"))
		windows, err := chunk.Downsample(nil, other.stored.Chunks, 5*minute)
		require.NoError(t, err)
		other.stored.Chunks = windows

		history := holeAfter(0)
		history.Span, history.Outage = series.Span{Mint: at(-60), Maxt: at(60)}, series.Span{}
		for range 2 {
			own.fill(other, history)
			require.Equal(t, windows, own.stored.Chunks)
		}
	})
}

// The outage begins 5 s after a timestamp of the other site, which this site has not got round to.
func TestFillOfTheLastEvaluationBeforeAnOutage(t *testing.T) {
	const second = minute / 60
	hole := Hole{
		Mint: at(2), Maxt: at(8),
		Outage: series.Span{Mint: at(3) + 5*second, Maxt: at(6)},
		Local:  func(series.Labels) bool { return false },
	}

	for name, c := range map[string]struct {
		series series.Labels
		want   string
	}{
		"an alert is copied":                    {alerts, "0=1 1=1 2=1 3=2 4=2 5=2 6=2 7=2"},
		"a recording rule is evaluated instead": {recorded, "0=1 1=1 2=1 4=2 5=2 6=2"},
	} {
		t.Run(name, func(t *testing.T) {
			own := newSite(t, true, c.series, parse(t, "0=1 1=1 2=1"))
			other := newSite(t, true, c.series, parse(t, "0=2 1=2 2=2 3=2 4=2 5=2 6=2 7=2"))
			require.NoError(t, own.Fill(t.Context(), hole, other.batch(hole.Needed())))
			require.Equal(t, c.want, own.history().String())
		})
	}
}

// Both sites have run, but have been apart from the minute 0 to the minute 15.
func TestFillOfARunningSite(t *testing.T) {
	for name, c := range map[string]struct {
		series            series.Labels
		own, theirs, want string
		// foreign says that only the other site has the group, and expires that it has a TTL.
		foreign, expires bool
	}{
		"failed scrapes":          {series: ordinary, own: "0=1 2=stale 8=1 10=1", theirs: "0=1 2=2 4=2 6=2 8=1 10=1", want: "0=1 2=2 4=2 6=2 8=1 10=1"},
		"those of the other site": {series: ordinary, own: "0=1 2=1 4=1 6=1", theirs: "0=1 2=stale 6=1", want: "0=1 2=1 4=1 6=1"},
		"alerts":                  {series: alerts, own: "0=1 16=1", theirs: "0=1 4=1 8=1 12=1", want: "0=1 16=1"},
		"rule results":            {series: recorded, own: "0=1 4=stale 16=1", theirs: "0=2 4=2 8=2 12=2 16=2", want: "0=1 4=2 8=2 12=2 16=1"},
		"results of a blind site": {series: recorded, theirs: "4=1 8=1"},
		"the same after a blip":   {series: recorded, own: "-4=1 0=stale", theirs: "-4=1 0=stale 8=1 12=1", want: "-4=1 0=stale"},

		"a replica that may still deliver": {series: paired, own: "-4=1 0=1", theirs: "-2=2 2=2 6=2 10=2", want: "-4=1 0=1"},
		"a replica that has gone on":       {series: paired, own: "-4=1 0=1 16=1", theirs: "-2=2 2=2 6=2 10=2", want: "-4=1 0=1 6=2 10=2 16=1"},

		"a missed push":         {series: pushed, own: "-4=0 0=0 4=0 8=0 12=0 16=0 20=0", theirs: "0=0 3=1 8=1 12=1 16=1", want: "-4=0 0=0 3=1 8=1 12=1 16=1 20=1"},
		"a newer push":          {series: pushed, own: "-4=0 0=0 3=1 8=1 12=1 16=1", theirs: "0=0 4=0 8=0 12=0 16=0", want: "-4=0 0=0 3=1 8=1 12=1 16=1"},
		"an older twin":         {series: pushed, own: "-4=0 0=0 3=21 8=21 12=21", theirs: "0=0 2=20 8=20 12=20", want: "-4=0 0=0 3=21 8=21 12=21"},
		"a newer twin":          {series: pushed, own: "-4=0 0=0 2=20 8=20 17=30", theirs: "0=0 3=21 8=21 12=21", want: "-4=0 0=0 2=20 8=20 12=20 17=30"},
		"a quick last push":     {series: pushed, own: "-4=0 0=0 2=20 8=20 20=20", theirs: "0=0 3=21 8=21", want: "-4=0 0=0 2=20 3=21 8=21 20=21"},
		"a missed deletion":     {series: pushed, own: "-4=0 0=0 4=0 8=0 12=0 16=0 20=0", theirs: "0=0 3=stale", want: "-4=0 0=0 3=stale"},
		"a newer deletion":      {series: pushed, foreign: true, own: "-4=0 0=0 3=stale", theirs: "0=0 4=0 8=0 12=0", want: "-4=0 0=0 3=stale"},
		"a deletion long ago":   {series: pushed, foreign: true, theirs: "0=0 4=0 8=0 12=0"},
		"a new group":           {series: pushed, foreign: true, theirs: "3=1 8=1 12=1", want: "3=1 8=1 12=1"},
		"an expiry":             {series: pushed, expires: true, own: "-4=0 0=0 3=1 8=1 12=1", theirs: "0=0 4=0 9=stale", want: "-4=0 0=0 3=1 8=1 12=1"},
		"a deletion with a TTL": {series: pushed, expires: true, own: "-4=0 0=0 4=0 8=0", theirs: "0=0 3=stale", want: "-4=0 0=0 3=stale"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				own, other := newSite(t, true, c.series, parse(t, c.own)), newSite(t, true, c.series, parse(t, c.theirs))
				own.opts.Expires = func(string) bool { return c.expires }
				if c.foreign {
					require.NoError(t, own.opts.Lists.Put(t.Context(), group, nil))
				}
				gap := holeAfter(15)
				gap.Running, gap.Groups = true, []catalog.PushedGroup{{Key: string(group), List: listOf(pushed.Fingerprint())}}

				for range 2 {
					own.fill(other, gap)
					require.Equal(t, c.want, own.history().String())
				}
				if c.series.Fingerprint() != pushed.Fingerprint() {
					require.Zero(t, own.corrections, "rules would wait for a correction")
				}
			})
		})
	}
}
