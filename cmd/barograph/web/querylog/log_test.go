package querylog

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/stats"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestLine(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	const timings = `"timings":{"evalTotalTime":0,"resultSortTime":0,"queryPreparationTime":0,"innerEvalTime":0,"execQueueTime":0,"execTotalTime":0}`

	ctx := scope.WithUser(t.Context(), &scope.User{Name: "shop", Tenant: "eu"})
	text, err := encode(ctx, Query{
		Text: "up\n> 0", Start: at, End: at.Add(time.Hour), Step: time.Minute,
		Stats:  &stats.Statistics{Timers: stats.NewQueryTimers(), Samples: &stats.QuerySamples{TotalSamples: 7}},
		Client: "[2001:db8::1]:4000 for 192.0.2.1", Method: "GET", Path: "/api/v1/query_range",
		Person: "ann", Dashboard: "shop", Panel: "2", Took: 3 * time.Second, Evaluated: time.Second, Samples: 9, PeakBytes: 100,
	}, at)
	require.NoError(t, err)
	require.JSONEq(t, `{"time":"2026-01-02T03:04:05Z","level":"INFO","msg":"promql query logged",
		"params":{"query":"up\n> 0","start":"2026-01-02T03:04:05.000Z","end":"2026-01-02T04:04:05.000Z","step":60},
		"stats":{`+timings+`,"samples":{"totalQueryableSamples":7,"samplesRead":0,"seriesTouched":0,"peakSamples":0}},
		"person":"ann","dashboard":"shop","panel":"2","cost":{"duration":3,"evaluated":1,"samples":9,"bytes":100},
		"httpRequest":{"clientIP":"2001:db8::1","method":"GET","path":"/api/v1/query_range"},"user":"shop","tenant":"eu"}`, string(text))
	require.Equal(t, 1, strings.Count(string(text), "\n"))

	ctx = promql.NewOriginContext(t.Context(), map[string]any{"ruleGroup": map[string]string{"file": "f", "name": "g"}})
	text, err = encode(ctx, Query{Text: strings.Repeat("x", 1<<20), Err: errors.New("timeout"), Took: 3 * time.Second, Evaluated: time.Second, Samples: 9}, at)
	require.NoError(t, err)
	var l line
	require.NoError(t, json.Unmarshal(text, &l))
	require.Equal(t, map[string]any{"file": "f", "name": "g"}, l.RuleGroup)
	require.Equal(t, "timeout", l.Error)
	require.Equal(t, 3.0, l.Stats.Timings.ExecTotalTime)
	require.Equal(t, 2.0, l.Stats.Timings.ExecQueueTime)
	require.EqualValues(t, 9, l.Stats.Samples.SamplesRead)
	require.Nil(t, l.HTTPRequest)
	require.Len(t, l.Params.Query, maxQueryBytes+len("…"))
}

func TestLineHasNoControlCharacters(t *testing.T) {
	text, err := encode(t.Context(), Query{Text: "a\u009b31m\u202eb"}, time.Now())
	require.NoError(t, err)
	require.Contains(t, string(text), `"query":"a\u009b31m\u202eb"`)
}

// run runs a log until the returned function is called.
func run(t *testing.T, l *Log) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { l.Run(ctx) })
	return func() { cancel(); running.Wait() }
}

// add logs a query, and waits until the writer is idle.
func add(t *testing.T, l *Log, text string) {
	l.Add(t.Context(), Query{Text: text})
	synctest.Wait()
}

func queriesIn(t *testing.T, path string) (queries []string) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for s := range strings.Lines(string(text)) {
		var l line
		require.NoError(t, json.Unmarshal([]byte(s), &l))
		queries = append(queries, l.Params.Query)
	}
	return queries
}

func TestRotation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, path := New(nil), filepath.Join(t.TempDir(), "query.log")
		stop := run(t, l)
		add(t, l, "disabled")
		l.SetFile(path)
		add(t, l, "a")
		require.NoError(t, os.Rename(path, path+".1"))
		add(t, l, "b")
		l.SetFile(path)
		add(t, l, "c")
		l.SetFile("")
		add(t, l, "disabled")
		l.SetFile(path)
		l.Add(t.Context(), Query{Text: "d"})
		stop()
		require.Equal(t, []string{"a", "b"}, queriesIn(t, path+".1"))
		require.Equal(t, []string{"c", "d"}, queriesIn(t, path))
		require.EqualValues(t, 4, testutil.ToFloat64(l.metrics.written))
	})
}

func TestOpenIsRetried(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, path := New(nil), filepath.Join(t.TempDir(), "missing", "query.log")
		defer run(t, l)()
		l.SetFile(path)
		add(t, l, "lost")
		require.ErrorIs(t, l.Err(), os.ErrNotExist)
		require.EqualValues(t, 1, testutil.ToFloat64(l.metrics.failed))

		require.NoError(t, os.Mkdir(filepath.Dir(path), 0o700))
		synctest.Sleep(retryInterval)
		require.NoError(t, l.Err())
		add(t, l, "a")
		require.Equal(t, []string{"a"}, queriesIn(t, path))
	})
}

// fakeFile passes writes to a function.
type fakeFile func([]byte) (int, error)

func (f fakeFile) Write(p []byte) (int, error) { return f(p) }
func (fakeFile) Close() error                  { return nil }

func logTo(f fakeFile) *Log {
	l := New(nil)
	l.open = func(string) (io.WriteCloser, error) { return f, nil }
	l.SetFile("query.log")
	return l
}

func TestFullDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var written []byte
		size := 10
		l := logTo(func(p []byte) (int, error) {
			n := min(len(p), size-len(written))
			if written = append(written, p[:n]...); n < len(p) {
				return n, syscall.ENOSPC
			}
			return n, nil
		})
		defer run(t, l)()
		add(t, l, "torn")
		add(t, l, "lost")
		require.ErrorIs(t, l.Err(), syscall.ENOSPC)
		require.EqualValues(t, 2, testutil.ToFloat64(l.metrics.failed))

		size = 1 << 20
		add(t, l, "whole")
		require.NoError(t, l.Err())
		_, next, _ := strings.Cut(string(written), "\n")
		require.True(t, json.Valid([]byte(next)), "a torn line must not damage the next one: %s", written)
	})
}

func TestHangingDiskBlocksNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		l := logTo(func(p []byte) (int, error) {
			<-release
			return len(p), nil
		})
		stop := run(t, l)
		const lines = 100
		for range lines {
			add(t, l, strings.Repeat("x", maxQueryBytes))
		}
		require.ErrorIs(t, l.Err(), errSlow)
		require.LessOrEqual(t, len(l.mu.buffer), maxBufferBytes)
		l.SetFile("other.log")
		stop()

		close(release)
		synctest.Wait()
		dropped := testutil.ToFloat64(l.metrics.overflowed)
		require.Positive(t, dropped)
		require.EqualValues(t, lines, dropped+testutil.ToFloat64(l.metrics.written))
	})
}
