package querier

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// promql would allocate many times the memory that these queries read, so this memory is charged before. Evaluated over
// columns, some of them need no more than they read.
func TestBlowUps(t *testing.T) {
	testenv.NoRace(t)
	store := &fakeStore{series: 2000, samples: 240}
	plain := newTestEngine(t, store, Options{MaxQueryBytes: 64 << 20, Plain: true})
	columns := newTestEngine(t, store, Options{MaxQueryBytes: 64 << 20})
	for name, query := range map[string]string{
		"labels that double": strings.Repeat(`label_join(`, 40) + "up" + strings.Repeat(`, "x", ",", "i", "x", "x")`, 40),
		"labels replaced":    strings.Repeat(`label_replace(`, 30) + "up" + strings.Repeat(`, "x", "$1$1$1$1", "x", "(.*)")`, 30),
		"long labels":        `label_replace(up, "x", "` + strings.Repeat("long", 10_000) + `", "", "")`,
		"heaps":              `bottomk by (i) (1e9, up)`,
		"heaps of rates":     `topk without () (1e9, rate(up[1m]))`,
		"samples":            `count_over_time(up[1h]) or last_over_time(up[1h])` + strings.Repeat(" or up", 50),
		"steps":              `max_over_time(up[1h:1s])`,
		"the text":           `{` + strings.Repeat(`i!="a",`, 100_000) + `}`,
	} {
		t.Run(name, func(t *testing.T) {
			requireRefused(t, plain, query, name == "the text")
			if err := askSmall(t, columns, query); err != nil {
				var limit *LimitError
				require.ErrorAs(t, err, &limit)
			}
		})
	}
	// promql refuses this before it allocates anything.
	require.ErrorContains(t, askSmall(t, plain, "bottomk by (i) (1e300, up)"), "Scalar value 1e+300 overflows int64")
	small := newTestEngine(t, &fakeStore{series: 2000, samples: 240}, Options{MaxQueryBytes: 8 << 20})
	_, err := small.Instant(context.Background(), "up[1h]", unix(3600), QueryOptions{})
	requireLimit(t, err, Execution, limitQueryBytes)
	r, err := small.Instant(context.Background(), "count(up)", unix(3599), QueryOptions{})
	require.NoError(t, err)
	r.Close()
}

// requireRefused fails unless the query is rejected for too much memory: that of its text, or that of the samples it
// reads.
func requireRefused(t *testing.T, e *Engine, query string, text bool) {
	t.Helper()
	err := askSmall(t, e, query)
	requireLimit(t, err, Execution, limitQueryBytes)
	if text {
		require.ErrorContains(t, err, "reading its text")
	} else {
		require.ErrorContains(t, err, `reading {__name__="up"}`)
	}
}

// askSmall fails if the query takes much more memory than allowed.
func askSmall(t *testing.T, e *Engine, query string) (err error) {
	t.Helper()
	grown := peakMemory(func() {
		var r *Result
		if r, err = e.Instant(context.Background(), query, unix(3500), QueryOptions{}); err == nil {
			r.Close()
		}
	})
	require.Less(t, grown, int64(128<<20))
	return err
}

// The memory of functions that change labels is not overestimated.
func TestHarmlessLabels(t *testing.T) {
	e := newTestEngine(t, &fakeStore{series: 1000, samples: 4}, Options{MaxQueryBytes: 8 << 20})
	query := "up"
	for i := range 12 {
		query = `label_replace(` + query + `, "l` + string(rune('a'+i)) + `", "$1", "i", "0*(.*)")`
	}
	r, err := e.Instant(context.Background(), query, unix(60), QueryOptions{})
	require.NoError(t, err)
	require.Len(t, vectorOf(t, r), 1000)
	r.Close()
}

// A step may be much shorter than the range. Only the steps of the query take memory.
func TestShortSteps(t *testing.T) {
	e := newTestEngine(t, &fakeStore{series: 200, samples: 240}, Options{MaxQueryBytes: 4 << 20, Plain: true})
	r, err := e.Range(context.Background(), "sum(rate(up[5m]))", Window{unix(600), unix(600).Add(20 * time.Millisecond), time.Millisecond}, QueryOptions{})
	require.NoError(t, err)
	r.Close()
}

// Series that can't be evaluated over columns are not selected again for promql.
func TestSelectedOnce(t *testing.T) {
	store := &fakeStore{series: 10, samples: 40, histograms: true}
	selects := 0
	store.onSelect = func(context.Context, series.Selector) error {
		selects++
		return nil
	}
	e := newTestEngine(t, store, Options{})
	for _, query := range []string{
		"sum(rate(up[1m]))", "rate(up[5m] offset 1m)", "avg(up)", "sum by (i) (up)", "count(up @ 200)", "histogram_count(sum(increase(up[2m])))",
	} {
		selects = 0
		r, err := e.Instant(context.Background(), query, unix(300), QueryOptions{})
		require.NoError(t, err, query)
		require.Len(t, vectorOf(t, r), map[bool]int{true: 10, false: 1}[query[0] == 'r' || strings.Contains(query, "by")], query)
		require.Equal(t, 1, selects, query)
		r.Close()
		selects = 0
		r, err = e.Range(context.Background(), query, Window{unix(200), unix(400), 15e9}, QueryOptions{})
		require.NoError(t, err, query)
		require.Equal(t, 1, selects, query)
		r.Close()
	}
}

// Parsing with the context of a request is charged to the request's account.
func TestAccount(t *testing.T) {
	e := newTestEngine(t, &fakeStore{}, Options{MaxQueryBytes: 1 << 20})
	ctx, account := e.Account(context.Background())
	_, err := e.ParseSelector(ctx, `up{i=~"a.{200}"}`)
	require.NoError(t, err)
	held := e.memory.Used()
	require.Positive(t, held)
	_, err = e.NewMatcher(ctx, labels.MatchRegexp, "i", "b.{200}")
	require.NoError(t, err)
	require.Greater(t, e.memory.Used(), held)
	for err == nil {
		_, err = e.ParseExpr(ctx, `up{i=~"c.{200}"}`)
	}
	requireLimit(t, err, Execution, limitQueryBytes)
	account.Close()
	require.Zero(t, e.memory.Used())
}
