package coverage

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

func shardSet(bits uint8, shards ...series.Shard) *series.ShardSet {
	set := &series.ShardSet{Bits: bits}
	for _, s := range shards {
		set.Add(s)
	}
	return set
}

func lostBetween(mint, maxt int64) Missing {
	return Missing{Cause: Lost, Shards: shardSet(4, 0, 1, 7), Mint: mint, Maxt: maxt, Reason: "node b is gone"}
}

func TestMergeJoinsAdjacentTimes(t *testing.T) {
	apart := Lacking(lostBetween(0, 9), lostBetween(20, 29))
	require.Equal(t, []Missing{lostBetween(0, 29)}, apart.Merge(Lacking(lostBetween(10, 19))).Missing)
	require.Equal(t, []Missing{lostBetween(0, 9), lostBetween(20, 29)}, apart.Missing, "the receiver is unchanged")
	require.Equal(t, apart, apart.Merge(apart))
	require.True(t, Coverage{}.Merge(Coverage{}).Complete())
}

func TestMergeIsBoundedAndForgetsNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var all []Missing
	var merged Coverage
	for range 300 {
		mint := rng.Int64N(1000)
		m := Missing{
			Cause:  causes[rng.IntN(len(causes))],
			Shards: shardSet(2, series.Shard(rng.IntN(4))),
			Mint:   mint, Maxt: mint + rng.Int64N(100),
		}
		all = append(all, m)
		merged = merged.Merge(Lacking(m))

		require.Less(t, len(merged.Missing), maxEntries+len(causes))
		for _, want := range all {
			includes := func(got Missing) bool {
				return got.Cause == want.Cause && got.Contains(want.Span) && got.Shards.Contains(series.Shard(runsOf(want.Shards)[0][0]))
			}
			require.True(t, slices.ContainsFunc(merged.Missing, includes))
		}
	}
}

func TestInnermostPolicyDecides(t *testing.T) {
	down := Missing{Cause: Unreachable}
	outer := Begin(t.Context(), Query)
	require.ErrorAs(t, Report(outer, down), new(*Error))
	require.True(t, Of(outer).Complete())

	require.NoError(t, Report(Begin(outer, PartialQuery), down))
	require.Equal(t, Lacking(down), Of(outer))
}

func TestScopedUsersSeeOnlyCauses(t *testing.T) {
	user := &scope.User{Name: "a", Scope: scope.New(labels.FromStrings("team", "a"), nil)}
	ctx := Begin(scope.WithUser(t.Context(), user), Query)
	decoded := lostBetween(20, 29)
	decoded.Warning = decoded.String()

	require.NoError(t, Report(ctx, lostBetween(0, 9), decoded))
	require.Equal(t, []Missing{{Cause: Lost, Span: series.Always()}}, Of(ctx).Missing)
}

const lostJSON = `{"complete":false,"missing":[{"cause":"lost","permanent":true,"maxTime":1000,"shards":[[0,1],[7,7]],"shardCount":16,` +
	`"warning":"the answer is not complete: missing shards 0-1,7 of 16 until 1970-01-01T00:00:01Z: node b is gone"}]}`

func TestJSON(t *testing.T) {
	require.JSONEq(t, lostJSON, string(Lacking(lostBetween(math.MinInt64, 1000)).JSON()))

	var decoded Coverage
	require.NoError(t, json.Unmarshal([]byte(lostJSON), &decoded))
	require.JSONEq(t, lostJSON, string(decoded.JSON()))

	for name, text := range map[string]string{
		"no entries":         `{"complete":false}`,
		"too many entries":   `{"missing":[` + strings.Repeat("{},", maxDecodedEntries) + `{}]}`,
		"odd shard count":    `{"missing":[{"shards":[[0,1]],"shardCount":3}]}`,
		"shard out of range": `{"missing":[{"shards":[[0,4]],"shardCount":4}]}`,
		"repeated shards":    `{"missing":[{"shards":[[0,1],[0,1]],"shardCount":4}]}`,
	} {
		require.Error(t, json.Unmarshal([]byte(text), &decoded), name)
	}
}

func FuzzJSON(f *testing.F) {
	f.Add([]byte(lostJSON))
	f.Fuzz(func(t *testing.T, data []byte) {
		var first, second Coverage
		if json.Unmarshal(data, &first) != nil {
			return
		}
		require.NoError(t, json.Unmarshal(first.JSON(), &second))
		require.Len(t, second.Missing, len(first.Missing))
	})
}

func TestHeaderIsBounded(t *testing.T) {
	for _, runs := range []int{maxHeaderRuns, 1000} {
		shards := shardSet(16)
		for i := range runs {
			shards.Add(series.Shard(60_000 + 2*i))
		}

		var c Coverage
		for i := range 100 {
			c = c.Merge(Lacking(Missing{
				Cause: causes[i%len(causes)], Shards: shards, Reason: strings.Repeat("long ", i),
				Mint: math.MinInt64 + 1, Maxt: math.MaxInt64 - 1,
			}))
		}
		require.Less(t, len(c.Summary()), 2048)
	}
}

func TestWarningsCountOnlyForOlderServers(t *testing.T) {
	const missing = "the answer is not complete: missing shards 1 of 16 until 2026-01-01T00:00:00Z: "
	const dropped = missing + "the retention or the size limit of the reachable replicas has deleted samples"
	current := http.Header{}
	Coverage{}.SetHeaders(current)

	for _, tc := range []struct {
		cause   Cause
		warning string
	}{
		{Unreachable, missing + "no replica can be reached"},
		{Isolated, "this node can't reach most voters: the answer may lack samples that they have stored since"},
		{Lost, missing + "a node that was removed may have had the last copy of some samples"},
		{Lost, "the answer is not complete: some samples of that time have been deleted or lost"},
		{Dropped, "region b: " + dropped},
		{OnDownNode, dropped + " that a node which is down may still have"},
		{Copying, "the answer may be incomplete: this site has yet to copy the other site's samples before 2026-01-01T00:00:00Z"},
		{RegionDown, "the answer is not complete: region b is left out: " + dropped},
		{RegionDown, "region b does not respond, and its standby is asked"},
	} {
		warnings := []string{"results truncated due to limit", "PromQL warning: " + tc.warning, tc.warning}
		got, err := FromResponse(http.Header{}, Coverage{}, warnings)
		require.NoError(t, err)
		require.Equal(t, []Missing{{Cause: tc.cause, Span: series.Always(), Warning: tc.warning}}, got.Missing)

		got, err = FromResponse(current, Coverage{}, warnings)
		require.NoError(t, err)
		require.True(t, got.Complete())
	}
}
