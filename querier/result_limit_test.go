package querier

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A limited answer is the beginning of the full one. It has the number of series in the full one, and holds no more
// memory than it needs.
func TestLimited(t *testing.T) {
	testenv.NoRace(t)
	window := Window{Start: unix(300), End: unix(1200), Step: 15 * time.Second}
	for name, opts := range map[string]Options{"columns": {}, "promql": {Plain: true}, "cache": {CacheBytes: 64 << 20}} {
		for _, histograms := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " histograms=", histograms), func(t *testing.T) {
				e := newTestEngine(t, &fakeStore{series: 100, samples: 90, histograms: histograms}, opts)
				for _, expr := range []string{"up", "rate(up[1m])", "up or up * 2"} {
					for ask, query := range map[string]func(QueryOptions) (*Result, error){
						"instant": func(o QueryOptions) (*Result, error) { return e.Instant(t.Context(), expr, window.End, o) },
						"range":   func(o QueryOptions) (*Result, error) { return e.Range(t.Context(), expr, window, o) },
						"again":   func(o QueryOptions) (*Result, error) { return e.Range(t.Context(), expr, window, o) },
					} {
						whole, err := query(QueryOptions{})
						require.NoError(t, err)
						require.Equal(t, 100, whole.Total)
						first := fmt.Sprint(limited(whole.Value, 7, false))
						whole.Close()

						cut, err := query(QueryOptions{Limit: 7})
						require.NoError(t, err)
						require.Equal(t, 100, cut.Total, ask)
						require.Equal(t, first, fmt.Sprint(cut.Value), ask)
						require.Equal(t, resultBytes(cut.Value), e.memory.Used(), ask)
						other, err := query(QueryOptions{}) // It reuses the released memory.
						require.NoError(t, err)
						other.Close()
						require.Equal(t, first, fmt.Sprint(cut.Value), ask)
						cut.Close()
					}
				}
				if !histograms {
					sorted, err := e.Instant(t.Context(), "(sort_desc(up))", window.End, QueryOptions{})
					require.NoError(t, err)
					top, err := e.Instant(t.Context(), "(sort_desc(up))", window.End, QueryOptions{Limit: 3})
					require.NoError(t, err)
					require.Equal(t, sorted.Value.(promql.Vector)[:3], top.Value)
					sorted.Close()
					top.Close()
				}
				few, err := e.Instant(t.Context(), "up", window.End, QueryOptions{Limit: 100})
				require.NoError(t, err)
				require.Equal(t, 100, seriesOf(few.Value))
				few.Close()
				number, err := e.Instant(t.Context(), "1", window.End, QueryOptions{Limit: 1})
				require.NoError(t, err)
				require.Zero(t, number.Total)
				number.Close()
			})
		}
	}
}
