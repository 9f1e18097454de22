package querier

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// hosts returns the expression that Grafana writes for a variable with n values.
func hosts(n int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = regexp.QuoteMeta(fmt.Sprintf("node%06d.fra1.prod.example.net:9100", i))
	}
	return "(" + strings.Join(names, "|") + ")"
}

// memoryPanel uses a variable in six selectors, like panels that show shares.
func memoryPanel(n int) string {
	all := strconv.Quote(hosts(n))
	parts := make([]string, 6)
	for i := range parts {
		parts[i] = fmt.Sprintf("sum(node_memory_%d_bytes{instance=~%s})", i, all)
	}
	return strings.Join(parts, " + ")
}

// Dashboards query all values of a variable, and there may be thousands.
func TestListsOfValues(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	e := newTestEngine(t, &fakeStore{series: 10, samples: 100}, Options{})
	for _, n := range []int{1000, 10_000, 100_000} {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			query := memoryPanel(n)
			begin := cpuTime()
			res, err := e.Instant(context.Background(), query, unix(1000), QueryOptions{})
			require.NoError(t, err, "a list is not compiled, or it would be rejected")
			res.Close()
			t.Logf("%d bytes: %v", len(query), cpuTime()-begin)
		})
	}
}

// Lists of values are replaced before parsing. The parser's results, and the positions in its errors, must stay the
// same with long lists that have lines, quotes and backslashes.
func TestListParser(t *testing.T) {
	plain := parser.NewParser(parser.Options{})
	ours := NewParser(nil)
	long := hosts(20)
	quoted := strconv.Quote(long)
	for _, text := range []string{
		"up{instance=~" + quoted + "}",
		"up{instance!~" + quoted + `, job="x"} offset 5m`,
		"sum by (a) (rate(up{instance=~" + quoted + "}[5m])) / sum(up{instance=~ #c\n" + quoted + "\n})",
		"topk(3, {__name__=~`" + long + "`, a=~\"b.*\"})",
		"up{a=~`" + long + "\n|`}",
		"up{a=~'" + strings.ReplaceAll(long, `\`, `\\`) + "|', b=~\"list 1 of 20 values\"}",
		`up{b=~"list 1 of 20 values", a=~` + quoted + "}",
		`info(up, {a=~` + quoted + `})`,
		"max_over_time(up{a=~" + quoted + "}[5m:1m] @ 100)",
		// These are invalid.
		"{a=~" + strconv.Quote(long+"|") + "}",
		"{a!~" + quoted + "} + 1 +",
		"up{a=~" + quoted + "} +\n bad(",
		"up{a=~" + quoted + ", __name__=\"x\"}",
		"up{a=~" + quoted + quoted + "}",
		"up{a=~`" + long + "\n|`}\n)",
		"up{a=~" + strconv.Quote(long+"(") + "}",
		"up{a=~" + quoted,
		"up =~ " + quoted,
	} {
		want, wantErr := plain.ParseExpr(text)
		got, err := ours.ParseExpr(text)
		if wantErr != nil {
			require.EqualError(t, err, wantErr.Error(), text)
			continue
		}
		require.NoError(t, err, text)
		require.Equal(t, want.String(), got.String())
		require.Equal(t, want.PositionRange(), got.PositionRange())
		for i, s := range parser.ExtractSelectors(want) {
			for j, m := range s {
				other := parser.ExtractSelectors(got)[i][j]
				for _, v := range []string{"", "\n", "node000001.fra1.prod.example.net:9100", "node000001xfra1.prod.example.net:9100", "b", "up"} {
					require.Equal(t, m.Matches(v), other.Matches(v), "%s %q", m, v)
				}
			}
		}
	}
	sets, err := ours.ParseMetricSelectors([]string{"up{a=~" + quoted + "}", "{b!~" + quoted + `,c="d"}`})
	require.NoError(t, err)
	require.Len(t, sets, 2)
	require.Len(t, sets[0][0].SetMatches(), 20)
	require.Equal(t, long, sets[1][0].Value)
	_, err = ours.ParseMetricSelectors([]string{"up{a=~" + quoted})
	require.Error(t, err)
}

// A list costs equally little wherever it is used.
func TestListsInMatchers(t *testing.T) {
	e := newTestEngine(t, &fakeStore{}, Options{})
	all := hosts(10_000)
	ctx, account := e.Account(context.Background())
	defer account.Close()
	m, err := e.NewMatcher(ctx, labels.MatchRegexp, "instance", all)
	require.NoError(t, err)
	require.Len(t, m.SetMatches(), 10_000)
	ms, err := e.ParseSelector(ctx, "{instance=~"+strconv.Quote(all)+"}")
	require.NoError(t, err)
	require.Len(t, ms[0].SetMatches(), 10_000)
	require.Less(t, account.used.Load(), int64(20<<20))
}
