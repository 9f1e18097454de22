package consensus

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// All nodes restart. Before they reach each other, each one has its old state.
func TestRestart(t *testing.T) {
	for _, inOrder := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			r := newTestCluster(t)
			r.tune = func(o *Options) { o.SnapshotEntries, o.TrailingEntries, o.SnapshotInterval = 20, 5, time.Second }
			r.bootstrap(3)
			all := commands(1, 50)
			for _, c := range all {
				r.nodes[1].propose(c)
			}
			r.agree(all, 1, 2, 3)
			time.Sleep(5 * time.Second) // Time for a snapshot.
			more := commands(51, 10)
			for _, c := range more {
				r.nodes[2].propose(c)
			}
			all = append(all, more...)
			r.agree(all, 1, 2, 3)
			for n := 1; n <= 3; n++ {
				if inOrder {
					r.nodes[n].stop()
				} else {
					r.nodes[n].kill()
				}
			}
			first := r.start(1)
			// The last commit index is saved with the next entries, so the last few commands may be missing.
			had := first.state.all()
			require.GreaterOrEqual(t, len(had), 58)
			require.Equal(t, all[:len(had)], had)
			r.start(2)
			r.start(3)
			r.agree(all, 1, 2, 3)
			r.nodes[3].propose("again")
			r.agree(append(all, "again"), 1, 2, 3)
			r.stopAll()
		})
	}
}

func TestFarBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		r.tune = func(o *Options) { o.SnapshotEntries, o.TrailingEntries, o.SnapshotInterval = 20, 5, time.Second }
		r.bootstrap(3)
		defer r.stopAll()
		r.nodes[1].propose("first")
		r.agree([]string{"first"}, 1, 2, 3)
		behind := 1
		if r.leader().n == 1 {
			behind = 2
		}
		r.nodes[behind].kill()
		all := commands(1, 100)
		for _, c := range all {
			r.nodes[3].propose(c)
		}
		leader := r.leader(slices.DeleteFunc([]int{1, 2, 3}, func(n int) bool { return n == behind })...)
		until(t, "the log to be shortened", func() bool {
			first, err := leader.store.FirstIndex()
			return err == nil && first > 50
		})
		r.start(behind)
		all = append([]string{"first"}, all...)
		r.agree(all, 1, 2, 3)
		require.NotNil(t, r.nodes[behind].store.snapshots.newest.meta)

		// The same once more, from the received snapshot.
		r.nodes[behind].stop()
		require.Equal(t, all, r.start(behind).state.all())
		r.nodes[behind].propose("last")
		r.agree(append(all, "last"), 1, 2, 3)
	})
}

func TestLostQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		r.bootstrap(3)
		defer r.stopAll()
		r.nodes[1].propose("before")
		r.agree([]string{"before"}, 1, 2, 3)
		r.nodes[2].kill()
		r.nodes[3].kill()
		for range 2 {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			began := time.Now()
			_, err := r.nodes[1].Propose(ctx, "list", []byte("lost"))
			cancel()
			require.True(t, errors.Is(err, ErrLost) || errors.Is(err, ErrNoLeader), "%v", err)
			require.LessOrEqual(t, time.Since(began), 5*time.Second)
		}
		require.Equal(t, []string{"before"}, r.nodes[1].state.all())
		until(t, "the leader to step down", func() bool { _, ok := r.nodes[1].Leader(); return !ok && !r.nodes[1].Leading() })
		r.start(2)
		r.nodes[2].propose("after")
		until(t, "the proposal", func() bool { return slices.Contains(r.nodes[1].state.all(), "after") })
	})
}

// A node that shuts down hands over its leadership first, so that there is a new leader at once.
func TestHandOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		leader := r.bootstrap(3)
		defer r.stopAll()
		leader.stop()
		began := time.Now()
		var others []int
		for n := range r.nodes {
			if n != leader.n {
				others = append(others, n)
			}
		}
		r.leader(others...)
		require.Less(t, time.Since(began), time.Second)
		r.start(leader.n)
		r.nodes[leader.n].propose("back")
	})
}

func TestRefusals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		r.tune = func(o *Options) { o.MaxCommandBytes, o.MaxProposals = 100, 2 }
		leader := r.bootstrap(2)
		defer r.stopAll()
		follower := r.nodes[3-leader.n]
		ctx := context.Background()
		for _, x := range []*node{leader, follower} {
			_, err := x.Propose(ctx, "nobody's", nil)
			require.ErrorIs(t, err, ErrUnknownState)
			_, err = x.Propose(ctx, "list", make([]byte, 101))
			require.ErrorIs(t, err, ErrTooLarge)
		}
		// The leader checks the command itself.
		for request, want := range map[string]error{
			string(appendRequest(nil, propose, appendCommand(nil, "list", make([]byte, 101)))): ErrTooLarge,
			string(appendRequest(nil, propose, appendCommand(nil, "nobody's", nil))):           ErrUnknownState,
		} {
			response, err := leader.Forwarded(ctx, []byte(request))
			require.NoError(t, err)
			_, err = decodeResponse(response)
			require.ErrorIs(t, err, want)
		}
		response, err := follower.Forwarded(ctx, appendRequest(nil, propose, appendCommand(nil, "list", []byte("x"))))
		require.NoError(t, err)
		_, err = decodeResponse(response)
		require.ErrorIs(t, err, ErrNoLeader)
		for _, bad := range [][]byte{nil, {version}, {9, propose}, {version, 7}, {version, propose, 9}} {
			_, err = leader.Forwarded(ctx, bad)
			require.Error(t, err)
		}

		follower.host.setDown(true)
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		lost := make(chan error, 2)
		for range 2 {
			go func() { _, err := leader.Propose(ctx, "list", []byte("x")); lost <- err }()
		}
		synctest.Wait()
		_, err = leader.Propose(ctx, "list", []byte("one too many"))
		require.ErrorIs(t, err, ErrBusy)
		require.ErrorIs(t, <-lost, ErrLost)
		require.ErrorIs(t, <-lost, ErrLost)
		follower.host.setDown(false)
		require.Empty(t, leader.places)
	})
}

func TestClosed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		x := r.bootstrap(1)
		r.stopAll()
		_, err := x.Propose(context.Background(), "list", []byte("x"))
		require.ErrorIs(t, err, ErrClosed)
		require.ErrorIs(t, x.SetServers(context.Background(), x.Servers()), ErrNotLeader)
		require.Error(t, x.Run(context.Background()))
		require.ErrorIs(t, x.Bootstrap([]Server{{ID: id(1), Addr: addr(1), Voter: true}}), ErrClosed)
	})
}

func TestBootstrapRefuses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		r.start(1)
		defer r.stopAll()
		me := Server{ID: id(1), Addr: addr(1), Voter: true}
		for _, bad := range [][]Server{
			nil,
			{{ID: id(1), Addr: addr(1)}},
			{{ID: id(2), Addr: addr(2), Voter: true}},
			{me, {ID: id(1), Addr: addr(2)}},
			{me, {ID: id(2)}},
			{me, {Addr: addr(2)}},
		} {
			err := r.nodes[1].Bootstrap(bad)
			require.Error(t, err)
			require.NotErrorIs(t, err, ErrBootstrapped)
		}
		until(t, "Raft to run", func() bool { return r.nodes[1].Bootstrap([]Server{me}) == nil })
		r.leader()
	})
}

// A node that can't read a command leaves the group, since it would get another state than the others.
func TestNewerCommand(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		r.tune = func(o *Options) { o.States["list"].(*list).newer = o.ID != id(3) }
		r.bootstrap(3)
		if r.leader().n == 3 {
			r.nodes[3].kill()
			r.leader(1, 2)
			r.start(3)
			until(t, "node 3 to follow", func() bool { l, ok := r.nodes[3].Leader(); return ok && l.ID != id(3) })
		}
		r.nodes[1].propose("newer than you know")
		until(t, "node 3 to halt", func() bool { return r.nodes[3].Halted() != nil })
		err := r.nodes[3].Halted()
		require.ErrorIs(t, err, errNewer)
		require.ErrorContains(t, err, `to state "list": written by newer software`)
		r.nodes[2].propose("goes on")
		require.Empty(t, r.nodes[3].state.all())
		r.stopAll()
	})
}

// A node whose software lacks a state leaves the group, with an error that names the state.
func TestUnknownState(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		r.tune = func(o *Options) {
			if o.ID == id(3) {
				delete(o.States, "other")
			}
		}
		r.bootstrap(3)
		if r.leader().n == 3 { // The leader must know the state.
			r.nodes[3].kill()
			r.leader(1, 2)
			r.start(3)
			until(t, "node 3 to follow", func() bool { l, ok := r.nodes[3].Leader(); return ok && l.ID != id(3) })
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		_, err := r.nodes[1].Propose(ctx, "other", []byte("new"))
		require.NoError(t, err)
		require.ErrorIs(t, <-r.nodes[3].done, ErrUnknownState)
		require.NoError(t, r.nodes[3].Close())
		delete(r.nodes, 3)
		r.nodes[2].propose("goes on")
		r.stopAll()
	})
}

// Two of three nodes are lost for good. The third one replaces the group, and has all committed commands. The others
// are a quorum of the old group, but commit nothing when they return, and follow.
func TestRefound(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		r.tune = func(o *Options) { o.SnapshotEntries, o.TrailingEntries, o.SnapshotInterval = 20, 5, time.Second }
		r.bootstrap(3)
		all := commands(1, 50)
		for _, c := range all {
			r.nodes[1].propose(c)
		}
		r.agree(all, 1, 2, 3)
		r.nodes[1].kill()
		late := "without the first"
		r.leader(2, 3).propose(late)
		r.agree(append(slices.Clone(all), late), 2, 3)
		r.nodes[2].kill()
		r.nodes[3].kill()

		fs := r.nodes[1].fs
		for range 2 { // The second time as after an interruption.
			x := &node{t: t, n: 1, fs: fs, state: &list{}, other: &list{}, host: r.net.listen(addr(1))}
			g, err := Open(r.options(x))
			require.NoError(t, err)
			require.NoError(t, g.Rebootstrap(Server{ID: id(1), Addr: addr(1), Voter: true}, "", func() error {
				require.Equal(t, all, x.state.all())
				return nil
			}))
			require.NoError(t, g.Close())
		}
		r.start(1)
		r.leader(1)
		require.Equal(t, "1", text(r.nodes[1].Servers()))
		r.nodes[1].propose("anew")
		all = append(all, "anew")

		r.start(4) // A new node joins at once.
		r.set("1 4-")
		r.agree(all, 1, 4)

		for n := 2; n <= 3; n++ {
			r.start(n)
		}
		for n := 2; n <= 3; n++ {
			require.ErrorIs(t, <-r.nodes[n].done, ErrOutdated)
			require.NoError(t, r.nodes[n].Close())
			require.Empty(t, r.start(n).state.all())
		}
		r.set("1 2 3 4-")
		r.agree(all, 1, 2, 3, 4)
		r.nodes[3].propose("together")
		r.agree(append(all, "together"), 1, 2, 3, 4)
		r.stopAll()
	})
}

func TestRefoundRefuses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		x := r.start(1)
		defer r.stopAll()
		me := Server{ID: id(1), Addr: addr(1), Voter: true}
		until(t, "Raft to run", func() bool { return x.raft.Load() != nil })
		require.ErrorIs(t, x.Rebootstrap(me, "", func() error { return nil }), ErrClosed)
		empty := &node{t: t, n: 2, fs: newDisk(), state: &list{}, other: &list{}, host: r.net.listen(addr(2))}
		g, err := Open(r.options(empty))
		require.NoError(t, err)
		require.ErrorContains(t, g.Rebootstrap(Server{ID: id(2), Addr: addr(2), Voter: true}, "typo", func() error { return nil }), `unknown state "typo"`)
		require.NoError(t, g.Close())
	})
}
