package rpc

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A link that is used every 15 s carries nothing in between, and one that is not used carries few pings.
func TestUnusedLinkIsQuiet(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPipes()
		a, b := pipeNode(t, p, 1), pipeNode(t, p, 2)
		_, err := a.Call(soon(t), b.peer, "echo", nil)
		require.NoError(t, err)
		traffic := func() int {
			synctest.Wait()
			return value(a.metrics.sent) + value(a.metrics.received)
		}
		before := traffic()
		time.Sleep(15 * time.Second)
		require.Equal(t, before, traffic())
		time.Sleep(40 * time.Second)
		require.LessOrEqual(t, traffic()-before, 2*4*headerLen, "two rounds of ping and pong from both sides")
		require.Equal(t, 1, value(a.metrics.links[dialling][Interactive]))
	})
}

// A peer that vanishes while its link has no streams does not keep the link for ever.
func TestUnusedLinkOfDeadCallerEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPipes()
		a := pipeNode(t, p, 1)
		begin := time.Now()
		_, _ = io.Copy(io.Discard, caller(t, p))
		require.Less(t, time.Since(begin), 25*time.Second)
		require.Equal(t, 1, value(a.metrics.lost[lostSilent]))
	})
}

// A dead peer is noticed in time even if the only call to it gives up between two checks of the link.
func TestDeadPeerAfterShortCall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPipes()
		a := pipeNode(t, p, 1)
		p.impostor(t, "dead", func(c net.Conn) {
			welcomes(t, c, 9)
			_, _ = io.Copy(io.Discard, c)
		})
		dead := Peer{id(9), "dead"}
		_, err := a.pool.link(soon(t), dead, Interactive)
		require.NoError(t, err)
		time.Sleep(5*time.Second + 100*time.Millisecond)
		_, err = a.Call(limitedTo(t, 100*time.Millisecond), dead, "echo", nil)
		require.Equal(t, Deadline, CodeOf(err))
		time.Sleep(3 * time.Second)
		require.Equal(t, 1, value(a.metrics.lost[lostSilent]))
	})
}

// A link is not idle while it carries calls, even if none of them is in progress when the link is checked.
func TestShortCallsKeepLinkOpen(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPipes()
		a, b := pipeNode(t, p, 1), pipeNode(t, p, 2)
		time.Sleep(100 * time.Millisecond) // Links are checked at multiples of 500 ms.
		for range 20 {
			_, err := a.Call(soon(t), b.peer, "echo", nil)
			require.NoError(t, err)
			time.Sleep(15 * time.Second)
		}
		require.Equal(t, 1, value(a.metrics.dials))

		time.Sleep(a.opts.Idle)
		require.Zero(t, value(a.metrics.links[dialling][Interactive]))
	})
}

// A peer that closes an unused link may have heard nothing on it, which is a reason to probe that peer.
func TestClosedUnusedLinkIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPipes()
		a := pipeNode(t, p, 1)
		p.impostor(t, "deaf", func(c net.Conn) {
			welcomes(t, c, 9)
			time.Sleep(5 * time.Second)
			_ = c.Close()
		})
		_, err := a.pool.link(soon(t), Peer{id(9), "deaf"}, Interactive)
		require.NoError(t, err)
		require.Empty(t, a.TakeFailed())

		time.Sleep(6 * time.Second)
		require.Contains(t, a.TakeFailed(), id(9))
		require.Zero(t, value(a.metrics.lost[lostBroken]), "no request has failed")
	})
}
