package site

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

func gapsOf(p standby.Pair) (spans []series.Span) {
	for _, gap := range p.Gaps {
		spans = append(spans, gap.Outage)
	}
	return spans
}

func TestLinkGaps(t *testing.T) {
	const minute = time.Minute
	for name, c := range map[string]struct {
		silence time.Duration
		outages []series.Span
		apart   series.Span
		want    []series.Span
	}{
		"the link works":            {silence: gapThreshold},
		"the link was cut":          {silence: 3 * minute, want: []series.Span{before(3*minute, 0)}},
		"the other site was down":   {silence: 10 * minute, outages: []series.Span{before(9*minute+20*time.Second, 10*time.Second)}},
		"it restarted during a cut": {silence: 2 * minute, outages: []series.Span{before(minute, minute/2)}, want: []series.Span{before(2*minute, 0)}},
		"it returned without the link": {
			silence: 10 * minute, outages: []series.Span{before(9*minute, 5*minute+time.Millisecond)},
			want: []series.Span{before(10*minute, 9*minute+time.Millisecond), before(5*minute, 0)},
		},
		"only the other site has noticed": {apart: before(4*minute, minute), want: []series.Span{before(4*minute, minute)}},
		"both have noticed":               {silence: 3 * minute, apart: before(3*minute, -10*time.Second), want: []series.Span{before(3*minute, 0)}},
	} {
		p := standby.Pair{Since: 1, Seen: noon.Add(-c.silence).UnixMilli()}
		for range 2 {
			queueLinkGaps(&p, contact{now: noon.UnixMilli(), outages: c.outages, apart: c.apart})
			require.Equal(t, c.want, gapsOf(p), name)
			p.Seen = noon.UnixMilli()
		}
	}
}

func TestRefusalsBecomeOneGrowingGap(t *testing.T) {
	var refusals Refusals
	var p standby.Pair
	refuse := func(ago time.Duration) {
		refusals.add(noon.Add(-ago).UnixMilli())
		queueRefusals(&p, refusals.Periods())
	}

	refuse(time.Hour)
	refuse(59 * time.Minute)
	require.Empty(t, p.Gaps)

	for ago := 30 * time.Minute; ago >= 20*time.Minute; ago -= time.Minute {
		refuse(ago)
	}
	require.Equal(t, []series.Span{before(30*time.Minute, 20*time.Minute)}, gapsOf(p))

	next, due := nextGapPiece(p, noon, 0)
	require.True(t, due)
	require.True(t, next.isNewest(p))
	removePiece(&p, next)
	queueRefusals(&p, refusals.Periods())
	require.True(t, p.Complete(), "a gap is filled once")
}

func TestGapsAndRefusalsAreBounded(t *testing.T) {
	var refusals Refusals
	var p standby.Pair
	for ago := 2 * maxHoles * time.Hour; ago > 0; ago -= time.Hour {
		for _, later := range []time.Duration{0, time.Minute, 2 * time.Minute} {
			refusals.add(noon.Add(later - ago).UnixMilli())
		}
		queueRefusals(&p, refusals.Periods())
	}
	require.Len(t, refusals.Periods(), maxRefusals)
	require.Len(t, p.Gaps, maxHoles)
	require.Equal(t, noon.Add(2*time.Minute-time.Hour).UnixMilli(), p.Gaps[maxHoles-1].Outage.Maxt)
}
