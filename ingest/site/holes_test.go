package site

import (
	"math"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

func before(from, to time.Duration) series.Span {
	return series.Span{Mint: noon.Add(-from).UnixMilli(), Maxt: noon.Add(-to).UnixMilli()}
}

// drain returns the pieces in the order in which they are copied.
func drain(p *standby.Pair, raw int64) (all []series.Span) {
	for {
		next, due := nextPiece(*p, noon, raw)
		if !due {
			return all
		}
		all = append(all, next.Span)
		removePiece(p, next)
	}
}

func TestOutagesAreQueuedOnceTheirBacklogHasArrived(t *testing.T) {
	var p standby.Pair
	outages := []Outage{{Span: before(time.Hour, 50*time.Minute), Over: true}, {Span: before(10*time.Minute, 5*time.Minute)}}
	for range 2 {
		queueHoles(&p, outages, noon, day)
		require.Equal(t, []standby.Hole{{Outage: outages[0].Span, Left: before(61*time.Minute, 49*time.Minute)}}, p.Holes)
	}
}

func TestTooManyOutagesExtendTheLastHole(t *testing.T) {
	var outages []Outage
	for ago := 2 * maxHoles * 5 * time.Minute; ago > 0; ago -= 5 * time.Minute {
		outages = append(outages, Outage{Span: before(ago, ago-time.Minute), Over: true})
	}

	var p standby.Pair
	queueHoles(&p, outages, noon, day)
	require.Len(t, p.Holes, maxHoles)
	require.Equal(t, series.Span{Mint: outages[maxHoles-1].Mint, Maxt: outages[len(outages)-1].Maxt}, p.Holes[maxHoles-1].Outage)
}

func TestAnOutageBeyondTheRetentionCopiesTheHistory(t *testing.T) {
	var p standby.Pair
	queueHoles(&p, []Outage{{Span: before(2*day, time.Hour), Over: true}}, noon, day)
	require.Empty(t, p.Holes)
	require.Equal(t, &series.Span{Mint: standby.UnknownStart, Maxt: noon.Add(-59 * time.Minute).UnixMilli()}, p.History)
}

func TestPiecesCoverAHoleFromItsBeginning(t *testing.T) {
	hole := before(9*time.Hour, time.Hour)
	p := standby.Pair{Holes: []standby.Hole{{Outage: hole, Left: hole}}}
	next := hole.Mint
	for _, span := range drain(&p, math.MinInt64) {
		require.Equal(t, next, span.Mint)
		next = span.Maxt + 1
	}
	require.Equal(t, hole.Maxt+1, next)
	require.Empty(t, p.Holes)
}

func TestPiecesCoverTheHistoryFromItsEnd(t *testing.T) {
	history, raw := before(3*day+12*time.Hour, time.Hour), noon.Add(-day).UnixMilli()
	p := standby.Pair{History: new(history)}
	next := history.Maxt
	for _, span := range drain(&p, raw) {
		require.Equal(t, next, span.Maxt)
		if span.Mint < raw {
			require.Equal(t, series.Aligned(span.Mint, day.Milliseconds()), span, "a downsampled day is read whole")
		}
		next = span.Mint - 1
	}
	require.Equal(t, history.Mint-1, next)
	require.Nil(t, p.History)
}

func TestLocalSeries(t *testing.T) {
	targets := []labels.Labels{labels.FromStrings("job", "node", "instance", "localhost:9100")}
	onLocalhost := series.FromStrings("job", "node", "instance", "localhost:9100")

	local := localSeries("barograph", targets, []string{"http://site-b:11013"})
	require.True(t, local(series.FromStrings("job", "barograph", "instance", "b1")))
	require.True(t, local(onLocalhost))
	require.False(t, local(series.FromStrings("job", "node", "instance", "web:9100")))
	require.False(t, localSeries("barograph", targets, []string{"http://127.0.0.1:11023"})(onLocalhost))
}

func TestOutageIsUnfilledUntilItIsCopied(t *testing.T) {
	p := standby.Pair{Since: noon.Add(-day).UnixMilli()}
	outages := []Outage{{Span: before(time.Hour, 50*time.Minute), Over: true}}
	want := []series.Span{before(61*time.Minute, 49*time.Minute)}
	require.Equal(t, want, unfilledSpans(p, outages))

	queueHoles(&p, outages, noon, day)
	require.Equal(t, want, unfilledSpans(p, outages))

	drain(&p, math.MinInt64)
	require.Empty(t, unfilledSpans(p, outages))
}
