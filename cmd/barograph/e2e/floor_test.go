//go:build !race

package e2e

import (
	"crypto/sha256"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var confirmation = upgrade.ConfirmVariable + "=" + protocol.Release(protocol.Current)

// confirmUpgrade lets the nodes start on data from before the previous release.
func (r *region) confirmUpgrade() { r.env = []string{confirmation} }

// A cluster that has not finalized the previous release can't be upgraded node by node, and an attempt does no harm. Once it is
// stopped, it can. It is then like one that has finalized that release.
func TestUpgradeOfAnOlderCluster(t *testing.T) {
	testenv.Long(t)
	for name, source := range map[string]fixtureSource{
		"0.7.0":       {release: release07},
		"unfinalized": {release: release07, trialOf: release08},
	} {
		t.Run(name, func(t *testing.T) {
			previous := previousRelease.build(t)
			old := previous
			if source.trialOf == "" {
				old = source.release.build(t)
			}
			beside(t)
			r, f := source.unpack(t)
			r.configureForFixture(source.release, "1h")
			r.program, r.env = old, nil
			r.start()
			f.check(r)

			r.attemptRollingUpgrade(r.nodes[0])
			f.check(r)
			r.attemptEmptyNode(old != previous)
			f.check(r)

			for _, n := range r.nodes {
				require.Zero(t, n.terminate())
			}
			r.program = binary
			r.confirmUpgrade()
			r.start()
			f.check(r)
			r.checkRecordsOf06()

			r.env = nil
			for _, program := range []string{binary, previous} {
				r.restartWith(r.nodes[0], program)
				f.check(r)
				r.checkRecordsOf06()
				require.Equal(t, previousRelease.version(), nodesStatus(t, r.nodes[0]).Upgrade.Version)
			}
		})
	}
	t.Parallel()
}

// attemptRollingUpgrade restarts a node with this release, also without its file version, and then with its former program.
func (r *region) attemptRollingUpgrade(n *regionNode) {
	old, dir := r.program, filepath.Join(r.dir, n.name)
	require.Zero(r.t, n.terminate())
	r.program = binary
	requireRefusal := func() {
		before := filesIn(r.t, dir)
		r.requireBothWays(r.refusal(n))
		require.Equal(r.t, before, filesIn(r.t, dir))
	}

	requireRefusal()
	require.NoError(r.t, os.Remove(filepath.Join(dir, "version")))
	requireRefusal()

	r.program = old
	r.launch(n)
	r.ready(n)
}

// attemptEmptyNode adds a node of this release, and then starts it with the program of the others. The manual says to delete
// its files first if that is older than the previous release.
func (r *region) attemptEmptyNode(deletesFiles bool) {
	old, n := r.program, r.add()
	r.program = binary
	for range 2 { // A supervisor would restart it.
		r.requireBothWays(r.refusal(n))
	}
	if deletesFiles {
		require.NoError(r.t, os.RemoveAll(filepath.Join(r.dir, n.name)))
	}

	r.program = old
	r.launch(n)
	r.ready(n)
	eventually(r.t, 3*time.Minute, n.name+" has its shards", func() bool {
		whole, moving := r.replicas(n, n.name)
		return whole > 0 && moving == 0
	})
	r.checkRecordsOf06()
}

func (r *region) requireBothWays(log string) {
	require.Contains(r.t, log, "upgrade all nodes to "+previousRelease.version())
	require.Contains(r.t, log, confirmation)
}

// refusal starts a node that must exit with an error, and returns what it has logged.
func (r *region) refusal(n *regionNode) string {
	r.t.Helper()
	path := filepath.Join(r.dir, n.name+".log")
	before, _ := os.ReadFile(path) // A new node has none.
	r.launch(n)
	select {
	case <-n.done:
	case <-time.After(time.Minute):
		r.t.Fatalf("%s has not exited", n.name)
	}
	require.NotZero(r.t, n.cmd.ProcessState.ExitCode())

	log, err := os.ReadFile(path)
	require.NoError(r.t, err)
	return string(log[len(before):])
}

// filesIn returns the hashes of all files below a directory, by path. Those of directories are zero.
func filesIn(t *testing.T, dir string) map[string][sha256.Size]byte {
	files := map[string][sha256.Size]byte{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			files[path] = [sha256.Size]byte{}
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = sha256.Sum256(data)
		return err
	}))
	return files
}
