package main

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A deployment starts empty nodes with some flags, and returns one of them.
type deployment func(t *testing.T, args ...string) *process

func oneNode(t *testing.T, args ...string) *process {
	t.Helper()
	return serving(t, t.TempDir(), args...)
}

// threeNodes keeps two replicas of each shard, so that no node has all series.
func threeNodes(t *testing.T, args ...string) *process {
	t.Helper()
	var nodes []*process
	var join string
	for i := range 3 {
		host := loopback.Host()
		gossip := loopback.At(host)
		join = cmp.Or(join, gossip)
		nodes = append(nodes, launched(t, slices.Concat([]string{
			"serve", "--storage.path=" + t.TempDir(), fmt.Sprint("--node.name=n", i),
			"--cluster.name=test", "--cluster.trusted-network", "--cluster.bootstrap-expect=3", "--cluster.shards=16", "--cluster.replication-factor=2",
			"--cluster.join=" + join, "--cluster.gossip-address=" + gossip, "--cluster.rpc-address=" + loopback.At(host),
		}, args)...))
	}
	for _, p := range nodes {
		require.Eventually(t, func() bool { return p.get("/-/ready?whole=true") != "" }, patience, 20*time.Millisecond, "%s", p.log)
	}
	return nodes[0]
}

func TestImportIntoAClusterContinuesTheSeriesOfRemoteWrite(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	importContinuesTheSeriesOfRemoteWrite(t, threeNodes)
}

func TestImportOfADirectoryMakesNoSecondCopyInACluster(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	importOfADirectoryMakesNoSecondCopy(t, threeNodes)
}

func TestCommandsCheckTheSizeLimitOfACluster(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	commandsCheckTheSizeLimit(t, threeNodes)
}
