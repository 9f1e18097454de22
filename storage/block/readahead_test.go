package block

import (
	"fmt"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// symbolPasses counts the scans of symbols.
type symbolPasses struct {
	pebble.Reader
	count int
}

func (r *symbolPasses) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	if start, _ := keys.SectionSpan(partAt(0, 1), keys.Symbols); string(o.LowerBound) == string(start) {
		r.count++
	}
	return r.Reader.NewIter(o)
}

func TestBatchesNeitherRereadNorPayForOtherSymbols(t *testing.T) {
	const (
		count       = 3000
		symbolBytes = pinnedSymbolBytes * 3 / 2
		batchBits   = 4
		batches     = 1 << batchBits
	)
	var all []chunk.Series
	for i := range count {
		// Series are sorted by the first label, and symbols by the second.
		id := fmt.Sprintf("%-*d", symbolBytes/count, i*257%count)
		all = append(all, sampledAt(series.FromStrings("__name__", "m", "a", fmt.Sprint("a", i), "id", id), t0))
	}
	db, p := summarized(t, all)
	all = chunk.JoinSeries(all)

	for name, c := range map[string]struct {
		aheadBytes           int64
		minPasses, maxPasses int
	}{
		"room for all":      {2 * symbolBytes, 1, 1},
		"room for half":     {symbolBytes / 2, 3, 6},
		"room for no batch": {1, batches, batches + 1},
	} {
		t.Run(name, func(t *testing.T) {
			reader, want := &symbolPasses{Reader: db}, all
			ahead := &series.ReadAhead{Bytes: c.aheadBytes, State: &sync.Map{}, Take: func(int64) error { return nil }}
			for batch := range series.Shard(batches) {
				sel, taken := everything, 0
				sel.Matchers = []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", "m")}
				sel.ReadAhead, sel.Shards = ahead, &series.ShardSet{Bits: batchBits}
				sel.Shards.Add(batch)
				sel.Take = func(n int64) error {
					taken += int(n)
					return nil
				}

				found, err := p.Select(reader, sel)
				require.NoError(t, err)
				require.Less(t, taken, 3*symbolBytes/batches)
				for i, s := range found {
					require.Zero(t, chunk.CompareSeries(want[i], s))
				}
				want = want[len(found):]
			}
			require.Empty(t, want)
			require.GreaterOrEqual(t, reader.count, c.minPasses)
			require.LessOrEqual(t, reader.count, c.maxPasses)
		})
	}
}
