package querier

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
)

func TestSuspects(t *testing.T) {
	path := filepath.Join(t.TempDir(), "queries.active")
	now := time.Unix(1_700_000_000, 0)
	open := func() *activeFile {
		a, err := openActiveFile(path, 3, now)
		require.NoError(t, err)
		return a
	}
	long := "sum(up)" + strings.Repeat(" ", 5000)

	a := open()
	require.Empty(t, a.suspects)
	a.begin(2, long, now)
	a.begin(0, "good", now)
	a.end(0)
	require.NoError(t, a.close()) // Query 2 has not ended, which the file takes for a crash.

	a = open()
	require.Len(t, a.suspects, 1)
	require.Equal(t, long[:slotSize-slotHeader], a.suspects[0].text)
	require.Equal(t, now, a.suspects[0].started)
	require.NoError(t, a.refuse(long, now), "a single crash may be chance")
	a.begin(1, long, now)
	require.NoError(t, a.close())

	a = open()
	require.EqualValues(t, 2, a.suspects[0].crashes)
	err := a.refuse(long, now)
	require.ErrorContains(t, err, "err-barograph-query-suspect")
	require.Equal(t, Execution, KindOf(err))
	require.NoError(t, a.refuse("sum(up)", now), "another query is allowed")
	require.NoError(t, a.refuse(long, now.Add(refusedFor)), "the refusal ends after a while")
	require.NoError(t, a.close())

	now = now.Add(suspectFor / 2)
	a = open()
	require.Len(t, a.suspects, 1, "the suspect is remembered after a regular stop")
	require.NoError(t, a.refuse(long, now), "the query did not run at the last stop")
	require.NoError(t, a.close())
	now = now.Add(suspectFor)
	a = open()
	require.Empty(t, a.suspects)
	require.NoError(t, a.close())
}

func TestSuspectIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "queries.active")
	for range crashesBad {
		a, err := openActiveFile(path, 1, time.Now())
		require.NoError(t, err)
		a.begin(0, "sum(up)", time.Now())
		require.NoError(t, a.close())
	}
	e := newTestEngine(t, &fakeStore{series: 1, samples: 10}, Options{ActiveQueries: path})
	_, err := e.Instant(context.Background(), "sum(up)", unix(60), QueryOptions{})
	require.ErrorContains(t, err, "err-barograph-query-suspect")
	r, err := e.Instant(context.Background(), "up", unix(60), QueryOptions{})
	require.NoError(t, err)
	r.Close()
	require.Zero(t, e.active.failures.Load())
}

func TestActiveFileOfOthers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "queries.active")
	require.NoError(t, os.WriteFile(path, []byte(strings.Repeat("x", 5000)), 0o600))
	a, err := openActiveFile(path, 1, time.Now())
	require.NoError(t, err)
	require.Empty(t, a.suspects)
	require.NoError(t, a.close())

	_, err = openActiveFile(filepath.Join(path, "below a file"), 1, time.Now())
	require.Error(t, err)
}

// If someone cuts the file, queries must go on.
func TestActiveFileIsCut(t *testing.T) {
	path := filepath.Join(t.TempDir(), "queries.active")
	a, err := openActiveFile(path, 8, time.Now())
	require.NoError(t, err)
	require.NoError(t, os.Truncate(path, 0))
	a.begin(7, "up", time.Now())
	a.end(7)
	require.EqualValues(t, 2, a.failures.Load())
	require.NoError(t, a.close())
}

func FuzzDecodeActive(f *testing.F) {
	image := make([]byte, slotSize)
	copy(image, activeMagic)
	f.Add(image)
	r := record{state: stateRunning, crashes: 3, started: time.UnixMilli(12345), hash: 7, text: "up"}
	slot := make([]byte, slotSize)
	encodeSlot(slot, r)
	f.Add(append(image, slot...))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, r := range decodeActive(b) {
			encodeSlot(slot, r)
			again, ok := decodeSlot(slot)
			require.True(t, ok)
			require.Equal(t, r, again)
		}
	})
}

// A query that has crashed the node for one user is not rejected for those with other series.
func TestSuspectsOfScopedUsers(t *testing.T) {
	team := func(name string) *scope.User {
		return &scope.User{Name: name, Scope: scope.New(labels.FromStrings("team", name), nil)}
	}
	path := filepath.Join(t.TempDir(), "active")
	for range crashesBad {
		a, err := openActiveFile(path, 1, time.Now())
		require.NoError(t, err)
		a.begin(0, (&query{text: "up", user: team("a")}).recorded(), time.Now())
		require.NoError(t, a.close())
	}
	e := newTestEngine(t, &fakeStore{}, Options{ActiveQueries: path})
	for _, u := range []*scope.User{nil, team("b")} {
		r, err := e.Instant(scope.WithUser(t.Context(), u), "up", unix(1), QueryOptions{})
		require.NoError(t, err)
		r.Close()
	}
	_, err := e.Instant(scope.WithUser(t.Context(), team("a")), "up", unix(1), QueryOptions{})
	require.ErrorContains(t, err, "err-barograph-query-suspect")
}
