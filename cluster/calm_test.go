package cluster_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// formed returns a cluster of n nodes.
func formed(t *testing.T, n int) *fleet {
	t.Helper()
	f := newFleet(t)
	f.edit = func(o *cluster.Options) { o.BootstrapExpect = n }
	for i := 1; i <= n; i++ {
		f.start(i, 1)
	}
	f.eventually(time.Minute, "the cluster forms", func() bool { return f.agreed(n) })
	f.edit = func(*cluster.Options) {}
	return f
}

// countWakeUps publishes a change every millisecond for a second, and returns how often the node reacts.
func countWakeUps(t *testing.T, n *testNode) (wakeUps int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-n.Changed():
				wakeUps++
			case <-ctx.Done():
				return
			}
		}
	})
	for i := 0; ctx.Err() == nil; i++ {
		require.NoError(t, n.Publish("test", fmt.Append(nil, i)))
		time.Sleep(time.Millisecond)
	}
	wg.Wait()
	return wakeUps
}

func TestGossipChangesAreCoalesced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		require.InDelta(t, 20, countWakeUps(t, formed(t, 11).nodes[1]), 10, "coalesced for 50 ms")
	})
}

// delayGossip freezes node i for so long that it notices the delay.
func (f *fleet) delayGossip(i int) {
	host := fmt.Sprint("host", i)
	f.net.Pause(host)
	require.NoError(f.t, f.nodes[i].Publish("test", []byte("news"))) // Its gossip only blocks if it has something to send.
	time.Sleep(2 * time.Second)
	f.net.Resume(host)
	time.Sleep(time.Second) // It refutes any suspicion.
}

// The work of reacting to gossip must not keep a cluster overloaded.
func TestDelayedNodesReactLessOften(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := formed(t, 11)
		f.delayGossip(1)
		time.Sleep(4 * time.Second) // Changes of the Raft leader are not coalesced, so an election has to be over.
		require.InDelta(t, 5, countWakeUps(t, f.nodes[1]), 3, "coalesced for 200 ms")

		time.Sleep(30 * time.Second) // The recorded delay halves every 15 s.
		require.InDelta(t, 20, countWakeUps(t, f.nodes[1]), 10, "coalesced for 50 ms again")
	})
}

// Ending the links to slow nodes would make an overloaded cluster repeat its requests, and so keep it overloaded.
func TestDelayedNodesKeepTheirLinks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := formed(t, 3)
		callFrozenNode := func() error {
			const frozenFor = 3500 * time.Millisecond // A healthy cluster waits for 3 s.
			f.net.Pause("host2")
			var resuming sync.WaitGroup
			defer resuming.Wait()
			resuming.Go(func() {
				time.Sleep(frozenFor)
				f.net.Resume("host2")
			})
			_, err := f.nodes[1].Call(t.Context(), nodeID(2), "cluster.placement", nil)
			return err
		}

		f.delayGossip(1)
		require.NoError(t, callFrozenNode())

		time.Sleep(2 * time.Minute) // The recorded delay halves every 15 s.
		require.Equal(t, rpc.Unavailable, rpc.CodeOf(callFrozenNode()))
	})
}

// While the leader waits for an answer, it still notices changes.
func TestBusyLeaderStaysUpToDate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := formed(t, 1)
		f.edit = func(o *cluster.Options) { o.Network = deafRPC{o.Network} }
		f.start(2, 1)
		leader := f.nodes[1]
		f.eventually(time.Minute, "node 2 is seen", func() bool { return leader.Alive(nodeID(2)) })
		for i := range 20 {
			changed, begin := leader.Changed(), time.Now()
			require.NoError(t, leader.Publish("test", fmt.Append(nil, i)))
			<-changed
			require.Less(t, time.Since(begin), 100*time.Millisecond)
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// The initial nodes are in the Raft group before the first placement is proposed, so that all receive it together.
func TestInitialNodesAreAddedFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log logged
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.BootstrapExpect, o.Logger = 7, log.logger() }
		for i := 1; i <= 7; i++ {
			f.start(i, 1)
		}
		for founder := f.nodes[1]; ; {
			changed := founder.Changed()
			if founder.Placement() != nil {
				break
			}
			<-changed
		}
		require.Equal(t, 6, log.count(`change="add `))
	})
}

func TestNodesJoinInFewEpochs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log logged
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.Logger = log.logger() }
		f.start(1)
		f.eventually(time.Minute, "the cluster forms", func() bool { return f.agreed(1) })
		for i := 2; i <= 13; i++ {
			f.start(i, 1)
		}
		f.eventually(time.Minute, "all nodes join", func() bool { return f.agreed(13) })
		require.LessOrEqual(t, log.count("has joined"), 3)
	})
}

// deafRPC is a network on which a node gossips, but never accepts a connection for RPC.
type deafRPC struct{ cluster.Network }

func (n deafRPC) Listen(ctx context.Context, addr string) (net.Listener, error) {
	l, err := n.Network.Listen(ctx, addr)
	if err != nil || !strings.HasSuffix(addr, ":11014") {
		return l, err
	}
	return &deafListener{Listener: l, closed: make(chan struct{})}, nil
}

type deafListener struct {
	net.Listener
	closed chan struct{}
	once   sync.Once
}

func (l *deafListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l *deafListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

func TestUnreachableNewcomerHoldsUpNoOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := formed(t, 1)
		f.edit = func(o *cluster.Options) {
			if o.Node.ID == nodeID(2) {
				o.Network = deafRPC{o.Network}
			}
		}
		f.start(2, 1)
		f.eventually(time.Minute, "node 2 is seen", func() bool { return f.nodes[1].Alive(nodeID(2)) })
		f.start(3, 1)
		f.eventually(time.Minute, "node 3 joins", func() bool { return f.state(1, 3) == "active" })
		require.Equal(t, "outside", f.state(1, 2))
	})
}
