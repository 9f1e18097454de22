//go:build !race

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// withRemoteWrite returns the flag for a configuration with remote_write, which the releases of the fixtures ignored.
func withRemoteWrite(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "barograph.yml")
	require.NoError(t, os.WriteFile(path, []byte("remote_write: [{url: 'http://"+loopback.Address()+"/write'}]"), 0o600))
	return "--config.file=" + path
}

// requireNotSending checks that the upgrade has not made remote_write take effect, and that a problem says so.
func requireNotSending(t *testing.T, addr string) {
	t.Helper()
	require.Contains(t, ask(t, addr, "/api/v1/status/remote_write"), `"state":"disabled"`)
	eventually(t, time.Minute, "a problem says that nothing is sent", func() bool {
		return strings.Contains(ask(t, addr, "/api/v1/status/problems"), `"remote-write-off"`)
	})
}

// TestReleasedData opens what a node of 0.1 left when it was killed: a part, a checkpoint and a log with floats, histograms, stale
// markers, exemplars and metadata. Each answer is that of 0.1, also after a second kill.
func TestReleasedData(t *testing.T) {
	testenv.Long(t)
	beside(t)
	dir := t.TempDir()
	out, err := exec.Command("tar", "-xzf", "testdata/released-0.1.tar.gz", "-C", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	answers, err := filepath.Glob(filepath.Join(dir, "answers", "*"))
	require.NoError(t, err)
	require.Len(t, answers, 4)
	for range 2 {
		addr := loopback.Address()
		node := barograph(t, filepath.Join(dir, "data"), addr, "--storage.retention=100y", withRemoteWrite(t))
		requireNotSending(t, addr)
		for _, name := range answers {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			path, want, _ := strings.Cut(string(text), "\n")
			require.JSONEq(t, want, ask(t, addr, path), filepath.Base(name))
		}
		node.kill()
	}
}

// TestReleasedCluster opens what four nodes of release 0.2.0, which has no forwarding, left when they were killed. The fourth was
// killed first, so the others have hints for it. The cluster delivers them, switches to forwarding, and answers as before.
func TestReleasedCluster(t *testing.T) {
	testenv.Long(t)
	beside(t)
	r := planRegion(t, 4, "--storage.retention=100y", withRemoteWrite(t))
	release02.unpack(t, r.dir)
	text, err := os.ReadFile(filepath.Join(r.dir, "answer"))
	require.NoError(t, err)
	path, want, _ := strings.Cut(string(text), "\n")
	r.start()
	eventually(t, 2*time.Minute, "the hints are delivered", r.complete)
	for _, n := range r.nodes {
		eventually(t, time.Minute, n.name+" forwards", func() bool {
			r.importText(n, seriesLines(`later{i="%d"} 1`))
			return r.forwards(n)
		})
		require.JSONEq(t, want, ask(t, n.web, path), n.name)
		requireNotSending(t, n.web)
	}
}
