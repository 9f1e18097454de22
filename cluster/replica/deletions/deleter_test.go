package deletions

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// nodes are three nodes with a Deleter, of which the first leads. Each knows at once which deletions the others have
// carried out.
type nodes struct {
	t         *testing.T
	state     *State
	placement *placement.Placement
	cleanups  map[int]Cleanups

	mu        sync.Mutex
	changed   chan struct{}
	dead      map[placement.NodeID]bool
	done      map[placement.NodeID]uint64 // as saved on disk
	published map[placement.NodeID]uint64
	deleted   map[placement.NodeID][]string
	dropped   map[placement.NodeID]int
	fail      error
}

func newNodes(t *testing.T) *nodes {
	var all []placement.Node
	for i, name := range []string{"a", "b", "c"} {
		all = append(all, placement.Node{ID: node(i + 1), Name: name, Weight: 1})
	}
	p, err := placement.Bootstrap(2, 2, all)
	require.NoError(t, err)
	return &nodes{
		t: t, state: NewState(), placement: p, changed: make(chan struct{}), dead: map[placement.NodeID]bool{},
		done: map[placement.NodeID]uint64{}, published: map[placement.NodeID]uint64{},
		deleted: map[placement.NodeID][]string{}, dropped: map[placement.NodeID]int{},
	}
}

func (n *nodes) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	close(n.changed)
	n.changed = make(chan struct{})
}

// by returns the deletions of a node.
func (n *nodes) by(i int) []string {
	return look(n, func() []string { return slices.Clone(n.deleted[node(i)]) })
}

func look[T any](n *nodes, f func() T) T {
	n.mu.Lock()
	defer n.mu.Unlock()
	return f()
}

// deleter runs the Deleter of a node until the test ends or stop is called.
func (n *nodes) deleter(i int) (d *Deleter, stop func()) {
	m := member{nodes: n, self: node(i)}
	d, err := New(Options{Self: m.self, State: n.state, Cluster: m, Replica: m, Cleanups: n.cleanups[i], GapsChanged: func() {}})
	require.NoError(n.t, err)
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = d.Run(ctx) })
	return d, func() { cancel(); running.Wait() }
}

// member is the Cluster and the Replica of one node.
type member struct {
	*nodes
	self placement.NodeID
}

func (m member) Placement() *placement.Placement { return m.placement }
func (member) Leader() (placement.NodeID, bool)  { return node(1), true }

func (m member) Changed() <-chan struct{} {
	return look(m.nodes, func() <-chan struct{} { return m.changed })
}

func (m member) Alive(id placement.NodeID) bool {
	return look(m.nodes, func() bool { return !m.dead[id] })
}

func (m member) Propose(_ context.Context, state string, command []byte) ([]byte, error) {
	require.Equal(m.t, Name, state)
	return m.state.Apply(command), nil
}

func (m member) Deleted() map[placement.NodeID]uint64 {
	return look(m.nodes, func() map[placement.NodeID]uint64 { return maps.Clone(m.published) })
}

func (m member) PublishDeleted(number uint64) error {
	m.change(func() { m.published[m.self] = number })
	return nil
}

func (m member) Done() uint64 {
	return look(m.nodes, func() uint64 { return m.done[m.self] })
}

func (m member) Delete(_ context.Context, d Deletion) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fail != nil {
		return m.fail
	}
	m.done[m.self] = d.Number
	m.deleted[m.self] = append(m.deleted[m.self], string(d.What))
	return nil
}

func (m member) Drop(_ context.Context, number uint64, choose func(*series.ShardSet) *series.ShardSet) error {
	all := &series.ShardSet{Bits: m.placement.Bits}
	for s := range m.placement.Shards {
		all.Add(series.Shard(s))
	}
	m.change(func() { m.done[m.self], m.dropped[m.self] = number, choose(all).Len() })
	return nil
}

func some(what string) Deletion {
	return Deletion{Mint: 1, Maxt: 2, What: json.RawMessage(`"` + what + `"`)}
}

// When Delete returns, all living nodes have deleted. A node that was away deletes on its return. Only then is it read
// again, and copied from.
func TestDeleter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNodes(t)
		a, stopA := n.deleter(1)
		defer stopA()
		b, stopB := n.deleter(2)
		defer stopB()
		n.change(func() { n.dead[node(3)] = true })
		require.NoError(t, a.Delete(t.Context(), some("x")))
		require.Equal(t, []string{`"x"`}, n.by(1))
		require.Equal(t, []string{`"x"`}, n.by(2))
		require.True(t, a.UpToDate(node(2)))
		require.NoError(t, b.Fetch(placement.NodeID{}, func() error { return nil }), "the node that has not deleted is dead, so it is not read")

		n.change(func() { n.dead[node(3)] = false })
		require.False(t, a.UpToDate(node(3)))
		for _, from := range []placement.NodeID{node(3), {}} {
			require.ErrorIs(t, b.Fetch(from, func() error { t.Error("samples were fetched from a node that has not deleted them"); return nil }), errBehind)
		}
		require.NoError(t, b.Fetch(node(1), func() error { return nil }))
		require.NotEmpty(t, a.Gaps(n.placement))
		for _, g := range a.Gaps(n.placement) {
			require.Equal(t, node(3), g.Node)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorContains(t, a.Delete(ctx, some("y")), "have not carried it out yet: c")

		c, stopC := n.deleter(3)
		defer stopC()
		time.Sleep(2 * interval)
		require.Equal(t, []string{`"x"`, `"y"`}, n.by(3))
		require.NoError(t, b.Fetch(node(3), func() error { return nil }))
		require.Empty(t, a.Gaps(n.placement))
		pending, forgotten, _ := n.state.Pending()
		require.Empty(t, pending)
		require.Equal(t, uint64(2), forgotten)

		tomorrow := time.Now().Add(24 * time.Hour).UnixMilli()
		require.NoError(t, c.Delete(t.Context(), Deletion{Mint: tomorrow, Maxt: tomorrow, What: json.RawMessage("1")}))
		require.Len(t, n.by(3), 2, "samples of tomorrow don't exist yet")
		require.NoError(t, c.Delete(t.Context(), Deletion{}))
		require.Equal(t, []string{`"x"`, `"y"`, ""}, n.by(1))
	})
}

// A deletion waits until a running fetch has saved its samples.
func TestDeletionDuringAFetch(t *testing.T) {
	n := newNodes(t)
	n.dead[node(2)], n.dead[node(3)] = true, true
	a, stop := n.deleter(1)
	defer stop()
	returned := make(chan error, 1)
	require.NoError(t, a.Fetch(node(1), func() error {
		go func() { returned <- a.Delete(t.Context(), some("x")) }()
		require.Eventually(t, func() bool {
			free := a.fetching.TryRLock() // false while Run waits for the lock
			if free {
				a.fetching.RUnlock()
			}
			return !free
		}, time.Minute, time.Millisecond)
		require.Empty(t, n.by(1))
		return nil
	}))
	require.NoError(t, <-returned)
	require.Equal(t, []string{`"x"`}, n.by(1))
}

// A node that is behind takes no samples, which it would delete later.
func TestNothingIsStoredBeforeADeletion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNodes(t)
		n.fail = errors.New("disk full")
		a, stop := n.deleter(1)
		defer stop()
		stored := uint64(0)
		after := func(number uint64) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return a.After(ctx, number, func(last uint64) error { stored = last; return nil })
		}
		require.ErrorContains(t, after(1), "has not carried out deletion 1", "only the caller knows of it")

		n.change(func() { n.published[node(2)] = 1 })
		require.Equal(t, uint64(1), a.Last())
		require.True(t, a.IsBehind(node(1)))
		require.False(t, a.IsBehind(node(2)))
		require.ErrorIs(t, a.Fetch(node(2), func() error { return nil }), errBehind)
		require.ErrorContains(t, after(0), "has not carried out deletion 1", "gossip has reported it")

		command, err := Add(some("x"))
		require.NoError(t, err)
		n.state.Apply(command)
		time.AfterFunc(10*time.Second, func() { n.change(func() { n.fail = nil }) })
		require.NoError(t, after(0))
		require.Equal(t, uint64(1), stored)
		require.NoError(t, a.Fetch(node(2), func() error { return nil }))
	})
}

func TestDeletionIsTriedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNodes(t)
		n.dead[node(2)], n.dead[node(3)] = true, true
		n.fail = errors.New("no space left on device")
		a, stop := n.deleter(1)
		defer stop()
		returned := make(chan error, 1)
		go func() { returned <- a.Delete(t.Context(), some("x")) }()
		time.Sleep(time.Minute)
		require.Empty(t, returned)
		n.change(func() { n.fail = nil })
		require.NoError(t, <-returned)
	})
}

// If a node missed deletions that are no longer on record, it drops what it has of other nodes' shards.
func TestCatchUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNodes(t)
		for range 3 {
			_, err := add(t, n.state, "1")
			require.NoError(t, err)
		}
		forget(t, n.state, 2)
		replicas, _ := n.placement.Holding(node(1))
		require.Less(t, replicas, len(n.placement.Shards))
		d, stop := n.deleter(1)
		stop()
		n.done[node(1)] = 1
		d.CatchUp(t.Context())
		require.Equal(t, uint64(2), n.done[node(1)])
		require.Equal(t, len(n.placement.Shards)-replicas, n.dropped[node(1)])
		clear(n.dropped)
		d.CatchUp(t.Context())
		require.Empty(t, n.dropped, "the node has caught up")
	})
}

func TestSuperseded(t *testing.T) {
	whole, filling := placement.Replica{Node: node(1)}, placement.Replica{Node: node(1), Filling: true}
	other := placement.Replica{Node: node(2)}
	p := &placement.Placement{Bits: 2, Shards: [][]placement.Replica{{whole}, {other}, {other, filling}, {other, whole}}}
	for _, c := range []struct {
		bits     uint8
		onDisk   []series.Shard
		starting bool
		want     []series.Shard
	}{
		{2, []series.Shard{0, 1, 2, 3}, false, []series.Shard{1}},
		{2, []series.Shard{0, 1, 2, 3}, true, []series.Shard{1, 2}},
		{2, []series.Shard{0, 3}, true, nil},
		{1, []series.Shard{0, 1}, true, nil},
		{3, []series.Shard{0, 2, 3, 5}, true, []series.Shard{2, 3, 5}},
	} {
		onDisk := &series.ShardSet{Bits: c.bits}
		for _, s := range c.onDisk {
			onDisk.Add(s)
		}
		require.Equal(t, c.want, slices.Collect(superseded(p, node(1), onDisk, c.starting).All()))
	}
}

func TestOptions(t *testing.T) {
	_, err := New(Options{Self: node(1), State: NewState()})
	require.ErrorContains(t, err, "the cluster is missing")
}
