package gossip_test

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// afterPowerCut returns a fleet of three stopped nodes, which remember each other's addresses. From now on, DNS times out.
func afterPowerCut(t *testing.T) (*fleet, gossip.Addresses) {
	f := fleetOf(t, 3)
	remembered := f.nodes[0].Addresses()
	require.Len(t, remembered, 3)
	for _, n := range f.nodes {
		n.stop()
	}
	f.edit = func(o *gossip.Options) {
		o.Remembered = remembered
		o.Verify = func(context.Context, placement.NodeID, netip.AddrPort) bool { return true }
		o.Resolve = func(ctx context.Context, _ string) ([]netip.Addr, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
	}
	return f, remembered
}

func TestRejoinDoesNotWaitForDNS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, remembered := afterPowerCut(t)
		f.start(1, "h1", "dns+peers")
		time.Sleep(time.Minute)
		second := f.start(2, "h2", "dns+peers")
		second.await(t, time.Second, func() bool { return second.count(gossip.Alive) == 2 })
		require.Equal(t, remembered, second.Addresses(), "the node that is still down stays remembered")
	})
}

func TestRejoinWithAdvertisedName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, _ := afterPowerCut(t)
		first := f.start(1, "h1", "dns+peers")
		withoutDNS := f.edit
		f.edit = func(o *gossip.Options) {
			withoutDNS(o)
			o.Advertise, o.RPCAddr = "h2", "h2:11014"
		}
		f.start(2, "h2", "dns+peers")
		first.await(t, 10*time.Second, func() bool { return first.count(gossip.Alive) == 2 })
		require.Equal(t, f.net.Host("h2").IP().String()+":11014", first.member(id(2)).RPCAddr)
	})
}

func TestCopyDoesNotRejoin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, _ := afterPowerCut(t)
		original, copied := f.start(1, "h1"), f.start(2, "staging")
		time.Sleep(time.Minute)
		require.Len(t, original.Members(), 1)
		require.Len(t, copied.Addresses(), 1, "it must not find the cluster after its next restart either")
	})
}
