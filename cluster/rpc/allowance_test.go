package rpc

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const testAllowance = 4 * time.Second

func nodeWithAllowance(t *testing.T, p *pipes) *node {
	return startOpts(t, Options{Identity: identity(1), Network: p, Listen: "a", Allowance: func() time.Duration { return testAllowance }})
}

// A peer that is only slow gets the allowance in addition to the 3 s, and no more.
func TestAllowanceExtendsTimeouts(t *testing.T) {
	for name, peer := range map[string]func(*testing.T, net.Conn){
		"no handshake": func(_ *testing.T, c net.Conn) { _, _ = io.Copy(io.Discard, c) },
		"sends nothing": func(t *testing.T, c net.Conn) {
			welcomes(t, c, 9)
			_, _ = io.Copy(io.Discard, c)
		},
		"reads nothing": func(t *testing.T, c net.Conn) {
			welcomes(t, c, 9)
			for err := error(nil); err == nil; time.Sleep(time.Second) {
				_, err = c.Write(appendFrame(nil, kindPong, 0, nil))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := newPipes()
				a := nodeWithAllowance(t, p)
				p.impostor(t, "slow", func(c net.Conn) { peer(t, c) })

				begin := time.Now()
				_, err := a.Call(soon(t), Peer{id(9), "slow"}, "echo", nil)
				require.Equal(t, Unavailable, CodeOf(err))
				require.ErrorContains(t, err, " 7s")
				require.InDelta(t, 7, time.Since(begin).Seconds(), 0.5)
			})
		})
	}
}

func TestAllowanceExtendsAcceptedHandshakes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPipes()
		a := nodeWithAllowance(t, p)
		c, err := p.Dial(soon(t), a.peer.Addr)
		require.NoError(t, err)
		defer c.Close()

		begin := time.Now()
		_, _ = io.Copy(io.Discard, c)
		require.Equal(t, a.opts.HandshakeTimeout+testAllowance, time.Since(begin))
	})
}
