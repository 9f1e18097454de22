//go:build !race

package e2e

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	_ "github.com/barograph-db/barograph/cmd/barograph/node" // With this import go test repeats these tests after a change of the node.
)

// binary is the barograph under test, built once.
var binary string

// programDir is for the programs that several tests share.
var programDir string

func TestMain(m *testing.M) {
	if addr := os.Getenv(writerEnv); addr != "" {
		if err := writeSteadily(addr); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	flag.Parse()
	dir, err := os.MkdirTemp("", "barograph-e2e-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	programDir = cmp.Or(os.Getenv(programsEnv), dir)
	binary = os.Getenv(binaryEnv)
	if binary == "" {
		binary = filepath.Join(dir, "barograph")
		build := exec.Command("go", "build", "-ldflags=-s -w", "-o", binary, "github.com/barograph-db/barograph/cmd/barograph")
		build.Env, build.Stderr = append(os.Environ(), "CGO_ENABLED=0"), os.Stderr // As in releases.
		if err := build.Run(); err != nil {
			fmt.Fprintln(os.Stderr, "build barograph:", err)
			os.Exit(1)
		}
	}
	if err := flag.Set("test.parallel", "100"); err != nil { // Turns limit the number of concurrent tests.
		panic(err)
	}
	code := m.Run()
	client.CloseIdleConnections()
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.RemoveAll(dir)
	os.Exit(code)
}

var client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{}}

// turns limits how many tests run at once that use much CPU time or have tight deadlines. Starting them all together
// starves their processes on a small machine. Tests that only wait call t.Parallel instead of taking a turn.
var turns = make(chan struct{}, 3)

// beside runs the test concurrently with others, once it has a turn.
func beside(t *testing.T) {
	t.Helper()
	t.Parallel()
	turns <- struct{}{}
	t.Cleanup(func() { <-turns })
}

// process is a program that a test started.
type process struct {
	cmd  *exec.Cmd
	done chan struct{}
}

// launch starts a program, writes its output to log, and waits until url answers with 200. The program ends with the
// test.
func launch(t *testing.T, url, log, path string, args ...string) *process {
	t.Helper()
	return launchCommand(t, url, log, exec.Command(path, args...))
}

func launchCommand(t *testing.T, url, log string, cmd *exec.Cmd) *process {
	t.Helper()
	path := cmd.Path
	logTo(t, cmd, log)
	require.NoError(t, cmd.Start())
	p := adopt(t, cmd)
	eventually(t, time.Minute, path+" is ready", func() bool {
		resp, err := client.Get(url)
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	return p
}

// logTo writes the output of a command to a file, and prints its end if the test fails.
func logTo(t *testing.T, cmd *exec.Cmd, log string) {
	t.Helper()
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	require.NoError(t, err)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	t.Cleanup(func() {
		out.Close()
		if t.Failed() {
			text, _ := os.ReadFile(log)
			t.Logf("%s printed:\n%s", filepath.Base(cmd.Path), text[max(0, len(text)-4000):])
		}
	})
}

// adopt waits for a started process, and kills it at the end of the test.
func adopt(t *testing.T, cmd *exec.Cmd) *process {
	p := &process{cmd: cmd, done: make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(p.kill)
	return p
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	<-p.done
}

// terminate ends the program like an operator, and returns its exit code.
func (p *process) terminate() int {
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	<-p.done
	return p.cmd.ProcessState.ExitCode()
}

// barograph starts a node with its data in dir.
func barograph(t *testing.T, dir, addr string, args ...string) *process {
	t.Helper()
	args = append([]string{"serve", "--storage.path=" + dir, "--web.listen-address=" + addr}, args...)
	return launch(t, "http://"+addr+"/-/ready", dir+".log", binary, args...)
}

// eventually waits for a condition, and fails the test if it does not come true in time. It polls less often as the wait
// gets longer, because most conditions send queries.
func eventually(t *testing.T, within time.Duration, what string, condition func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	for begin := time.Now(); !condition(); {
		if !wait(ctx, min(50*time.Millisecond+time.Since(begin)/100, 250*time.Millisecond)) {
			t.Fatalf("%s: not within %s", what, within)
		}
	}
}
