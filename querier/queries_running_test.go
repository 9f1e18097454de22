package querier

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/storage/series"
)

// blocked returns a store whose selections run until they are cancelled.
func blocked() (store *fakeStore, begun chan struct{}) {
	begun = make(chan struct{}, 1)
	return &fakeStore{onSelect: func(ctx context.Context, sel series.Selector) error {
		if err := sel.Take(1000); err != nil {
			return err
		}
		begun <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	}}, begun
}

// Running and waiting queries are listed, and both can be ended. The client gets an error with the reason.
func TestRunning(t *testing.T) {
	store, begun := blocked()
	e := newTestEngine(t, store, Options{MaxConcurrency: 1})
	require.Empty(t, e.Running())
	ended := map[string]chan error{"up": make(chan error, 1), "down": make(chan error, 1)}
	ask := func(expr string, by Asker, w Window) {
		r, err := e.Range(AskedBy(context.Background(), by), expr, w, QueryOptions{})
		if err == nil {
			r.Close()
		}
		ended[expr] <- err
	}
	window := Window{Start: unix(0), End: unix(600), Step: time.Minute}
	go ask("up", Asker{Client: "192.0.2.1:3000"}, window)
	<-begun
	ticket, err := e.queries.Enter(AskedBy(t.Context(), Asker{Rule: true}), scheduler.Request{}) // Rules have a slot of their own.
	require.NoError(t, err)
	defer ticket.Leave()
	go ask("down", Asker{Rule: true}, window)
	require.Eventually(t, func() bool { return len(e.Running()) == 2 }, time.Minute, time.Millisecond)

	all := e.Running()
	require.Equal(t, "up", all[0].Query, "the longest running query is first")
	require.Equal(t, Asker{Client: "192.0.2.1:3000"}, all[0].Asker)
	require.False(t, all[0].Waiting)
	require.GreaterOrEqual(t, all[0].Bytes, int64(1000))
	require.Equal(t, window, Window{all[0].Start.Local(), all[0].End.Local(), all[0].Step})
	require.Equal(t, "down", all[1].Query)
	require.True(t, all[1].Waiting)
	require.True(t, all[1].Rule)

	require.False(t, e.End("0"))
	for i, expr := range []string{"down", "up"} {
		require.True(t, e.End(all[1-i].ID))
		err := <-ended[expr]
		var why *EndedError
		require.ErrorAs(t, err, &why)
		require.Equal(t, Canceled, KindOf(err))
		require.False(t, Passes(err), "rules don't retry at once")
		require.ErrorContains(t, err, "the query was ended on request after ")
	}
	require.Empty(t, e.Running())
}

// Samples are counted while they are read, and long texts are cut.
func TestRunningSamples(t *testing.T) {
	for _, plain := range []bool{false, true} {
		store := &fakeStore{series: 3, samples: 10}
		e := newTestEngine(t, store, Options{Plain: plain})
		expr := "up + on (i) up" + strings.Repeat(" ", shownText)
		seen, second := make(chan Running, 1), false
		store.onSelect = func(context.Context, series.Selector) error {
			if second {
				seen <- e.Running()[0]
				return errors.New("no more")
			}
			second = true
			return nil
		}
		_, err := e.Instant(context.Background(), expr, unix(100), QueryOptions{})
		require.ErrorContains(t, err, "no more")
		got := <-seen
		require.Len(t, got.Query, shownText+len("..."))
		require.EqualValues(t, 30, got.Samples, "plain: %t", plain)
		require.Zero(t, got.Step)
	}
}

// BenchmarkSmallest measures the fixed costs of a query, on a node that watches its memory.
func BenchmarkSmallest(b *testing.B) {
	e := newTestEngine(b, &fakeStore{series: 1, samples: 1}, Options{MaxMemory: 1 << 40})
	b.ReportAllocs()
	for b.Loop() {
		r, err := e.Instant(b.Context(), "up", unix(10), QueryOptions{})
		if err != nil {
			b.Fatal(err)
		}
		r.Close()
	}
}
