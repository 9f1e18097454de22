//go:build !race

package e2e

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

func TestOtherUsersCannotReadFiles(t *testing.T) {
	t.Parallel()
	dir, addr, config := t.TempDir(), loopback.Address(), filepath.Join(t.TempDir(), "barograph.yml")
	settings := "global: {query_log_file: " + dir + "/queries.log}\nbarograph: {backup: {url: " + dir + "/backup}}"
	require.NoError(t, os.WriteFile(config, []byte(settings), 0o600))
	withOpenUmask := func(args ...string) *exec.Cmd {
		cmd := exec.Command("sh", append([]string{"-c", `umask 0 && exec "$@"`, "sh", binary}, args...)...)
		cmd.Dir = dir
		return cmd
	}

	serve := withOpenUmask("serve", "--storage.path=data", "--web.listen-address="+addr, "--config.file="+config, "--web.enable-admin-api")
	node := launchCommand(t, "http://"+addr+"/-/ready", config+".log", serve)
	write(t, addr, "salary 100\n")
	ask(t, addr, "/api/v1/query?query=salary")
	for _, args := range [][]string{{"backup", "now"}, {"export", "export"}} {
		out, err := withOpenUmask(append(args, "--url=http://"+addr)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	require.Zero(t, node.terminate())

	for _, name := range []string{"data", "backup", "export", "queries.log"} {
		require.NoError(t, filepath.Walk(filepath.Join(dir, name), func(path string, info fs.FileInfo, err error) error {
			require.NoError(t, err)
			require.Zero(t, info.Mode().Perm()&0o007, path)
			return nil
		}))
	}
}
