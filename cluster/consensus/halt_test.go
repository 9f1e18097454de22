package consensus

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// faulty is a state with a method that panics.
type faulty struct {
	State
	method string
}

func (f faulty) Apply(command []byte) []byte {
	if f.method == "Apply" {
		panic("a bug")
	}
	return f.State.Apply(command)
}

func (f faulty) Snapshot() ([]byte, error) {
	data, err := f.State.Snapshot()
	if f.method == "Snapshot" && len(data) > 0 {
		panic("a bug")
	}
	return data, err
}

func (f faulty) Restore(snapshot []byte) error {
	if f.method == "Restore" && len(snapshot) > 0 {
		panic("a bug")
	}
	return f.State.Restore(snapshot)
}

// startFaulty returns a group of one node, which has been restarted after a command for its faulty state "other".
func startFaulty(t *testing.T, method string) *testCluster {
	r := newTestCluster(t)
	r.tune = func(o *Options) {
		o.SnapshotEntries, o.SnapshotInterval = 1, time.Second
		o.States["other"] = faulty{o.States["other"], method}
	}
	x := r.bootstrap(1)
	x.propose("before")
	_, _ = x.Propose(t.Context(), "other", []byte("bad")) // It fails if Apply does.
	time.Sleep(5 * time.Second)
	x.stop()

	x = r.start(1)
	until(t, "the node to halt", func() bool { return x.Halted() != nil })
	require.Equal(t, "other", x.Halted().State)
	require.ErrorContains(t, x.Halted(), "panic: a bug")
	require.Equal(t, []string{"before"}, x.state.all())

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err := x.Propose(ctx, "list", []byte("refused"))
	require.ErrorIs(t, err, ErrNoLeader)
	require.Empty(t, x.done, "Run has returned")
	x.stop()
	return r
}

func TestPanicHaltsTheGroup(t *testing.T) {
	for _, method := range []string{"Apply", "Snapshot", "Restore"} {
		t.Run(method+"/fixed release", func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := startFaulty(t, method)
				defer r.stopAll()
				r.tune = nil
				x := r.start(1)
				x.propose("after")
				require.Equal(t, []string{"before", "after"}, x.state.all())
				require.Equal(t, []string{"bad"}, x.other.all())
			})
		})
		t.Run(method+"/reset", func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := startFaulty(t, method)
				defer r.stopAll()
				reset := func(state string) error {
					g, err := Open(r.options(&node{n: 1, fs: r.nodes[1].fs, state: &list{}, other: &list{}, host: r.net.listen(addr(1))}))
					require.NoError(t, err)
					defer g.Close()
					return g.Rebootstrap(Server{ID: id(1), Addr: addr(1), Voter: true}, state, func() error { return nil })
				}
				require.ErrorContains(t, reset("list"), `"other"`)
				require.NoError(t, reset("other"))

				x := r.start(1)
				x.propose("after")
				require.Equal(t, []string{"before", "after"}, x.state.all())
				require.Empty(t, x.other.all())
			})
		})
	}
}

// A version of a later release is no fault of a state: the node must not go on with data that it may misread.
func TestLaterVersionStopsTheGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		x := r.bootstrap(1)
		for _, version := range []uint8{protocol.Current, protocol.Oldest} {
			_, err := x.Propose(t.Context(), protocol.StateName, protocol.Command(version))
			require.NoError(t, err)
			require.EqualValues(t, protocol.Current, x.Version())
		}

		_, err := x.Propose(t.Context(), protocol.StateName, protocol.Command(protocol.Current+1))
		require.Error(t, err)
		require.ErrorIs(t, <-x.done, protocol.ErrTooNew)
		require.NoError(t, x.Close())
	})
}
