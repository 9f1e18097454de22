package node

import (
	"fmt"
	"math"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// workAfterCrash is what the readers of the change feed do after the primary has lost power.
type workAfterCrash struct{ backupSamples, standbyBytes int }

// hourlySeries returns a series with a sample in each hour of some days.
func hourlySeries(name string, from time.Time, days int) []chunk.Series {
	ls := series.FromStrings("__name__", name)
	s := chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}
	for day := range days {
		var times []int64
		for hour := range 24 {
			times = append(times, from.Add(time.Duration(24*day+hour)*time.Hour+time.Minute).UnixMilli())
		}
		c, _ := chunk.EncodeFloats(nil, times, make([]float64, len(times)))
		s.Chunks = append(s.Chunks, c)
	}
	return []chunk.Series{s}
}

// crashAfterBackfill gives a primary some days of history. It then backfills a day beyond the raw retention, and cuts the power
// of all nodes. The backup and the standby must get that day.
func crashAfterBackfill(t *testing.T, days int) (work workAfterCrash) {
	const day = 24 * time.Hour
	c := newCopied(t, 1)
	defer c.end()
	primary, standby := c.region, c.copy
	primary.configureAll("")
	standby.follow(primary)
	source := primary.addBackup()
	for _, m := range []*simulation{primary, standby} {
		for _, n := range m.nodes {
			require.NoError(t, n.cfg.Storage.Retention.Set(fmt.Sprintf("%dd,5m:1y", days+2)))
		}
		m.startAll(m.nodes)
	}
	require.True(t, primary.settle("the first start") && standby.settle("the first start"))

	total := func(m *simulation, metric string) (sum int) {
		for _, n := range m.nodes {
			sum += n.running().metric(metric)
		}
		return sum
	}
	catchUp := func() {
		primary.backUpNow()
		time.Sleep(15 * time.Second) // three rounds of the standby
		require.True(t, standby.eventually(10*time.Minute, func() bool { return total(standby, "barograph_follow_owed_seconds") == 0 }))
	}
	first := time.Now().Truncate(day).Add(-time.Duration(days+1) * day)
	primary.mustImport(primary.nodes[0], hourlySeries("history", first, days))
	catchUp()

	received := total(standby, "barograph_follow_received_bytes_total")
	backfilled := time.Now().Truncate(day).Add(-25 * day)
	primary.mustImport(primary.nodes[0], hourlySeries("backfilled", backfilled, 1))
	primary.kill(c.rng, 0, primary.nodes...)
	primary.startAll(primary.nodes)
	require.True(t, primary.settle("the power loss"))
	catchUp()
	work.backupSamples = total(primary, "barograph_backup_read_samples_total")
	work.standbyBytes = total(standby, "barograph_follow_received_bytes_total") - received

	clusters, err := source.Clusters(t.Context())
	require.NoError(t, err)
	_, got := readBackup(t, clusters[0], math.MaxInt64, series.Aligned(backfilled.UnixMilli(), day.Milliseconds()))
	require.Equal(t, 24, got.raw+got.windows)
	query := fmt.Sprint("/api/v1/query?query=count_over_time(backfilled[1d])&time=", backfilled.Add(day).Unix())
	require.Contains(t, standby.call(http.MethodGet, query, ""), `,"24"]`)
	t.Logf("%d days: %+v", days, work)
	return work
}

func TestWorkAfterCrashIsIndependentOfRetention(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		short := crashAfterBackfill(t, 2)
		long := crashAfterBackfill(t, 20)
		require.Equal(t, short.backupSamples, long.backupSamples)
		require.Less(t, long.standbyBytes, 2*short.standbyBytes) // The number of idle rounds varies with the elections.
	})
}
