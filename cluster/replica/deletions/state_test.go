package deletions

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

func apply(t *testing.T, s *State, command []byte, err error) (uint64, error) {
	t.Helper()
	require.NoError(t, err)
	require.NoError(t, s.Reads(command))
	return Number(s.Apply(command))
}

func add(t *testing.T, s *State, what string) (uint64, error) {
	command, err := Add(Deletion{Mint: -5, Maxt: 1_700_000_000_000, What: json.RawMessage(what)})
	return apply(t, s, command, err)
}

func forget(t *testing.T, s *State, n uint64) {
	command, err := Forget(n)
	_, err = apply(t, s, command, err)
	require.NoError(t, err)
}

func TestState(t *testing.T) {
	s := NewState()
	seen, _, changed := s.Pending()
	require.Empty(t, seen)
	for i := range uint64(3) {
		n, err := add(t, s, `["a"]`)
		require.NoError(t, err)
		require.Equal(t, i+1, n)
	}
	<-changed
	seen, forgotten, _ := s.Pending()
	require.Len(t, seen, 3)
	require.Zero(t, forgotten)
	forget(t, s, 9) // No node can have carried that out.
	forget(t, s, 2)
	forget(t, s, 1)
	require.Len(t, seen, 3, "a returned list never changes")
	left, forgotten, _ := s.Pending()
	require.Equal(t, uint64(2), forgotten)
	require.Equal(t, seen[2:], left)
	n, err := add(t, s, `["b"]`)
	require.NoError(t, err)
	require.Equal(t, uint64(4), n)

	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	again := NewState()
	require.NoError(t, again.Restore(snapshot))
	want, _, _ := s.Pending()
	got, forgotten, _ := again.Pending()
	require.Equal(t, want, got)
	require.Equal(t, uint64(2), forgotten)
	for _, bad := range []string{"x", `{"version":2}`, `{"version":1,"pending":[{"number":7}]}`} {
		require.Error(t, again.Restore([]byte(bad)))
	}
	kept, _, _ := again.Pending()
	require.Equal(t, want, kept, "an error changes nothing")
	require.NoError(t, again.Restore(nil))
	none, _, _ := again.Pending()
	require.Empty(t, none)

	_, err = Number(s.Apply([]byte("nonsense")))
	require.Error(t, err)
	require.Error(t, s.Reads([]byte(`{"version":2}`)))
}

func TestStateIsBounded(t *testing.T) {
	s := NewState()
	_, err := add(t, s, `"`+strings.Repeat("x", MaxBytes)+`"`)
	require.ErrorContains(t, err, "remove nodes")
	for range MaxPending {
		_, err = add(t, s, "1")
		require.NoError(t, err)
	}
	_, err = add(t, s, "1")
	require.ErrorContains(t, err, "there are 1000 deletions")
	forget(t, s, 1)
	_, err = add(t, s, "1")
	require.NoError(t, err)
}

// TestGoldenFormat fixes the bytes of commands and snapshots.
func TestGoldenFormat(t *testing.T) {
	s := NewState()
	var b strings.Builder
	commands := [][]byte{}
	for _, d := range []Deletion{{Mint: 1, Maxt: 2, What: json.RawMessage(`[{"type":0,"name":"a","value":"b"}]`)}, {}} {
		command, err := Add(d)
		require.NoError(t, err)
		commands = append(commands, command)
	}
	command, err := Forget(1)
	require.NoError(t, err)
	for _, command := range append(commands, command) {
		b.Write(append(command, '\n'))
		b.Write(append(s.Apply(command), '\n'))
	}
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	b.Write(append(snapshot, '\n'))
	require.Equal(t, golden.Fixture(t, "testdata/v1.txt", b.String()), b.String())
}

func node(i int) placement.NodeID { return placement.NodeID{15: byte(i)} }

// TestBehind excludes nodes that have not deleted yet from reads, as soon as another replica has.
func TestBehind(t *testing.T) {
	var nodes []placement.Node
	for i := range 3 {
		nodes = append(nodes, placement.Node{ID: node(i + 1), Name: string(rune('a' + i)), Weight: 1})
	}
	p, err := placement.Bootstrap(4, 2, nodes)
	require.NoError(t, err)
	done := map[placement.NodeID]uint64{}
	dead := map[placement.NodeID]bool{}
	look := func() []placement.Gap {
		list := []Deletion{{Number: 6}, {Number: 7, Mint: 10, Maxt: 20, What: json.RawMessage("1")}}
		return Behind(p, list, func(id placement.NodeID) uint64 { return done[id] }, func(id placement.NodeID) bool { return !dead[id] })
	}
	settled := func() uint64 { return Settled(p, func(id placement.NodeID) uint64 { return done[id] }) }
	require.Empty(t, look(), "no node has deleted yet")
	done[node(1)], done[node(2)] = 7, 6
	require.Zero(t, settled())
	stale := look()
	require.Len(t, stale, 2)
	for i, s := range stale {
		require.Equal(t, node(i+2), s.Node)
		require.Equal(t, []int64{10, 20}, []int64{s.Mint, s.Maxt})
		require.NotZero(t, s.Shards.Len())
		for shard := range s.Shards.All() {
			require.True(t, p.Holds(shard, node(1)), "another replica can be read instead")
		}
	}
	dead[node(1)] = true
	require.Empty(t, look(), "the only node that has deleted is dead")
	dead[node(1)], done[node(2)], done[node(3)] = false, 8, 7
	require.Empty(t, look())
	require.Equal(t, uint64(7), settled())
	require.Zero(t, Settled(&placement.Placement{}, nil))
}

func FuzzApply(f *testing.F) {
	f.Add([]byte(`{"version":1,"add":{"mint":1,"maxt":2,"what":[1]}}`), []byte(`{"version":1,"forget":1}`))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		s := NewState()
		s.Apply(a)
		s.Apply(b)
		snapshot, err := s.Snapshot()
		require.NoError(t, err)
		again := NewState()
		require.NoError(t, again.Restore(snapshot))
		other, err := again.Snapshot()
		require.NoError(t, err)
		require.Equal(t, string(snapshot), string(other))
	})
}
