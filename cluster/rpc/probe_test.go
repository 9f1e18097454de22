package rpc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

func TestProbeBlamesOnlyTheNetwork(t *testing.T) {
	a, b := start(t, 1), start(t, 2)
	fault, err := a.Probe(t.Context(), b.peer)
	require.NoError(t, err)
	require.Equal(t, NoFault, fault)

	fault, err = a.Probe(t.Context(), Peer{ID: id(3), Addr: b.peer.Addr})
	require.Error(t, err, "the handshake is refused")
	require.Equal(t, NoFault, fault)

	fault, err = a.Probe(t.Context(), Peer{ID: id(3), Addr: loopback.Address()})
	require.Error(t, err)
	require.Equal(t, Rejected, fault)
}
