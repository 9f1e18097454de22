// Prometheus' storage takes a minute to compile.

//go:build !race && !short

package querier_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/teststorage"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// If start timestamps are a little later than their samples, results are the same as in Prometheus with its own
// storage. This includes samples that Barograph 0.1 stored with an unknown start.
func TestStartTimestampsBehindTheirSamples(t *testing.T) {
	testenv.Slow(t)
	const feature = "use-start-timestamps"
	point := func(sec float64, st int64, v float64) series.Sample {
		return series.Sample{T: int64(sec * 1000), ST: st, V: v}
	}
	for name, tc := range map[string]struct{ sent, old []series.Sample }{
		"a millisecond": {
			sent: []series.Sample{point(15, 15_001, 1250), point(30, 15_001, 1251), point(45, 15_001, 1252.5)},
			old:  []series.Sample{point(15, 0, 1250), point(30, 15_001, 1251), point(45, 15_001, 1252.5)},
		},
		"after a reset": {
			sent: []series.Sample{point(15, 5, 1250), point(30, 5, 1251), point(45, 45_100, 2), point(60, 45_100, 7)},
			old:  []series.Sample{point(15, 5, 1250), point(30, 5, 1251), point(45, 0, 2), point(60, 45_100, 7)},
		},
		"the same time": {
			sent: []series.Sample{point(15, 15_000, 1250), point(30, 15_000, 1251), point(45, 30_000, 1300)},
			old:  []series.Sample{point(15, 0, 1250), point(30, 15_000, 1251), point(45, 30_000, 1300)},
		},
		"a real reset": {
			sent: []series.Sample{point(15, 0, 1250), point(30, 20_000, 1300), point(45, 20_000, 1301)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			theirs := teststorage.New(t, func(o *tsdb.Options) { o.EnableSTStorage, o.FloatChunkEncoding = true, chunkenc.EncXOR2 })
			app := theirs.AppenderV2(context.Background())
			for _, s := range tc.sent {
				_, err := app.Append(0, labels.FromStrings("__name__", "m"), s.ST, s.T, s.V, nil, nil, promstorage.AOptions{})
				require.NoError(t, err)
			}
			require.NoError(t, app.Commit())

			db := openDB(t)
			for i, samples := range [][]series.Sample{tc.sent, tc.old} {
				for _, s := range samples {
					write(t, db, []sample{{series.FromStrings("__name__", "m", "old", fmt.Sprint(i)), s}})
				}
			}
			e, err := querier.New(db, querier.Options{Features: []string{feature}})
			require.NoError(t, err)
			defer func() { require.NoError(t, e.Close()) }()
			reference := promql.NewEngine(promql.EngineOpts{MaxSamples: 1000, Timeout: time.Minute, UseStartTimestamps: true})
			defer func() { require.NoError(t, reference.Close()) }()

			flushed := false
			for {
				for _, query := range []string{"increase(m%s[1m])", "rate(m%s[40s])", "resets(m%s[1m])", "irate(m%s[1m])"} {
					q, err := reference.NewInstantQuery(context.Background(), theirs, nil, fmt.Sprintf(query, ""), time.Unix(61, 0))
					require.NoError(t, err)
					want := q.Exec(context.Background())
					require.NoError(t, want.Err)
					for i := range 2 {
						if i == 1 && tc.old == nil {
							continue
						}
						got, err := e.Instant(context.Background(), fmt.Sprintf(query, fmt.Sprintf(`{old="%d"}`, i)), time.Unix(61, 0), querier.QueryOptions{})
						require.NoError(t, err)
						require.Equal(t, want.Value.(promql.Vector)[0].F, got.Value.(promql.Vector)[0].F, "%s, stored by 0.1: %v", query, i == 1)
						got.Close()
					}
					q.Close()
				}
				if flushed {
					break
				}
				require.NoError(t, db.Flush(context.Background()))
				flushed = true
			}
		})
	}
}
