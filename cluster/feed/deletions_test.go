package feed

import (
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

func TestGoldenDeletions(t *testing.T) {
	s, at := &Deletions{}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	empty, err := s.Snapshot()
	require.NoError(t, err)
	require.Empty(t, empty, "older nodes can read snapshots without deletions")
	add := func(after time.Duration, name string) {
		t.Helper()
		require.Empty(t, string(s.Apply(Record(at.Add(after), Deletion{
			Mint: 1, Maxt: 2,
			Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", name)},
		}))))
	}
	names := func(since uint64) (list []string, last uint64, all bool) {
		recent, last := s.Since(since)
		for _, d := range recent {
			list = append(list, d.Matchers[0].Value)
		}
		return list, last, !s.Forgotten().Concerns(since, at.UnixMilli())
	}
	add(0, "a")
	add(time.Hour, "b")
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	golden.Equal(t, "testdata/deletions.json", string(snapshot)+"\n")
	list, last, all := names(1)
	require.Equal(t, []string{"b"}, list)
	require.Equal(t, uint64(2), last)
	require.True(t, all)

	add(KeepDeletions+time.Minute, "c")
	for since, want := range map[uint64][]string{0: {"b", "c"}, 1: {"b", "c"}, 2: {"c"}, 3: nil} {
		list, _, all := names(since)
		require.Equal(t, want, list)
		require.Equal(t, since > 0, all)
	}
	require.NoError(t, s.Restore(snapshot))
	require.ErrorIs(t, s.Restore([]byte(`{"version":2}`)), fields.ErrVersion)
	list, _, _ = names(0)
	require.Equal(t, []string{"a", "b"}, list)
	require.ErrorIs(t, s.Reads([]byte(`{"version":2}`)), fields.ErrVersion)
	for _, bad := range []string{"", `{"version":1}`, `{"version":1,"matchers":[{"type":2,"name":"a","value":"("}]}`} {
		require.NotEmpty(t, s.Apply([]byte(bad)))
	}
	for range maxDeletions + 5 {
		add(time.Hour, "d")
	}
	list, last, all = names(5)
	require.Len(t, list, maxDeletions)
	require.False(t, all)
	require.Equal(t, uint64(maxDeletions+7), last)
}

// A recovery skips numbers, which must not look as if a reader had missed deletions.
func TestRecoveryForgetsNoDeletions(t *testing.T) {
	s, lastRead := &Deletions{}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s.ContinueAfter(uint64(lastRead.Unix()))
	require.False(t, s.Forgotten().Concerns(3, lastRead.UnixMilli()))

	matchers := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", "a")}
	require.Empty(t, s.Apply(Record(lastRead.Add(time.Hour), Deletion{Matchers: matchers})))
	require.False(t, s.Forgotten().Concerns(3, lastRead.UnixMilli()))
}

func TestMadeLeavesOutRepeatedDeletions(t *testing.T) {
	s := &Deletions{}
	matchers := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", "a")}
	for _, d := range []Deletion{{}, {Mirrored: true}, {}, {}, {Replicated: true}} {
		d.Matchers = matchers
		require.Empty(t, s.Apply(Record(time.Now(), d)))
	}

	made, through := s.Made(0, 2)
	require.Len(t, made, 2)
	require.Equal(t, []uint64{1, 3, 3}, []uint64{made[0].Number, made[1].Number, through})
	made, through = s.Made(through, 2)
	require.Len(t, made, 1)
	require.Equal(t, []uint64{4, 5}, []uint64{made[0].Number, through})
}
