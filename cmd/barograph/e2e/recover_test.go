//go:build !race

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Two of three machines are lost for good. The third node continues alone with all acknowledged samples, a new node
// takes over the replicas of the lost ones, and a lost node that returns after all follows.
func TestQuorumIsLostForGood(t *testing.T) {
	testenv.Long(t)
	beside(t)
	r := newRegion(t, 3)
	load := &regionLoad{t: t, first: time.Now().Add(-30 * time.Minute).UnixMilli()}
	load.nodes.Store(&r.nodes)
	s := &sender{id: 7}
	const batches = 50
	for i := range int64(batches) {
		load.mustWrite(load.node(int(i)), s.request(load.first+i))
	}
	eventually(t, time.Minute, "all nodes have all samples", r.whole)
	out, err := r.try(r.nodes[0], "recover", "--lost-for-good")
	require.Error(t, err)
	require.Contains(t, out, "most voters are alive")

	left, lost := r.nodes[0], r.nodes[1:]
	for _, n := range lost {
		n.kill()
	}
	eventually(t, 30*time.Second, "the node notices that the others are lost", func() bool {
		out, _ = r.try(left, "recover")
		return !strings.Contains(out, "most voters are alive")
	})
	require.Contains(t, out, "not confirmed")
	require.Contains(t, r.command(left, "recover", "--lost-for-good"), "Restart that node")
	require.Zero(t, left.terminate())
	r.launch(left)
	r.ready(left)
	for _, n := range lost {
		r.forget(n)
	}
	r.nodes = []*regionNode{left}
	fresh := r.add()
	r.launch(fresh)
	r.ready(fresh)
	eventually(t, 2*time.Minute, "the new node has replicas", func() bool {
		whole, _ := r.replicas(left, fresh.name)
		return whole > 0
	})

	back := lost[0]
	r.launch(back)
	select {
	case <-back.done:
	case <-time.After(time.Minute):
		t.Fatal("a node that was removed continues")
	}
	log, err := os.ReadFile(filepath.Join(r.dir, back.name+".log"))
	require.NoError(t, err)
	require.Contains(t, string(log), "the Raft group was replaced without this node: restart it")
	r.launch(back)
	r.ready(back)
	for _, n := range []*regionNode{left, fresh, back} {
		eventually(t, time.Minute, n.name+" has all samples", func() bool {
			got, err := load.count(t.Context(), n)
			return err == nil && got == batches
		})
	}
}
