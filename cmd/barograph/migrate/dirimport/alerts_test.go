//go:build !race

package dirimport

import (
	"math"
	"testing"

	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
)

// The import of a Prometheus directory begins with the last sample of each alert, and then the rest of their last hour,
// whether these are in a block or in the WAL.
func TestImportSendsAlertStatesFirst(t *testing.T) {
	const end = 300 * minute
	dir := t.TempDir()
	db, err := tsdb.Open(dir, promslog.NewNopLogger(), nil, tsdb.DefaultOptions(), nil)
	require.NoError(t, err)
	db.DisableCompactions()
	for at := minute; at <= end; at += minute {
		app := db.Appender(t.Context())
		add := func(v float64, ls ...string) {
			_, err := app.Append(0, labels.FromStrings(ls...), at, v)
			require.NoError(t, err)
		}
		add(1, "__name__", "up")
		for name, last := range map[string]int64{"Active": end, "Resolved": end - 40*minute, "Unmarked": end - 10*minute, "Old": end - 61*minute} {
			if at == last && name == "Resolved" {
				add(math.Float64frombits(value.StaleNaN), "__name__", alertStateMetric, "alertname", name)
			} else if at <= last {
				add(60, "__name__", alertStateMetric, "alertname", name)
			}
		}
		require.NoError(t, app.Commit())
		if at == end-30*minute {
			require.NoError(t, db.CompactHead(tsdb.NewRangeHead(db.Head(), minute, at)))
		}
	}
	require.NoError(t, db.Close())

	f := newFakeServer(t)
	f.receive = func([]chunk.Series) int {
		assert.Len(t, f.writes, 2)
		return 0
	}
	require.NoError(t, f.run(Options{}, dir))
	require.Contains(t, f.output.String(), "sent 1389 samples", "samples that are sent twice count once")

	byName := func(request *writev2.Request) map[string][]writev2.Sample {
		all := map[string][]writev2.Sample{}
		for _, s := range request.Timeseries {
			all[request.Symbols[s.LabelsRefs[len(s.LabelsRefs)-1]]] = s.Samples
		}
		return all
	}
	first, second := byName(f.writes[0]), byName(f.writes[1])
	require.Len(t, first, 3)
	require.Equal(t, []writev2.Sample{{Timestamp: end, Value: 60}}, first["Active"])
	for name, at := range map[string]int64{"Resolved": end - 40*minute, "Unmarked": end + 1} {
		require.Len(t, first[name], 1)
		require.Equal(t, at, first[name][0].Timestamp, name)
		require.True(t, value.IsStaleNaN(first[name][0].Value), name)
	}
	require.Len(t, second, 3)
	require.Len(t, second["Active"], 60)

	f = newFakeServer(t)
	require.NoError(t, f.run(Options{Resume: new(end - hour)}, dir))
	f.target.OldestRaw = end
	require.NoError(t, f.run(Options{}, dir))
	require.Empty(t, f.writes, "they are not sent first if they are out of range, or downsampled")
}
