package merge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// The outage begins 5 s after a timestamp of the other site, which this site has not got round to.
func TestFillOfTheLastEvaluationBeforeAnOutage(t *testing.T) {
	const second = minute / 60
	hole := Hole{
		Span:   series.Span{Mint: at(2), Maxt: at(8)},
		Outage: series.Span{Mint: at(3) + 5*second, Maxt: at(6)},
		Local:  func(series.Labels) bool { return false },
	}

	for name, c := range map[string]struct {
		series series.Labels
		want   string
	}{
		"an alert is copied":                    {alerts, "0=1 1=1 2=1 3=2 4=2 5=2 6=2"},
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
