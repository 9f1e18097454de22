//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A wrong retention rule is previewed, confirmed, and undone with a backup, all by the commands of the manual.
func TestUndoARetentionRule(t *testing.T) {
	testenv.Long(t)
	beside(t)
	dir, addr := t.TempDir(), loopback.Address()
	config, backups := filepath.Join(dir, "barograph.yml"), filepath.Join(dir, "backups")
	require.NoError(t, os.Mkdir(backups, 0o700))
	write := func(rules string) {
		require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "barograph: {backup: {url: %q}, retention: {rules: [%s]}}", backups, rules), 0o600))
	}
	run := func(code int, args ...string) string {
		cmd := exec.CommandContext(t.Context(), binary, append(args, "--url=http://"+addr)...)
		text, _ := cmd.CombinedOutput() // The exit code is checked.
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s", text)
		return string(text)
	}
	samples := func() int { return strings.Count(ask(t, addr, "/api/v1/query?query=old[30d]"), `,"1"]`) }
	write("")
	barograph(t, filepath.Join(dir, "data"), addr, "--config.file="+config, "--web.enable-admin-api", "--web.enable-lifecycle")
	var lines string
	for _, days := range []int{20, 10, 1} {
		lines += fmt.Sprintf("old{env=\"prod\"} 1 %d\n", time.Now().AddDate(0, 0, -days).UnixMilli())
	}
	resp, err := client.Post("http://"+addr+"/api/v1/import/prometheus", "", strings.NewReader(lines))
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusOK, resp.StatusCode)
	postTo(t, addr, "/api/v1/admin/backup")

	for setting, want := range map[string]string{
		"time: 6m":  "warning: the retention of 6m is shorter than the 30d in force",
		"size: 500": "warning: barograph.retention.size is 500 without a unit",
		"size: 1GB": "warning: the new retention size of 1GiB deletes",
	} {
		require.NoError(t, os.WriteFile(config, []byte("barograph: {retention: {"+setting+"}}"), 0o600))
		require.Contains(t, run(0, "check", "config", config), want)
	}
	write("")
	require.NotContains(t, run(0, "check", "config", config, "--storage.retention=1y"), "warning")

	write(`{match: '{env="prod"}', keep: 10y}`)
	require.NotContains(t, run(1, "check", "config", config), "take effect")
	write(`{match: '{env="prod"}', keep: 3d}`)
	require.Regexp(t, `delete samples sooner.*\n  1\. {env="prod"} keeps 3d: 1 series loses its samples before [-\d]+, for example of "old"`, run(0, "check", "config", config))
	before := filepath.Join(dir, "before")
	require.NoError(t, os.CopyFS(before, os.DirFS(backups)))
	postTo(t, addr, "/-/reload")
	var command []string
	eventually(t, time.Minute, "the problem", func() bool {
		command = regexp.MustCompile(`barograph (retention) (confirm) (\w+)`).FindStringSubmatch(ask(t, addr, "/api/v1/status/problems"))
		return command != nil
	})
	require.Equal(t, 3, samples())
	require.Contains(t, run(0, command[1:]...), `1. {env="prod"} keeps 3d: no samples before`)
	require.Equal(t, 1, samples())
	require.Contains(t, run(1, "restore", "--as-of=now", "--from="+before), "Skipped 2 samples that the target's retention rules do not keep")
	postTo(t, addr, "/api/v1/admin/backup")
	run(0, "restore", "--as-of=now", "--from="+backups)
	require.Equal(t, 1, samples())

	write("")
	postTo(t, addr, "/-/reload")
	eventually(t, time.Minute, "the end of the rule", func() bool { return !strings.Contains(run(0, "retention", "status"), "prod") })
	// The status shows what Raft has committed. The storage applies that one commit later.
	eventually(t, time.Minute, "imports without the rule", func() bool { return !strings.Contains(ask(t, addr, "/api/v1/import/chunks"), "prod") })
	require.Equal(t, 1, samples())
	run(0, "restore", "--as-of=now", "--from="+before)
	require.Equal(t, 3, samples())
}
