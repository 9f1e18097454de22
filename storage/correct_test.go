package storage

import (
	"math"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// TestCorrect compares a corrected DB with one that only ever had the right samples.
func TestCorrect(t *testing.T) {
	ctx := t.Context()
	for name, rewrite := range map[string]func(*DB) error{
		"seal":  func(db *DB) error { return db.Seal(ctx) },
		"clean": func(db *DB) error { return db.CleanTombstones(ctx) },
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			db, oracle := run(t, disk, Options{Retention: century}), run(t, vfs.NewMem(), Options{Retention: century})
			refs, oracleRefs := define(t, db.DB, 3), define(t, oracle.DB, 2)
			for i := range int64(6) {
				put(t, db.DB, row(refs, longAgo+i, 9))
				put(t, oracle.DB, row(oracleRefs[1:], longAgo+i, 9))
			}
			for i, v := range map[int64]float64{0: 9, 1: 7, 2: 9, 4: 2, 5: 1} {
				put(t, oracle.DB, row(oracleRefs[:1], longAgo+i, v))
			}

			correct := func(number uint64, i string, c chunk.Correction) {
				c.Fingerprint = series.Labels(key(i)).Fingerprint()
				encoded, _, err := chunk.Corrections{c}.Encode(math.MaxInt)
				require.NoError(t, err)
				require.NoError(t, db.Correct(ctx, number, encoded))
			}
			span := func(from, to int64) series.Span { return series.Span{Mint: longAgo + from, Maxt: longAgo + to} }
			correct(1, "0", chunk.Correction{Span: span(1, 3), Step: 2})
			correct(2, "0", chunk.Correction{Span: span(3, 5), Step: 1, Value: &series.Sample{V: 2}})
			correct(3, "0", chunk.Correction{Span: span(5, 5), Step: 1, Value: &series.Sample{V: 1}})
			correct(4, "2", chunk.Correction{Span: span(0, 5), Step: 1})
			correct(4, "1", chunk.Correction{Span: span(0, 5), Step: 1}) // That number has been carried out.
			put(t, db.DB, row(define(t, db.DB, 1), longAgo+1, 7))        // A later write is not affected.
			require.Error(t, db.Correct(ctx, 5, []byte("malformed")))

			everything := series.Selector{Mint: longAgo, Maxt: longAgo + 5, SkipChunks: true}
			query := series.DigestQuery{Shards: &series.ShardSet{Bits: DefaultShardBits}, Mint: midnight, Maxt: midnight + dayMillis - 1, Slot: dayMillis}
			for shard := range 1 << DefaultShardBits {
				query.Shards.Add(series.Shard(shard))
			}
			check := func(when string) {
				db.maintenance.Lock()
				err := db.dropAppliedCorrections(ctx)
				db.maintenance.Unlock()
				require.NoError(t, err)
				require.Equal(t, readAll(t, oracle.DB), readAll(t, db.DB), when)

				found, err := db.selectSeries(ctx, everything, true)
				require.NoError(t, err)
				require.Len(t, found, 2, when)

				want, err := oracle.Digests(ctx, query)
				require.NoError(t, err)
				got, err := db.Digests(ctx, query)
				require.NoError(t, err)
				require.Equal(t, want, got, when)
			}
			restart := func() {
				db.stop()
				db = run(t, disk, Options{Retention: century})
			}

			check("at once")
			restart()
			check("after a restart")
			require.NoError(t, db.Flush(ctx))
			require.NoError(t, rewrite(db.DB))
			check("after the rewrite")
			require.Empty(t, db.deletes.all())
			restart()
			check("without tombstones")

			values, err := db.LabelValues(ctx, "i", everything)
			require.NoError(t, err)
			require.Equal(t, []string{"0", "1"}, values)
		})
	}
}
