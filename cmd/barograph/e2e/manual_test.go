//go:build !race

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The commands in README.md work as typed, from `make run` on.
func TestReadme(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "curl")
	if !ownLocalhost(t) {
		return
	}
	makefile, err := os.ReadFile("../../../Makefile")
	require.NoError(t, err)
	run := regexp.MustCompile(`(?m)^run: build.*\n\tbin/barograph (.*) \$\(ARGS\)$`).FindStringSubmatch(string(makefile))
	require.NotNil(t, run, "the command of `make run`")
	p := openPage(t, "../README.md")
	require.NoError(t, os.Mkdir(filepath.Join(p.dir, "bin"), 0o755))
	require.NoError(t, os.Symlink(binary, filepath.Join(p.dir, "bin/barograph")))

	node := p.other("http://localhost:11013/-/ready", binary, strings.Fields(run[1])...)
	eventually(t, time.Minute, "the node stores its own metrics", func() bool { return len(now(t, newAPI(t, "localhost:11013"), "up")) > 0 })
	require.Regexp(t, `(?s)"status":"success".*"__name__":"up".*process_resident_memory_bytes`, p.run("curl"))
	require.Zero(t, node.terminate())
	require.Empty(t, p.left)
}

// The commands in docs/cluster.md start a cluster on one machine, which survives the death of a node.
func TestTryingACluster(t *testing.T) {
	beside(t)
	testenv.Program(t, "curl")
	if !ownLocalhost(t) {
		return
	}
	p := openPage(t, "cluster.md")
	t.Cleanup(func() {
		for _, name := range []string{"n1", "n2", "n3"} {
			if pid := p.pid(name); pid > 0 {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	})

	start := p.next("mkdir -p data")
	logTo(t, start, filepath.Join(p.dir, "log")) // The nodes keep this output open.
	require.NoError(t, start.Run())
	eventually(t, time.Minute, "all nodes store their metrics", func() bool {
		v := now(t, newAPI(t, "127.0.0.1:11213"), "count(up)")
		return len(v) == 1 && v[0].Value == 3
	})
	require.Regexp(t, `(?s)n1 .*n2 .*n3 .*\b3\b`, p.run("barograph cluster status"))
	require.Regexp(t, `\b3\b`, p.run("kill -9"))
	p.run("kill $(cat")
	eventually(t, time.Minute, "the nodes have stopped", func() bool { return !running(p.pid("n1")) && !running(p.pid("n2")) })
	require.Empty(t, p.left)
}

// pid returns the process ID of a node, which the page's commands have written to a file.
func (p *page) pid(name string) int {
	text, _ := os.ReadFile(filepath.Join(p.dir, "data", name+".pid"))
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid
}

func running(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ")
}
