package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// packages is the folder that `make dist` has written.
var packages = flag.String("packages", "../../bin/dist", "folder with the packages to test")

// cache returns a directory that the script install-tools has filled.
func cache(t *testing.T, name, file string) string {
	t.Helper()
	dir, err := os.UserCacheDir()
	require.NoError(t, err)
	dir = filepath.Join(dir, "barograph", name)
	if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
		testenv.Missing(t, "%s is missing: cmd/dist/install-tools installs it", dir)
	}
	return dir
}

// built returns the path of a package, by a pattern of its name.
func built(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(*packages, pattern))
	require.NoError(t, err)
	require.Len(t, found, 1, "%s in %s: run make dist", pattern, *packages)
	path, err := filepath.Abs(found[0])
	require.NoError(t, err)
	return path
}

// command runs a program and returns what it printed.
func command(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	require.NoError(t, err, "%s %s\n%s", name, strings.Join(args, " "), out)
	return string(out)
}

// unpack unpacks an archive into a new folder.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	command(t, "tar", "-xf", archive, "-C", dir)
	return dir
}

// process is a program that a test has started.
type process struct {
	cmd  *exec.Cmd
	done chan struct{}
	log  string
}

// start starts a program, and kills it with all that it has started at the end of the test.
func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	log, err := os.CreateTemp(t.TempDir(), filepath.Base(cmd.Path))
	require.NoError(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	p := &process{cmd: cmd, done: make(chan struct{}), log: log.Name()}
	go func() {
		_ = cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		p.signal(syscall.SIGKILL)
		if text, _ := os.ReadFile(p.log); t.Failed() {
			t.Logf("%s printed:\n%s", cmd.Path, text[max(0, len(text)-4000):])
		}
	})
	return p
}

// signal sends a signal to the program's process group, and waits for its end.
func (p *process) signal(s syscall.Signal) {
	_ = syscall.Kill(-p.cmd.Process.Pid, s)
	<-p.done
}

// eventually waits for a condition. It looks more rarely if the wait may be long.
func eventually(t *testing.T, within time.Duration, what string, condition func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	for tick := time.NewTicker(within / 600); !condition(); {
		select {
		case <-ctx.Done():
			t.Fatalf("%s: not within %s", what, within)
		case <-tick.C:
		}
	}
}

var client = &http.Client{Timeout: time.Minute}

// get returns the body of an answer with status 200, else "".
func get(url string) string {
	resp, err := client.Get(url)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

// statusFromAfar returns the status of a request that a node takes for one of another machine, since it is not from 127.0.0.1.
func statusFromAfar(t *testing.T, method, url string) int {
	t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 6)}}
	remote := &http.Client{Timeout: client.Timeout, Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	require.NoError(t, err)
	resp, err := remote.Do(req)
	require.NoError(t, err)
	resp.Body.Close()
	return resp.StatusCode
}

// storesAndAnswers waits until a node has a sample of its own, and stores one more.
func storesAndAnswers(t *testing.T, addr string) {
	t.Helper()
	eventually(t, time.Minute, "the node has a sample of its own", func() bool {
		return strings.Contains(get("http://"+addr+"/api/v1/query?query=up"), `"job":"barograph"`)
	})
	resp, err := client.Post("http://"+addr+"/metrics/job/kept", "text/plain", strings.NewReader("kept 42\n"))
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
	stillAnswers(t, addr)
}

// stillAnswers waits for the sample of storesAndAnswers.
func stillAnswers(t *testing.T, addr string) {
	t.Helper()
	eventually(t, time.Minute, "the node has the sample that was stored", func() bool {
		return strings.Contains(get(fmt.Sprintf("http://%s/api/v1/query?query=last_over_time(kept[1h])", addr)), `"42"`)
	})
}

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

// childOf returns the ID of the process in a container.
func childOf(t *testing.T, p *process) int {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", p.cmd.Process.Pid))
	require.NoError(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	require.NoError(t, err)
	return pid
}

func query(expr string) string { return "/api/v1/query?query=" + url.QueryEscape(expr) }

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}
