package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

var (
	epochOne = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	clusterA = placement.NodeID{0: 0xa}
	clusterB = placement.NodeID{0: 0xb}
)

func node(i int) placement.Node {
	return placement.Node{ID: placement.NodeID{15: byte(i)}, Name: fmt.Sprint("n", i), Zone: fmt.Sprint("z", i%3), Weight: 1}
}

func alive(i int) member { return member{Node: node(i), alive: true, published: true, since: epochOne} }

func foreign(i int) member {
	m := alive(i)
	m.foreign = "version 9"
	return m
}

func dead(i int, since time.Time) member { return member{Node: node(i), published: true, since: since} }

func at(addr string, m member) member {
	m.addr = addr
	return m
}

func renamed(i int, name string) member {
	m := alive(i)
	m.Name = name
	return m
}

// bringing returns a node of no cluster that has samples.
func bringing(i int) member {
	m := alive(i)
	m.brings = true
	return m
}

// silent returns a node that has not published its cluster ID yet.
func silent(i int) member { return member{Node: node(i), alive: true, since: epochOne} }

func of(clusterID placement.NodeID, m member) member {
	m.clusterID = clusterID
	return m
}

func TestFound(t *testing.T) {
	for _, tc := range []struct {
		name    string
		self    int
		members []member
		expect  int
		with    int
	}{
		{"alone", 1, []member{alive(1)}, 1, 1},
		{"waits to be taken in", 1, []member{alive(1), alive(2)}, 0, 0},
		{"too few", 1, []member{alive(1), alive(2)}, 3, 0},
		{"who speaks otherwise doesn't count", 1, []member{alive(1), alive(2), foreign(3)}, 3, 0},
		{"the dead don't count", 1, []member{alive(1), alive(2), dead(3, epochOne)}, 3, 0},
		{"the first of enough", 1, []member{alive(1), alive(2), alive(3)}, 3, 3},
		{"not the second", 2, []member{alive(1), alive(2), alive(3)}, 3, 0},
		{"more than enough", 1, []member{alive(1), alive(2), alive(3), alive(4)}, 3, 4},
		{"one that has not told", 1, []member{alive(1), alive(2), silent(3)}, 3, 0},
		{"there is a cluster", 1, []member{alive(1), alive(2), of(clusterA, alive(3))}, 3, 0},
		{"one brings samples", 2, []member{alive(1), bringing(2), alive(3)}, 3, 1},
		{"another brings samples", 1, []member{alive(1), bringing(2), alive(3)}, 3, 0},
		{"two bring samples", 1, []member{bringing(1), bringing(2), alive(3)}, 3, 0},
		{"there was one", 1, []member{alive(1), of(clusterA, dead(2, epochOne))}, 1, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			with, ok := bootstrapNodes(node(tc.self).ID, tc.members, tc.expect)
			require.Equal(t, tc.with > 0, ok)
			if ok {
				require.Len(t, with, tc.with)
			}
		})
	}
}

func TestOutside(t *testing.T) {
	require.Empty(t, outside(nil, []member{alive(1), bringing(2)}), "the node with samples creates the cluster")
	require.Equal(t, []string{"n2", "n3"}, outside(nil, []member{alive(1), bringing(3), bringing(2)}))
	there := []member{of(clusterA, alive(1)), bringing(2)}
	require.Equal(t, []string{"n2"}, outside(nil, there))
	p, err := placement.Bootstrap(1, 1, []placement.Node{node(2)})
	require.NoError(t, err)
	require.Empty(t, outside(p, there), "the node has created the cluster")
}

func TestDecide(t *testing.T) {
	base, err := placement.Bootstrap(4, 2, []placement.Node{node(1), node(2), node(3)})
	require.NoError(t, err)
	base = base.StartForwarding().GroupIfFree()
	now := epochOne.Add(time.Hour)
	want := wanted{factor: 2, hold: 5 * time.Minute, moves: 1}
	three := []member{of(clusterA, alive(1)), of(clusterA, alive(2)), of(clusterA, alive(3))}
	with := func(i int, m member) []member {
		list := append([]member(nil), three...)
		list[i-1] = m
		return list
	}
	moved := node(2)
	moved.Zone = "elsewhere"
	for _, tc := range []struct {
		name    string
		members []member
		want    wanted
		why     string
	}{
		{"nothing to do", three, want, ""},
		{"a node that is new", append(three[:3:3], alive(4)), want, "node n4 has joined, is back, or has changed its name, zone or weight"},
		{"one that has not told", append(three[:3:3], silent(4)), want, ""},
		{"one of another cluster", append(three[:3:3], of(clusterB, alive(4))), want, ""},
		{"one that brings samples", append(three[:3:3], bringing(4)), want, ""},
		{"one in another zone", with(2, member{Node: moved, alive: true, published: true, clusterID: clusterA}), want, "node n2 has joined, is back, or has changed its name, zone or weight"},
		{"one away for a moment", with(2, of(clusterA, dead(2, now.Add(-5*time.Minute+1)))), want, ""},
		{"one away for long", with(2, of(clusterA, dead(2, now.Add(-5*time.Minute)))), want, "node n2 was unreachable for 5m0s"},
		{
			"one whose address another has", append(with(2, at("a:1", of(clusterA, dead(2, now)))), at("a:1", renamed(4, "n2"))), want,
			"node n2 has lost its data directory: a new node takes its place",
		},
		{
			"one that another replaces by name", append(with(2, at("a:1", of(clusterA, dead(2, now)))), replacing(at("b:1", renamed(4, "n2")))), want,
			"node n2 has lost its data directory: a new node takes its place",
		},
		{
			"a living one is not replaced by name", append(three[:3:3], replacing(renamed(4, "n2"))), want,
			"node n2 has joined, is back, or has changed its name, zone or weight",
		},
		{
			"one whose name another has", append(with(2, at("a:1", of(clusterA, dead(2, now)))), at("b:1", renamed(4, "n2"))), want,
			"node n2 has joined, is back, or has changed its name, zone or weight",
		},
		{"one whose address a stranger has", append(with(2, at("a:1", of(clusterA, dead(2, now)))), of(clusterB, at("a:1", renamed(4, "n2")))), want, ""},
		{"unknown and dead", append(three[:3:3], dead(4, epochOne)), want, ""},
		{"another factor", three, wanted{factor: 3, hold: time.Minute, moves: 1}, "the replication factor changes to 3"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, ok := decide(now, base, clusterA, tc.members, tc.want)
			require.Equal(t, tc.why != "", ok, s.why)
			require.Equal(t, tc.why, s.why)
			if ok {
				require.Equal(t, base.Epoch+1, s.next.Epoch)
			}
		})
	}
}

// A question for which there was nothing to do is another one as soon as there may be something.
func TestQuestionsChange(t *testing.T) {
	p, err := placement.Bootstrap(4, 3, []placement.Node{node(1), node(2), node(3)})
	require.NoError(t, err)
	p = p.StartForwarding().GroupIfFree()
	now, want := epochOne.Add(time.Hour), wanted{factor: 3, hold: 5 * time.Minute, moves: 1}
	members := func(since time.Time) []member {
		return []member{of(clusterA, alive(1)), of(clusterA, dead(2, since)), of(clusterA, alive(3))}
	}
	rest := newDecisionInput(now, p, clusterA, members(now), want)
	_, ok := decide(now, p, clusterA, members(now), want)
	require.False(t, ok)
	require.True(t, rest.equal(newDecisionInput(now.Add(5*time.Minute-1), p, clusterA, members(now), want)))

	later := now.Add(5 * time.Minute)
	require.False(t, rest.equal(newDecisionInput(later, p, clusterA, members(now), want)), "the hold time has passed")
	_, ok = decide(later, p, clusterA, members(now), want)
	require.True(t, ok)
	require.False(t, rest.equal(newDecisionInput(now, p, clusterA, members(now)[:2], want)))
	require.False(t, rest.equal(newDecisionInput(now, p, clusterA, members(now), wanted{factor: 3, hold: 5 * time.Minute, moves: 1, sound: true})))
	next, err := p.Lose(node(2).ID)
	require.NoError(t, err)
	require.False(t, rest.equal(newDecisionInput(now, next, clusterA, members(now), want)))
}

// The placement settles step by step, and a returning node is active again.
func TestDecideComesToRest(t *testing.T) {
	p, err := placement.Bootstrap(4, 2, []placement.Node{node(1), node(2), node(3)})
	require.NoError(t, err)
	now, want := epochOne.Add(time.Hour), wanted{factor: 2, hold: 5 * time.Minute, moves: 1}
	settle := func(members ...member) {
		for range 200 {
			s, ok := decide(now, p, clusterA, members, want)
			if !ok {
				moves := p.Moves()
				if len(moves) == 0 {
					return
				}
				if p, err = p.Filled(moves[0].To, moves[0].Shard); err != nil {
					t.Fatal(err)
				}
				continue
			}
			p = s.next
		}
		t.Fatal("the placement does not settle")
	}
	state := func(i int) placement.State {
		n, _ := p.Node(node(i).ID)
		return n.State
	}
	settle(alive(1), alive(2), dead(3, epochOne))
	require.Equal(t, placement.Lost, state(3))
	all, _ := p.Holding(node(3).ID)
	require.Zero(t, all)
	settle(alive(1), alive(2), alive(3))
	require.Equal(t, placement.Active, state(3))
	all, _ = p.Holding(node(3).ID)
	require.InDelta(t, 32.0/3, all, 1)

	p, err = p.Drain(node(1).ID)
	require.NoError(t, err)
	settle(alive(1), alive(2), alive(3))
	require.Equal(t, placement.Draining, state(1), "a draining node is not added again")
	all, _ = p.Holding(node(1).ID)
	require.Zero(t, all)
}

func replacing(m member) member {
	m.replacesByName = true
	return m
}
