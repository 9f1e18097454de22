package gossip_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func (f *fleet) filterAll(firewall simnet.Firewall) {
	for _, from := range f.nodes {
		for _, to := range f.nodes {
			f.net.Filter(from.host, to.host, firewall)
		}
	}
}

func TestBlockedUDP(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, deaths := countingFleet(t, 3)
		f.filterAll(simnet.Firewall{UDP: true})
		time.Sleep(time.Minute)
		require.Len(t, f.nodes[0].Faults().WithoutUDP, 2)

		for i := range 30 {
			paused := f.nodes[i%len(f.nodes)].host
			f.net.Pause(paused)
			time.Sleep(800 * time.Millisecond)
			f.net.Resume(paused)
			time.Sleep(7130 * time.Millisecond)
		}
		require.Zero(t, deaths.Load())

		time.Sleep(5 * time.Minute)
		f.net.Pause(f.nodes[2].host)
		f.awaitDeath(5 * time.Second)
		f.net.Resume(f.nodes[2].host)

		f.filterAll(simnet.Firewall{})
		time.Sleep(time.Minute)
		require.Empty(t, f.nodes[0].Faults().WithoutUDP)
	})
}

func TestClustersWithOneNameStayApart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := fleetOf(t, 3)
		for _, n := range f.nodes {
			n.SetClusterID(id(101))
		}
		ours, dead := f.nodes[0], f.nodes[2]
		theirs := f.start(4, "other")
		theirs.SetClusterID(id(102))
		time.Sleep(time.Minute)

		// A new node of the other cluster gets an address that ours keeps trying, and can't reach its own at first.
		dead.stop()
		f.net.Pause(theirs.host)
		newcomer := f.start(5, dead.host, "other:11015")
		time.Sleep(time.Minute)
		require.Equal(t, 1, newcomer.count(gossip.Alive))

		f.net.Resume(theirs.host)
		time.Sleep(time.Minute)
		require.Len(t, newcomer.Members(), 2)
		require.Equal(t, gossip.Alive, theirs.member(newcomer.id).State)
		require.Equal(t, 2, ours.count(gossip.Alive))
		require.NotEmpty(t, newcomer.Faults().Strangers)
	})
}
