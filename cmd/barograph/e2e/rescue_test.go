//go:build !race

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	rescuedSeries = 300
	rescuedCount  = "count(last_over_time(kept[50y]))"
)

// A removed node returns with the last copy of its shards, after the loss was acknowledged. The command of the problem brings every
// sample back.
func TestRescueSnapshotIsImportedByItsCommand(t *testing.T) {
	testenv.Long(t)
	beside(t)
	r := planRegion(t, 3, "--cluster.replication-factor=1")
	r.dir = filepath.Join(r.dir, "an operator's data")
	require.NoError(t, os.Mkdir(r.dir, 0o700))
	r.start()
	r.causeRescueSnapshot()
	r.importRescueSnapshot()
}

// causeRescueSnapshot writes samples, removes the last of three nodes by force, and lets it return with them. It returns the
// number of series of which that node has the last copy.
func (r *region) causeRescueSnapshot() (lost int) {
	t := r.t
	eventually(t, time.Minute, "the cluster has formed", r.complete)

	var text strings.Builder
	for i := range rescuedSeries {
		fmt.Fprintf(&text, "kept{i=\"%d\"} 1\n", i)
	}
	first, removed := r.nodes[0], r.nodes[2]
	r.importText(first, text.String())

	removed.kill()
	eventually(t, time.Minute, "the node is removed", func() bool {
		_, err := r.try(first, "remove", removed.name, "--force")
		return err == nil
	})
	eventually(t, time.Minute, "the loss is reported", func() bool { return r.problem(first, "samples-lost") != nil })
	r.command(first, "acknowledge-loss")
	left, _, _, err := newAPI(t, first.web).Query(t.Context(), rescuedCount, time.Now())
	require.NoError(t, err)
	lost = rescuedSeries - int(left.(model.Vector)[0].Value)
	require.Positive(t, lost)

	r.launch(removed)
	r.ready(removed)
	return lost
}

// awaitRescueSnapshot waits until the first node shows the snapshot of the last one.
func (r *region) awaitRescueSnapshot() (rescued *reportedProblem) {
	eventually(r.t, time.Minute, "another node shows the snapshot", func() bool {
		rescued = r.problem(r.nodes[0], "rescue-snapshot")
		return rescued != nil
	})
	require.Equal(r.t, r.nodes[2].name, rescued.Node)
	return rescued
}

// importRescueSnapshot runs the command of the problem, which must bring every sample back and end the problem.
func (r *region) importRescueSnapshot() {
	rescued := r.awaitRescueSnapshot()

	// The test has built the program under another name.
	command := exec.Command("sh", "-c", `barograph() { "$0" "$@"; }; `+rescued.Command, binary)
	out, err := command.CombinedOutput()
	require.NoError(r.t, err, "%s: %s", rescued.Command, out)
	r.allReturn(map[string]int{rescuedCount: rescuedSeries})
	eventually(r.t, time.Minute, "the problem has ended", func() bool { return r.problem(r.nodes[0], "rescue-snapshot") == nil })
}

type reportedProblem struct{ ID, Node, Command string }

// problem returns the first problem with an ID that a node lists, or nil.
func (r *region) problem(n *regionNode, id string) *reportedProblem {
	var list struct{ Problems []*reportedProblem }
	require.NoError(r.t, json.Unmarshal(dataOf(r.t, n.web, "/api/v1/status/problems"), &list))
	if i := slices.IndexFunc(list.Problems, func(p *reportedProblem) bool { return p.ID == id }); i >= 0 {
		return list.Problems[i]
	}
	return nil
}
