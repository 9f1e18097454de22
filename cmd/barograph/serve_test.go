package main

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
)

// process is a node in a process of its own.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	log    *syncBuffer
	client *http.Client
	url    string
	done   chan struct{}
}

type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// requireLogged waits for a text in a process's log, which may be written after an answer was sent.
func requireLogged(t *testing.T, log *syncBuffer, text string) {
	t.Helper()
	require.Eventually(t, func() bool { return strings.Contains(log.String(), text) }, patience, time.Millisecond, "%s\nlacks %s", log, text)
}

// patience limits the wait for things that must happen. A machine may pause for seconds if its disk is busy.
const patience = time.Minute

// serving starts a node on dir and waits until it is ready.
func serving(t *testing.T, dir string, args ...string) *process {
	t.Helper()
	return started(t, append([]string{"serve", "--storage.path=" + dir}, args...)...)
}

// started runs a command line that starts a node, and waits until that is ready.
func started(t *testing.T, args ...string) *process {
	t.Helper()
	p := launched(t, args...)
	require.Eventually(t, func() bool { return p.get("/-/ready") != "" }, patience, 5*time.Millisecond, "%s", p.log)
	return p
}

// launched is started without the wait.
func launched(t *testing.T, args ...string) *process {
	t.Helper()
	addr := loopback.Address()
	p := &process{
		t: t, log: &syncBuffer{}, url: "http://" + addr, done: make(chan struct{}),
		client: &http.Client{Transport: &http.Transport{}, Timeout: patience},
	}
	p.cmd = exec.Command(binary(t), append(args, "--web.listen-address="+addr)...)
	p.cmd.Stderr = p.log
	require.NoError(t, p.cmd.Start())
	go func() {
		defer close(p.done)
		_ = p.cmd.Wait()
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		<-p.done
		p.client.CloseIdleConnections()
	})
	return p
}

// get returns the body of an answer with status 200, and nothing for other answers.
func (p *process) get(path string) string {
	resp, err := p.client.Get(p.url + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(text)
}

func (p *process) signal(s os.Signal) { require.NoError(p.t, p.cmd.Process.Signal(s)) }

// exit waits until the process ends, and returns its exit code.
func (p *process) exit() int {
	select {
	case <-p.done:
	case <-time.After(patience):
		p.t.Fatalf("the process does not end\n%s", p.log)
	}
	return p.cmd.ProcessState.ExitCode()
}

// refused runs a node that can't start, and returns the last line of its output.
func refused(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command(binary(t), append([]string{"serve", "--log.level=error"}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	require.Error(t, cmd.Run())
	require.Equal(t, 1, cmd.ProcessState.ExitCode())
	lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
	require.Len(t, lines, 1, "one clear line: %s", stderr.String())
	return lines[0]
}

func TestTerminate(t *testing.T) {
	dir := t.TempDir()
	for _, s := range []os.Signal{syscall.SIGTERM, os.Interrupt} {
		p := serving(t, dir)
		resp, err := p.client.Post(p.url+"/api/v1/import/prometheus", "text/plain", strings.NewReader("kept{by=\""+s.String()+"\"} 1\n"))
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, http.StatusOK, resp.StatusCode)
		p.signal(s)
		require.Equal(t, 0, p.exit(), "%s", p.log)
	}
	p := serving(t, dir)
	require.Contains(t, p.get("/api/v1/query?query=count(kept)"), `"2"]`)
}

// Pending writes are answered when the node is told to stop, and all acknowledged samples exist afterwards.
func TestTerminateUnderLoad(t *testing.T) {
	dir := t.TempDir()
	p := serving(t, dir)
	var wg sync.WaitGroup
	acked := make([]int, 4)
	for w := range acked {
		wg.Go(func() {
			client := &http.Client{Transport: &http.Transport{}, Timeout: patience}
			defer client.CloseIdleConnections()
			for {
				body := strings.NewReader("load{w=\"" + string(rune('a'+w)) + "\",n=\"" + strings.Repeat("i", acked[w]+1) + "\"} 1\n")
				resp, err := client.Post(p.url+"/api/v1/import/prometheus", "text/plain", body)
				if err != nil {
					return
				}
				resp.Body.Close()
				if resp.StatusCode != http.StatusOK {
					if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" {
						t.Errorf("status %d without Retry-After", resp.StatusCode)
					}
					return
				}
				acked[w]++
			}
		})
	}
	require.Eventually(t, func() bool { return strings.Contains(p.get("/api/v1/query?query=count(load)>20"), "value") }, patience, 10*time.Millisecond)
	p.signal(syscall.SIGTERM)
	require.Equal(t, 0, p.exit(), "%s", p.log)
	wg.Wait()
	p = serving(t, dir)
	for w, n := range acked {
		for i := 1; i <= n; i++ {
			q := `/api/v1/query?query=load{w="` + string(rune('a'+w)) + `",n="` + strings.Repeat("i", i) + `"}`
			require.Contains(t, p.get(q), `"value"`, "writer %d, write %d of %d", w, i, n)
		}
	}
}

func TestHangupReloads(t *testing.T) {
	file := filepath.Join(t.TempDir(), "barograph.yml")
	write := func(text string) { require.NoError(t, os.WriteFile(file, []byte(text), 0o600)) }
	write("global: {external_labels: {dc: a}}")
	p := serving(t, t.TempDir(), "--config.file="+file)
	shows := func(s string) func() bool {
		return func() bool { return strings.Contains(p.get("/api/v1/status/config"), s) }
	}
	require.True(t, shows("dc: a")())
	write("global: {external_labels: {dc: b}}")
	p.signal(syscall.SIGHUP)
	require.Eventually(t, shows("dc: b"), patience, 5*time.Millisecond)
	write("nonsense: 1")
	p.signal(syscall.SIGHUP)
	require.Eventually(t, func() bool {
		return strings.Contains(p.get("/metrics"), "\nbarograph_config_last_reload_successful 0\n")
	}, patience, 5*time.Millisecond)
	require.True(t, shows("dc: b")())
	requireLogged(t, p.log, `:1: unknown key \"nonsense\"`)
}

func TestRefusesToStart(t *testing.T) {
	dir := t.TempDir()
	p := serving(t, dir)
	line := refused(t, "--storage.path="+dir, "--web.listen-address=127.0.0.1:0")
	require.Contains(t, line, "--storage.path="+dir+": data directory is in use by another process")

	addr := strings.TrimPrefix(p.url, "http://")
	line = refused(t, "--storage.path="+t.TempDir(), "--web.listen-address="+addr)
	require.Equal(t, "barograph: --web.listen-address="+addr+" is in use by another process", line)

	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, []byte("x: 1\n"), 0o600))
	line = refused(t, "--storage.path="+file, "--web.listen-address=127.0.0.1:0")
	require.Contains(t, line, "--storage.path="+file+": ")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "x: 1\n", string(text), "the file is unchanged")

	line = refused(t, "--config.file="+file, "--storage.path="+dir, "--web.listen-address=127.0.0.1:0")
	require.Equal(t, "barograph: "+file+`:1: unknown key "x"`, line)
}

// A process that may open few files limits its connections instead of failing.
func TestFewFiles(t *testing.T) {
	addr := loopback.Address()
	var log syncBuffer
	cmd := exec.Command("sh", "-c", `ulimit -n 64; exec "$0" "$@"`, binary(t), "serve", "--storage.path="+t.TempDir(), "--web.listen-address="+addr)
	cmd.Stderr = &log
	require.NoError(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	healthy := func() bool {
		resp, err := client.Get("http://" + addr + "/-/ready")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}
	require.Eventually(t, healthy, patience, 5*time.Millisecond, "%s", &log)
	requireLogged(t, &log, "connections=32")
	var conns []net.Conn
	for range 100 {
		c, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		conns = append(conns, c)
	}
	for _, c := range conns {
		c.Close()
	}
	require.Eventually(t, healthy, patience, 5*time.Millisecond, "%s", &log)
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait())
}

// The arguments of a Prometheus start a node, which keeps to a directory of its own.
func TestArgumentsOfPrometheus(t *testing.T) {
	dir := t.TempDir()
	file, data := filepath.Join(dir, "prometheus.yml"), filepath.Join(dir, "data")
	require.NoError(t, os.WriteFile(file, []byte("barograph: {retention: {time: 10d}}"), 0o600))
	p := started(t, "--config.file="+file, "--storage.tsdb.path="+data, "--storage.tsdb.wal-compression", "--web.page-title", "Ours", "--log.format=json",
		"--storage.tsdb.retention.time=1d", "--storage.tsdb.retention.size=1GB")
	require.Contains(t, p.get("/api/v1/status/runtimeinfo"), `"storageRetention":"10d or 1GiB"`)
	requireLogged(t, p.log, `"flags":"--storage.tsdb.wal-compression --web.page-title"`)
	entries, err := os.ReadDir(data)
	require.NoError(t, err)
	require.Len(t, entries, 1)
	require.Equal(t, "barograph", entries[0].Name())
}

func TestFlagValuesHaveNoSecrets(t *testing.T) {
	app := kingpin.New("barograph", "")
	serve := serveCommand(app, promflags.Translation{})
	_, err := app.Parse([]string{"serve", "--web.external-url=https://u:hunter2@example.org"})
	require.NoError(t, err)
	require.Equal(t, "https://xxxxx@example.org", flagValues(serve.clause)["web.external-url"])
}
