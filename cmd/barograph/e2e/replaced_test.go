//go:build !race

package e2e

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// An operator copies the data directory to a larger disk and links to it, but does not stop the node first.
func TestDataDirectoryIsReplacedWhileTheNodeRuns(t *testing.T) {
	testenv.Long(t)
	for name, flushes := range map[string]bool{"before a flush": true, "on an idle node": false} {
		t.Run(name, func(t *testing.T) {
			beside(t)
			node := newSwitchSite(t, binary)
			node.start("")
			node.add("before_the_copy")
			copied, original := node.data()+".copy", node.data()+".original"
			require.NoError(t, os.CopyFS(copied, os.DirFS(node.data())))
			node.add("after_the_copy")

			require.NoError(t, os.Rename(node.data(), original))
			require.NoError(t, os.Symlink(copied, node.data()))
			if flushes {
				// The node exits instead of responding.
				if resp, err := client.Post("http://"+node.addr+"/api/v1/admin/tsdb/snapshot", "", nil); err == nil {
					require.NoError(t, resp.Body.Close())
					require.NotEqual(t, http.StatusOK, resp.StatusCode)
				}
			}
			select {
			case <-node.process.done:
			case <-time.After(time.Minute):
				t.Fatal("the node is still running")
			}
			require.Equal(t, 1, node.process.cmd.ProcessState.ExitCode())

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			restart := exec.CommandContext(ctx, binary, "serve", "--storage.path="+node.data(), "--web.listen-address="+node.addr)
			out, err := restart.CombinedOutput()
			require.Error(t, err)
			require.Contains(t, string(out), "Put the original back")

			require.NoError(t, os.Remove(node.data()))
			require.NoError(t, os.Rename(original, node.data()))
			node.start("")
			awaitAdded("before_the_copy", node)
			awaitAdded("after_the_copy", node)
			require.NotContains(t, node.get("/api/v1/status/problems"), "samples-lost")
		})
	}
}
