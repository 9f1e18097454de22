package browser

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"mime"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// client keeps no connections, since nodes are killed.
var client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

// node is a process.
type node struct {
	t    *testing.T
	name string
	url  string // http://HOST:PORT
	dir  string
	args []string
	// program runs in place of binary, and env is added to its environment, to simulate a machine with a fault.
	program string
	env     []string
	cmd     *exec.Cmd
	done    chan struct{}
}

// of returns the node for a subtest. It can be queried, but not stopped or started.
func (n *node) of(t *testing.T) *node {
	one := *n
	one.t = t
	return &one
}

// newNode starts a single node with a configuration file, and returns when it is ready.
func newNode(t *testing.T, config string, args ...string) *node {
	t.Helper()
	n := prepare(t, "n1", config, args...)
	n.start()
	n.ready()
	n.showFiles()
	return n
}

// showFiles puts a proxy in front of a node that was not built for the tests. The proxy has the page's files from the
// disk.
func (n *node) showFiles() {
	if os.Getenv(binaryEnv) == "" {
		return
	}
	to, err := url.Parse(n.url)
	require.NoError(n.t, err)
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Header.Del("Accept-Encoding")
			r.Out.Header.Del("If-None-Match")
		},
		ModifyResponse: func(r *http.Response) error {
			name := "index.html"
			if _, file, ok := strings.Cut(r.Request.URL.Path, "/page/"); ok {
				name = "page/" + file
			} else if !strings.HasPrefix(r.Header.Get("Content-Type"), "text/html") {
				return nil
			}
			text, err := os.ReadFile(filepath.Join("..", "built", name))
			if err != nil {
				return err
			}
			r.Header.Set("Content-Type", mime.TypeByExtension(filepath.Ext(name)))
			r.Header.Del("Content-Length")
			r.StatusCode, r.ContentLength, r.Body = http.StatusOK, int64(len(text)), io.NopCloser(bytes.NewReader(text))
			return nil
		},
		// The client sees a broken connection, as without the proxy.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { panic(http.ErrAbortHandler) },
		ErrorLog:     log.New(io.Discard, "", 0),
	}
	server := httptest.NewServer(proxy)
	n.t.Cleanup(server.Close)
	n.url = server.URL
}

// newCluster starts a cluster with nodes n1, n2 and so on, which have the same configuration.
func newCluster(t *testing.T, size int, config string, args ...string) []*node {
	t.Helper()
	nodes := prepareCluster(t, size, config, args...)
	startCluster(nodes)
	return nodes
}

// prepareCluster is newCluster without starting the nodes.
func prepareCluster(t *testing.T, size int, config string, args ...string) []*node {
	t.Helper()
	gossip, host := make([]string, size), loopback.Host()
	for i := range gossip {
		gossip[i] = loopback.At(host)
	}
	nodes := make([]*node, size)
	for i := range nodes {
		nodes[i] = prepare(t, fmt.Sprint("n", i+1), config, append([]string{
			"--cluster.name=" + t.Name(), "--cluster.advertise-host=" + host, "--cluster.gossip-address=" + gossip[i], "--cluster.rpc-address=" + loopback.At(host),
			"--cluster.join=" + strings.Join(gossip, ","), fmt.Sprint("--cluster.bootstrap-expect=", size),
		}, args...)...)
	}
	return nodes
}

func startCluster(nodes []*node) {
	for _, n := range nodes {
		n.start()
	}
	for _, n := range nodes {
		n.ready()
		n.showFiles()
	}
}

func prepare(t *testing.T, name, config string, args ...string) *node {
	t.Helper()
	testenv.Program(t, programs...) // Without a browser there is nothing to test.
	require.NoError(t, built(), "build barograph")
	dir, addr := filepath.Join(t.TempDir(), name), loopback.Address()
	require.NoError(t, os.MkdirAll(dir, 0o755))
	file := filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(file, []byte(config), 0o644))
	return &node{t: t, name: name, url: "http://" + addr, dir: dir, args: append([]string{
		"serve", "--node.name=" + name, "--config.file=" + file, "--storage.path=" + filepath.Join(dir, "data"), "--web.listen-address=" + addr, "--web.external-url=http://" + addr, "--web.enable-admin-api",
	}, args...)}
}

// start starts the process, which ends with the test at the latest.
func (n *node) start() {
	n.t.Helper()
	log, err := os.OpenFile(filepath.Join(n.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	require.NoError(n.t, err)
	defer log.Close()
	n.cmd = exec.Command(cmp.Or(n.program, binary), n.args...)
	n.cmd.Stdout, n.cmd.Stderr, n.cmd.Env = log, log, append(os.Environ(), n.env...)
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(n.t, n.cmd.Start())
	done := make(chan struct{})
	n.done = done
	go func(cmd *exec.Cmd) {
		_ = cmd.Wait()
		close(done)
	}(n.cmd)
	n.t.Cleanup(func() {
		n.kill()
		if n.t.Failed() {
			text, _ := os.ReadFile(log.Name())
			n.t.Logf("%s printed:\n%s", n.name, text[max(0, len(text)-4000):])
		}
	})
}

// kill ends the process at once.
func (n *node) kill() {
	_ = n.cmd.Process.Kill()
	<-n.done
}

func (n *node) ready() {
	n.t.Helper()
	n.awaitOK("/-/ready", n.name+" is ready")
}

// whole waits until the node has complete replicas, so that another node may stop.
func (n *node) whole() {
	n.t.Helper()
	n.awaitOK("/-/ready?whole=true", n.name+" has complete replicas")
}

func (n *node) awaitOK(path, what string) {
	n.t.Helper()
	eventually(n.t, patience, what, func() bool {
		resp, err := client.Get(n.url + path)
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
}

// write stores samples in the text format. A timestamp in milliseconds may follow each value.
func (n *node) write(text string) {
	n.t.Helper()
	require.NoError(n.t, n.post(text))
}

func (n *node) post(text string) error {
	resp, err := client.Post(n.url+"/api/v1/import/prometheus", "text/plain", strings.NewReader(text))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, answer)
	}
	return err
}

// get calls the API, and decodes the answer's data.
func (n *node) get(path string, form url.Values, to any) {
	n.t.Helper()
	resp, err := client.Get(n.url + path + "?" + form.Encode())
	require.NoError(n.t, err)
	defer resp.Body.Close()
	var answer struct {
		Status, Error string
		Data          json.RawMessage
	}
	require.NoError(n.t, json.NewDecoder(resp.Body).Decode(&answer))
	require.Equal(n.t, "success", answer.Status, answer.Error)
	require.NoError(n.t, json.Unmarshal(answer.Data, to))
}

// receive waits for a value from a channel.
func receive[T any](t *testing.T, from <-chan T, what string) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(patience):
		t.Fatalf("not within %s: %s", patience, what)
	}
	return value
}

// eventually waits for a condition, and fails the test if it does not come true in time. It checks less and less often,
// since checks take CPU time from the work that they wait for.
func eventually(t *testing.T, within time.Duration, what string, condition func() bool) {
	t.Helper()
	began := time.Now()
	for pause := 10 * time.Millisecond; !condition(); pause = min(pause*3/2, 200*time.Millisecond) {
		if time.Since(began) > within {
			t.Fatalf("not within %s: %s", within, what)
		}
		time.Sleep(pause)
	}
	if took := time.Since(began); took > time.Second {
		t.Logf("after %.1f s: %s", took.Seconds(), what)
	}
}
