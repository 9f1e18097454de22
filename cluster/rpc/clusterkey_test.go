package rpc

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// keyedNode is a node with cluster keys.
type keyedNode struct {
	*secureNode
	keyFile string
}

func startKeyed(t *testing.T, o Options, number byte, keys string) *keyedNode {
	n := &keyedNode{secureNode: &secureNode{said: &log{}}, keyFile: filepath.Join(t.TempDir(), "cluster.key")}
	require.NoError(t, os.WriteFile(n.keyFile, []byte(keys), 0o600))
	store, err := trust.Open(trust.Options{ClusterKeyFile: n.keyFile})
	require.NoError(t, err)

	o.Identity, o.Logger = identity(number), slog.New(slog.NewTextHandler(n.said, nil))
	o.ServerTLS, o.ClientTLS, o.Trusted = store.ServerTLS, store.ClientTLS, store.Trusted
	n.store, n.node = store, startOpts(t, o)
	return n
}

func (n *keyedNode) setKeys(t *testing.T, keys string) {
	require.NoError(t, os.WriteFile(n.keyFile, []byte(keys), 0o600))
	require.NoError(t, n.store.Reload())
}

func (n *secureNode) echo(t *testing.T, to *secureNode) error {
	_, err := n.Call(soon(t), to.peer, "echo", nil)
	return err
}

func TestClusterKey(t *testing.T) {
	key, other := trust.NewClusterKey(), trust.NewClusterKey()
	member := startKeyed(t, Options{}, 1, key)
	require.NoError(t, startKeyed(t, Options{}, 2, key).echo(t, member.secureNode))

	for _, c := range []struct {
		stranger             *secureNode
		learns, memberLearns string
	}{
		{startSecure(t, 3, nil, ""), wordsSecured, "takes only connections secured by TLS"},
		{startKeyed(t, Options{}, 4, other).secureNode, "it uses the cluster key", "does not trust this node's certificate or cluster key"},
		{startKeyed(t, Options{}, 5, other+key).secureNode, "does not trust this node's certificate or cluster key", "it uses the cluster key"},
		{startSecure(t, 6, trusttest.NewCA(t, "theirs"), ""), `"CN=Barograph cluster key"`, "bad certificate"},
	} {
		require.ErrorContains(t, c.stranger.echo(t, member.secureNode), c.learns)
		eventually(t, func() bool { return strings.Contains(member.said.String(), c.memberLearns) })
		require.Error(t, member.echo(t, c.stranger))
	}
}

// A node that has only the retired key also loses the connections that it had, in both directions.
func TestRetiredClusterKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		simulated := Options{Network: simnet.New(1).Host("nodes"), Listen: "nodes:0"}
		old, fresh := trust.NewClusterKey(), trust.NewClusterKey()
		a, b, stale := startKeyed(t, simulated, 1, old), startKeyed(t, simulated, 2, old), startKeyed(t, simulated, 3, old)
		require.NoError(t, a.echo(t, stale.secureNode))
		require.NoError(t, stale.echo(t, a.secureNode))

		for _, keys := range []string{old + fresh, fresh + old, fresh} {
			for _, n := range []*keyedNode{a, b} {
				require.NoError(t, stale.echo(t, a.secureNode), "its key is still accepted")
				if n.setKeys(t, keys); keys == fresh {
					break
				}
				require.NoError(t, freshCall(t, a.secureNode, b.secureNode))
				require.NoError(t, freshCall(t, b.secureNode, a.secureNode))
			}
		}

		time.Sleep(retireTime)
		synctest.Wait()
		require.Error(t, stale.echo(t, a.secureNode))
		require.Error(t, a.echo(t, stale.secureNode))
		require.NoError(t, b.echo(t, a.secureNode))
	})
}
