package usage

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/scope"
)

// However full a table gets, each use is still in it, or is covered by a use of everything that is at least as late.
func TestFullTableForgetsNoUse(t *testing.T) {
	padding := strings.Repeat("x", 10_000)
	for name, flood := range map[string]func(i int) (string, selectors.Read){
		"names": func(i int) (string, selectors.Read) { return "flood", selectors.Read{Metric: fmt.Sprintf("%0200d", i)} },
		"patterns": func(i int) (string, selectors.Read) {
			return "flood", selectors.Read{Pattern: fmt.Sprintf(`{i="%d"}`, i)}
		},
		"scopes": func(i int) (string, selectors.Read) { return fmt.Sprint(i%800) + padding, everything },
	} {
		rng, a, b := rand.New(rand.NewPCG(54, 0)), &State{}, &State{}
		last := map[string]map[selectors.Read]int64{}
		for round := range int64(8) {
			recent := &table{}
			for range 5000 {
				within, read := flood(rng.IntN(100_000))
				if rng.IntN(50) == 0 {
					within, read = "team", selectors.Read{Metric: fmt.Sprint(rng.IntN(100))}
				}
				if recent.add(within, read, use{round + 1, 1}); last[within] == nil {
					last[within] = map[selectors.Read]int64{}
				}
				last[within][read] = round + 1
			}
			command := recent.encode(header{since: round + 1})
			require.Equal(t, []byte{byte(round + 1)}, a.Apply(command))
			require.Equal(t, []byte{byte(round + 1)}, b.Apply(command))
			snapshot, err := a.Snapshot()
			require.NoError(t, err)
			require.NoError(t, a.Restore(snapshot))
			other, err := b.Snapshot()
			require.NoError(t, err)
			require.True(t, string(snapshot) == string(other), "%s: replicas agree", name)
			require.LessOrEqual(t, len(snapshot), maxBytes, name)
		}
		all := &table{}
		require.EqualValues(t, 1, a.addTo(all))
		require.LessOrEqual(t, all.patterns, maxPatterns)
		known := func(within string, r selectors.Read) int64 {
			if us := all.scopes[within]; us != nil && us.byRead[r] != nil {
				return us.byRead[r].last
			}
			return 0
		}
		for within, reads := range last {
			for r, at := range reads {
				require.GreaterOrEqual(t, max(known(within, r), known(within, everything), known(selectors.Everything, everything)), at, name)
			}
		}
		require.NotZero(t, known("flood", everything)+known(selectors.Everything, everything), "%s: the table was full", name)
		require.Zero(t, known("team", everything), "%s: the flood costs other scopes nothing", name)
	}
}

func TestFormat(t *testing.T) {
	const encoded = "\x01\x14\x05\x01\x02{}\x02\x00\x07{a=\"b\"}\x28\x02\x02up\x00\x3c\x06"
	got, h, err := decode([]byte(encoded))
	require.NoError(t, err)
	require.Equal(t, header{since: 10, commits: 5}, h)
	require.Equal(t, &use{last: 30, count: 3}, got.scopes[selectors.Everything].byRead[selectors.Read{Metric: "up"}])
	require.Equal(t, encoded, string(got.encode(h)))
	for i := range len(encoded) {
		require.Empty(t, new(State).Apply([]byte(encoded[:i])))
	}
	require.Error(t, new(State).Reads([]byte{version + 1}))
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\x01\x14\x05\x01\x02{}\x01\x02up\x00\x3c\x06"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if got, h, err := decode(b); err == nil {
			again, _, err := decode(got.encode(h))
			require.NoError(t, err)
			require.Equal(t, got, again)
		}
	})
}

// BenchmarkRecord measures all that the statistics add to a query, for each of its selectors.
func BenchmarkRecord(b *testing.B) {
	team := &scope.User{Scope: scope.New(labels.FromStrings("team", "blue"), nil)}
	for _, tc := range []struct {
		name, selector string
		user           *scope.User
	}{{"name", `m%d{job="a"}`, nil}, {"name with a scope", `m%d{job="a"}`, team}, {"pattern", `{job="a", i="%d"}`, nil}} {
		b.Run(strings.ReplaceAll(tc.name, " ", "_"), func(b *testing.B) {
			c, ctx := &Counter{opts: Options{Now: time.Now}}, scope.WithUser(b.Context(), tc.user)
			c.mu.recent = &table{}
			exprs := make([]parser.Expr, maxPatterns)
			for i := range exprs {
				var err error
				exprs[i], err = parser.NewParser(parser.Options{}).ParseExpr("sum(rate(" + fmt.Sprintf(tc.selector, i) + "[5m]))")
				require.NoError(b, err)
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				c.Record(ctx, selectors.Reads(exprs[i%len(exprs)]))
			}
		})
	}
}
