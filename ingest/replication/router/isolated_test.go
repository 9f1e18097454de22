package router

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIsolated(t *testing.T) {
	g := newRegion(t, found(t, 3, 3, 1), nil)
	require.False(t, g.Isolated())
	g.peers[id(1)].set(func(p *peer) { p.gone = true })
	require.False(t, g.Isolated(), "two replicas are a quorum")
	g.peers[id(2)].set(func(p *peer) { p.refuse = errors.New("down") })
	require.True(t, g.Isolated())

	unreplicated := newRegion(t, found(t, 1, 2, 1), nil)
	unreplicated.peers[id(1)].set(func(p *peer) { p.gone = true })
	require.False(t, unreplicated.Isolated())
}
