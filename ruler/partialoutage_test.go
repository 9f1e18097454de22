package ruler

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/ledger"
)

// The quorum is lost for an hour. One node notices nothing, while the writes of another fail for some of that time.
func TestOutageOfSomeShards(t *testing.T) {
	const second, minute, hour = 1000, 60_000, 3_600_000
	const lost, back = 10 * hour, 11 * hour

	outageAfter := func(failingUntil int64) *ledger.Outage {
		log := arrival.NewLog(lost, time.Minute, time.Hour)
		for now := int64(lost); now <= back; now += second {
			log.Took(now, now >= failingUntil)
		}
		unaffected := arrival.Report{Since: hour, Newest: hour, Able: hour}
		view := &ledger.View{Alive: ledger.Alive{At: lost}}
		return judge(back, view, unaffected.Merge(log.Report(back, 0, 0)), gracePeriod{}).Outage
	}

	require.Nil(t, outageAfter(lost+minute), "the lookback bridges that")
	require.Equal(t, &ledger.Outage{Begin: lost, End: lost + 30*minute}, outageAfter(lost+30*minute))
	require.Equal(t, &ledger.Outage{Begin: lost, End: back}, outageAfter(back+minute))
}
