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

// The commands of the tutorial make an alert fire on one node, and in a cluster after the death of a node.
func TestTutorial(t *testing.T) {
	testenv.Long(t)
	beside(t)
	testenv.Program(t, "curl")
	if !ownLocalhost(t) {
		return
	}
	p := openPage(t, "start/tutorial.md")
	p.next("export PATH") // Each command of a page gets that path, and runs in an empty directory.
	t.Cleanup(func() {
		for _, name := range []string{"single", "n1", "n2", "n3"} {
			if pid := p.pid(name); pid > 0 {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	})
	startNodes := func(begin string) {
		cmd := p.next(begin)
		logTo(t, cmd, filepath.Join(p.dir, "log")) // The nodes keep this output open.
		require.NoError(t, cmd.Run())
	}
	const firing = `ALERTS +BackupFailed +firing +db1 +backup `

	p.run("cat >prometheus.yml")
	require.Contains(t, p.run("barograph check config"), "valid, with 1 route, 1 receiver and 0 inhibition rules")
	startNodes("barograph serve")
	require.Regexp(t, `backup_success +db1 +backup .* 0\n`, p.run("echo"))
	p.repeat("barograph query instant ALERTS", firing)
	p.run("kill $(cat single.pid)")
	eventually(t, time.Minute, "the node has stopped", func() bool { return !running(p.pid("single")) })

	startNodes("for i in 1 2 3")
	p.repeat("barograph cluster status", `(?s)n1 .*n2 .*n3 .*All shards are complete`)
	p.run("echo")
	p.repeat("barograph query instant", firing)
	p.repeat("barograph cluster status", `n3 is dead.*Writes and queries continue without it`)
	p.run("kill $(cat n1.pid")
	eventually(t, time.Minute, "the nodes have stopped", func() bool { return !running(p.pid("n1")) && !running(p.pid("n2")) })
	require.Empty(t, p.left)
}

// repeat runs the next command until its output matches a pattern, as a reader would who is told to wait.
func (p *page) repeat(begin, pattern string) {
	p.t.Helper()
	from := p.left
	var out []byte
	defer func() {
		if p.t.Failed() {
			p.t.Logf("%s printed:\n%s", begin, out)
		}
	}()
	eventually(p.t, 2*time.Minute, begin+" prints "+pattern, func() bool {
		p.left = from
		out, _ = p.next(begin).CombinedOutput() // The status fails while there is a problem.
		return regexp.MustCompile(pattern).Match(out)
	})
}

// pid returns the process ID of a node, which the page's commands have written to a file.
func (p *page) pid(name string) int {
	text, _ := os.ReadFile(filepath.Join(p.dir, name+".pid"))
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid
}

func running(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ")
}
