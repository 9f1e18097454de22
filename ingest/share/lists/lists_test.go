package lists

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func command(entries ...entry) []byte {
	return appendEntries(nil, version, len(entries), slices.Values(entries))
}

// The format of earlier releases can be read forever.
func TestFixture(t *testing.T) {
	written, err := os.ReadFile("testdata/v1/command")
	require.NoError(t, err)
	s := NewState()
	require.NoError(t, s.Reads(written))
	require.Equal(t, []byte{version, byte(taken), byte(taken), byte(taken)}, s.Apply(written))
	want := map[string][]byte{"a": []byte("list of a"), "b": bytes.Repeat([]byte{7}, 200)}
	require.Equal(t, want, maps.Collect(s.All()))
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	was, err := os.ReadFile("testdata/v1/snapshot")
	require.NoError(t, err)
	require.Equal(t, was, snapshot)
	again := NewState()
	require.NoError(t, again.Restore(was))
	require.Equal(t, want, maps.Collect(again.All()))
}

func TestFixtureWithTheRaisedLimit(t *testing.T) {
	written, err := os.ReadFile("testdata/v2/command")
	require.NoError(t, err)
	s := NewState()
	s.Apply(command(entry{"filler", make([]byte, MaxBytes-sizeOf("filler", nil))}))

	require.NoError(t, s.Reads(written))
	require.Equal(t, []byte{version, byte(taken), byte(taken), byte(taken)}, s.Apply(written))
	require.Equal(t, "list of a", string(s.Get("a")))
}

// A State behaves like a map with a size limit, also after a restore.
func TestState(t *testing.T) {
	for seed := range uint64(2) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s, want := NewState(), map[string][]byte{}
		refused := 0
		for range 2000 {
			e := entry{group: fmt.Sprint("group", rng.IntN(100))}
			if rng.IntN(4) > 0 {
				e.list = bytes.Repeat([]byte{byte(rng.Uint32())}, rng.IntN(500_000)+1)
			}
			answer := s.Apply(command(e))
			if len(answer) == 2 && answer[1] == byte(full) {
				refused++
				total := sizeOf(e.group, e.list)
				for group, list := range want {
					if group != e.group {
						total += sizeOf(group, list)
					}
				}
				require.Greater(t, total, MaxBytes)
				continue
			}
			require.Equal(t, []byte{version, byte(taken)}, answer)
			if want[e.group] = e.list; len(e.list) == 0 {
				delete(want, e.group)
			}
		}
		require.Positive(t, refused)
		require.Equal(t, want, maps.Collect(s.All()))
		groups, size, _ := s.Size()
		require.Equal(t, len(want), groups)
		require.LessOrEqual(t, size, MaxBytes)
		snapshot, err := s.Snapshot()
		require.NoError(t, err)
		again := NewState()
		require.NoError(t, again.Restore(snapshot))
		require.Equal(t, want, maps.Collect(again.All()))
		_, same, _ := again.Size()
		require.Equal(t, size, same)
	}
}

// When the State is full groups can still shrink and be removed, and the rest of a command is applied.
func TestFullState(t *testing.T) {
	testenv.NoRace(t)
	s := NewState()
	half := make([]byte, MaxBytes/2-100)
	require.Equal(t, []byte{version, 0, 0, 1, 0, 0}, s.Apply(command(
		entry{"a", half}, entry{"b", half}, entry{"c", make([]byte, 200)}, entry{"b", half[1:]}, entry{"a", nil},
	)))
	require.Equal(t, []byte{version, 0}, s.Apply(command(entry{"c", make([]byte, 200)})))
	require.Len(t, s.Get("b"), len(half)-1)
}

// Snapshots without groups are empty, since older nodes could not read them.
func TestEmptySnapshot(t *testing.T) {
	s := NewState()
	for range 2 {
		snapshot, err := s.Snapshot()
		require.NoError(t, err)
		require.Empty(t, snapshot)
		require.NoError(t, NewState().Restore(snapshot))
		s.Apply(command(entry{"a", []byte("1")}))
		s.Apply(command(entry{"a", nil}))
	}
}

func TestRefuses(t *testing.T) {
	s := NewState()
	good := command(entry{"a", []byte("1")}, entry{"b", []byte("2")})
	newer := append([]byte{comparingVersion + 1}, good[1:]...)
	require.ErrorIs(t, s.Reads(newer), fields.ErrVersion)
	for n := range good {
		require.NoError(t, s.Reads(good[:max(1, n)])) // All nodes reject an invalid command alike.
		require.Equal(t, []byte{version, byte(bad)}, s.Apply(good[:n]))
		if n > 0 {
			require.Error(t, s.Restore(good[:n]))
		}
	}
	require.Error(t, s.Restore(newer))
	require.Error(t, s.Restore(command(entry{"b", []byte("1")}, entry{"a", []byte("1")})))
	require.Error(t, s.Restore(command(entry{"b", nil})))
	require.Empty(t, maps.Collect(s.All()))
}

func FuzzApply(f *testing.F) {
	f.Add(command(entry{"a", []byte("1")}, entry{"b", nil}, entry{"c", []byte("2")}))
	f.Add(condition{set: true}.append(appendEntries(nil, comparingVersion, 1, slices.Values([]entry{{"a", []byte("1")}}))))
	f.Fuzz(func(t *testing.T, b []byte) {
		s := NewState()
		if s.Apply(b); s.Reads(b) != nil {
			require.Empty(t, maps.Collect(s.All()))
		}
		snapshot, err := s.Snapshot()
		require.NoError(t, err)
		again := NewState()
		require.NoError(t, again.Restore(snapshot))
		require.Equal(t, maps.Collect(s.All()), maps.Collect(again.All()))
	})
}

// Ten thousand new groups at once need few commands.
func TestPutsShareCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, commands := NewState(), 0
		l := New(Options{Propose: func(_ context.Context, c []byte) ([]byte, error) {
			commands++
			time.Sleep(20 * time.Millisecond)
			return s.Apply(c), nil
		}})
		list := make([]byte, 1000)
		var all sync.WaitGroup
		for i := range 10_000 {
			all.Go(func() { require.NoError(t, l.Put(t.Context(), fmt.Sprint(i), list)) })
		}
		all.Wait()
		groups, _, _ := s.Size()
		require.Equal(t, 10_000, groups)
		require.Less(t, commands, 20)
		require.Empty(t, l.mu.rounds)
	})
}

func TestPutFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := NewState()
		lost := errors.New("no quorum")
		var fails error
		l := New(Options{Propose: func(ctx context.Context, c []byte) ([]byte, error) {
			if fails != nil {
				<-ctx.Done()
				return nil, fails
			}
			return s.Apply(c), nil
		}})
		require.NoError(t, l.Put(t.Context(), "a", []byte("1")))
		fails = lost
		var waits sync.WaitGroup
		waits.Go(func() { require.ErrorIs(t, l.Put(t.Context(), "a", []byte("2")), lost) })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, l.Put(ctx, "a", []byte("3")), context.DeadlineExceeded) // A waiting caller may give up.
		waits.Wait()
		fails = nil
		require.NoError(t, l.Put(t.Context(), "b", []byte("1")))
		require.Equal(t, "1", string(s.Get("a"))) // A withdrawn change is not applied later.
		require.ErrorIs(t, l.Put(t.Context(), "c", make([]byte, RaisedMaxBytes)), ErrFull)
		require.ErrorContains(t, l.Put(t.Context(), "", nil), "are corrupt")
	})
}

// A node that replays the log must refuse the same lists as the nodes that have applied it before.
func TestCommandsKeepTheLimitOfTheirVersion(t *testing.T) {
	testenv.NoRace(t)
	s := NewState()
	fill := func(commandVersion byte) (accepted int) {
		for ; ; accepted++ {
			e := entry{fmt.Sprint(commandVersion, "/", accepted), make([]byte, 1<<20-100)}
			if result := s.Apply(appendEntries(nil, commandVersion, 1, slices.Values([]entry{e}))); status(result[1]) != taken {
				return accepted
			}
		}
	}
	require.Equal(t, 16, fill(version))
	require.Equal(t, 16, fill(raisedVersion))

	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	restored := NewState()
	require.NoError(t, restored.Restore(snapshot))
	require.True(t, maps.EqualFunc(maps.Collect(s.All()), maps.Collect(restored.All()), bytes.Equal))
}

func TestReplaceCompares(t *testing.T) {
	s := NewState()
	var commands [][]byte
	l := New(Options{Propose: func(_ context.Context, command []byte) ([]byte, error) {
		commands = append(commands, command)
		return s.Apply(command), s.Reads(command)
	}})
	first, second := []byte("first"), []byte("second")
	require.NoError(t, l.Put(t.Context(), "a", first))
	require.ErrorIs(t, l.Replace(t.Context(), "a", second, 0), ErrChanged)
	require.ErrorIs(t, l.Replace(t.Context(), "a", nil, Checksum(second)), ErrChanged)
	require.Equal(t, first, s.Get("a"))
	require.NoError(t, l.Replace(t.Context(), "a", second, Checksum(first)))
	require.Equal(t, []byte{version, byte(taken)}, s.Apply(commands[len(commands)-1]), "a command may be proposed twice")
	require.NoError(t, l.Put(t.Context(), "a", first))
	require.Equal(t, first, s.Get("a"))
}

func TestFixtureWithConditions(t *testing.T) {
	written, err := os.ReadFile("testdata/v3/command")
	require.NoError(t, err)
	s := NewState()
	require.Equal(t, []byte{version, byte(taken), byte(changed), byte(taken)}, s.Apply(written))
	require.Equal(t, map[string][]byte{"a": []byte("y")}, maps.Collect(s.All()))
}
