//go:build !race

package e2e

import (
	"encoding/json"
	"os"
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

// unpackStandalone01 extracts the data directory of a standalone node of 0.1.0, as n1.
func unpackStandalone01(t *testing.T, dir string) fixture {
	release("0.1").unpack(t, dir)
	require.NoError(t, os.Rename(filepath.Join(dir, "data"), filepath.Join(dir, "n1")))
	f := readAnswers(t, filepath.Join(dir, "answers", "*"))
	require.Len(t, f.Answers, 4)
	return f
}

// unpackCluster02 extracts the data directories of four nodes of 0.2.0.
func unpackCluster02(t *testing.T, dir string) fixture {
	release02.unpack(t, dir)
	return readAnswers(t, filepath.Join(dir, "answer"))
}

// readAnswers reads files that have a path in their first line, and then the response.
func readAnswers(t *testing.T, pattern string) fixture {
	names, err := filepath.Glob(pattern)
	require.NoError(t, err)
	f := fixture{Answers: map[string]json.RawMessage{}}
	for _, name := range names {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		path, body, _ := strings.Cut(string(text), "\n")
		var response struct{ Data json.RawMessage }
		require.NoError(t, json.Unmarshal([]byte(body), &response))
		f.Answers[path] = response.Data
	}
	return f
}

// TestReleasedData opens what a node of 0.1 left when it was killed: a part, a checkpoint and a log with floats, histograms, stale
// markers, exemplars and metadata. Each answer is that of 0.1, also after a second kill.
func TestReleasedData(t *testing.T) {
	testenv.Long(t)
	beside(t)
	dir := t.TempDir()
	f := unpackStandalone01(t, dir)
	for range 2 {
		addr := loopback.Address()
		node := barograph(t, filepath.Join(dir, "n1"), addr, "--storage.retention=100y", withRemoteWrite(t))
		requireNotSending(t, addr)
		for path, want := range f.Answers {
			require.JSONEq(t, string(want), string(dataOf(t, addr, path)), path)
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
	f := unpackCluster02(t, r.dir)
	r.confirmUpgrade()
	r.start()
	eventually(t, 2*time.Minute, "the hints are delivered", r.complete)
	for _, n := range r.nodes {
		eventually(t, time.Minute, n.name+" forwards", func() bool {
			r.importText(n, seriesLines(`later{i="%d"} 1`))
			return r.forwards(n)
		})
		requireNotSending(t, n.web)
	}
	f.check(r)
}
