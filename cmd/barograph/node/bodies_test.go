package node

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// startWithAllRoutes starts a node that has every route of the table, also under the prefix /own.
func startWithAllRoutes(t *testing.T) (*running, Config) {
	cfg := withAlertmanager(t, testConfig(t, ""), quietAlertmanager)
	cfg.Cluster = clusterOfOne("bodies")
	cfg.Web.EnableAdminAPI, cfg.Web.RoutePrefix = true, "/own"
	cfg.Push.ListenAddresses = []string{loopback.Address()}
	return start(t, cfg), cfg
}

// announce sends the head of a request with a multipart body of some length, and returns the first response. If that has the
// status 100, the node has tried to read the body.
func announce(t *testing.T, address, method, path string, length int64) (status int, text string) {
	c, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.SetDeadline(time.Now().Add(patience)))

	fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: node\r\nContent-Length: %d\r\n", method, path, length)
	if length > 0 {
		fmt.Fprint(c, "Content-Type: multipart/form-data; boundary=b\r\nExpect: 100-continue\r\n")
	}
	fmt.Fprint(c, "\r\n")

	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err, "%s %s", method, path)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(body)
}

// Every route reads as much of a body as the table says, on both ports and under every prefix.
func TestBodiesOfAllRoutes(t *testing.T) {
	testenv.Slow(t)
	r, cfg := startWithAllRoutes(t)
	addresses := map[access.Port]string{access.MainPort: r.node.Addresses()[0].String(), access.PushPort: cfg.Push.ListenAddresses[0]}

	// While a profile is being taken, a request for another fails as soon as it has read its parameters.
	if pprof.StartCPUProfile(io.Discard) == nil {
		defer pprof.StopCPUProfile()
	}

	wildcard := regexp.MustCompile(`\{\w+(\.\.\.)?\}`)
	for _, route := range access.Routes() {
		method, path, _ := strings.Cut(route.Pattern, " ")
		path = wildcard.ReplaceAllString(strings.TrimSuffix(path, "{$}"), "x") + "?seconds=0.001"
		for _, prefix := range []string{"", "/prometheus", "/own"} {
			ask := func(length int64) (int, string) {
				return announce(t, addresses[route.Port], method, prefix+path, length)
			}
			name, limit := method+" "+prefix+path, route.Body.MaxBytes

			switch {
			case route.Body.IsWrite: // The tests of each protocol cover the limits of package intake.
				assert.Equal(t, access.Write, route.Roles, name)
			case limit == 0:
				usual, _ := ask(0)
				status, text := ask(100 << 20)
				assert.Equal(t, usual, status, "%s: %s", name, text)
			default:
				status, text := ask(limit)
				assert.Equal(t, http.StatusContinue, status, "%s: %s", name, text)
				status, text = ask(limit + 1)
				assert.Equal(t, http.StatusRequestEntityTooLarge, status, name)
				assert.Contains(t, text, fmt.Sprint("the limit is ", limit), name)
			}
		}
	}
}

// multipartForm returns a form with some pairs of names and values, and a file of some size.
func multipartForm(fileBytes int, pairs ...string) (contentType, body string) {
	var b bytes.Buffer
	form := multipart.NewWriter(&b)
	for i := 0; i < len(pairs); i += 2 {
		form.WriteField(pairs[i], pairs[i+1])
	}
	file, _ := form.CreateFormFile("file", "file")
	file.Write(make([]byte, fileBytes))
	form.Close()
	return form.FormDataContentType(), b.String()
}

func TestUploadsAreNotStored(t *testing.T) {
	r, _ := startWithAllRoutes(t)
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)

	// net/http keeps 32 MiB in memory, and leaves its files behind under a prefix.
	contentType, body := multipartForm(33 << 20)
	for _, c := range []struct {
		method, path string
		status       int
	}{
		{http.MethodGet, "/-/ready", http.StatusOK},
		{http.MethodGet, "/debug/pprof/goroutine", http.StatusOK},
		{http.MethodPost, "/api/v1/cluster/drain", http.StatusRequestEntityTooLarge},
	} {
		resp, text := r.do(c.method, "/prometheus"+c.path, body, "Content-Type", contentType)
		require.Equal(t, c.status, resp.StatusCode, "%s: %.200s", c.path, text)
	}

	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, files)
}

func TestFormsInBodies(t *testing.T) {
	testenv.Slow(t)
	r, _ := startWithAllRoutes(t)
	for _, c := range []struct{ path, name, value, says string }{
		{"/api/v1/query", "query", "40+2", `"42"`},
		{"/api/v1/cluster/undrain", "node", "test", `"success"`},
		{"/api/v1/admin/tsdb/snapshot", "skip_head", "perhaps", "skip_head"},
		{"/api/v1/admin/storage/downsample", "start_timestamps", "perhaps", "start_timestamps"},
		{"/api/v1/rules/backtest", "expr", "sum(", "parse error"},
	} {
		contentType, body := multipartForm(100, c.name, c.value)
		_, text := r.do(http.MethodPost, c.path, body, "Content-Type", contentType)
		require.Contains(t, text, c.says, c.path)

		encoded := c.name + "=" + strings.ReplaceAll(c.value, "+", "%2B")
		_, text = r.do(http.MethodPost, c.path, encoded, "Content-Type", "application/x-www-form-urlencoded")
		require.Contains(t, text, c.says, c.path)
	}
}

// startWithMemory starts a node whose limits are shares of so much memory.
func startWithMemory(t *testing.T, memory int64) *running {
	cfg := withAlertmanager(t, testConfig(t, ""), quietAlertmanager)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(memory)) // The node reads it when it starts.
	return start(t, cfg)
}

// Each burst is larger than the memory of the node. All of its requests succeed.
func TestBurstsOfBodies(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const memory = 128 << 20
	r := startWithMemory(t, memory)
	padding := strings.Repeat("x", 3_000_000)

	for _, c := range []struct {
		path, body       string
		requests, status int
	}{
		{"/config/v1/rules/x", "name: g\nrules: []\n#" + padding[:1_000_000], 140, http.StatusAccepted},
		{"/api/v1/rules/backtest", "expr=vector(1)&x=" + padding, 50, http.StatusOK},
		{"/api/v1/query", "query=1&x=" + padding, 50, http.StatusOK},
		{"/api/v2/alerts", "[" + strings.Repeat(" ", 500_000) + "]", 280, http.StatusOK},
	} {
		// A burst leaves several times its size in garbage, of which a busy machine collects less in time.
		growth := peakGrowth(liveHeap, func() {
			var burst sync.WaitGroup
			for range c.requests {
				burst.Go(func() {
					resp, err := r.client.Post(r.url+c.path, "application/x-www-form-urlencoded", strings.NewReader(c.body))
					if assert.NoError(t, err) {
						defer resp.Body.Close()
						text, _ := io.ReadAll(resp.Body)
						assert.Equal(t, c.status, resp.StatusCode, "%s: %s", c.path, text)
					}
				})
			}
			burst.Wait()
		})
		t.Logf("%s: %d MiB", c.path, growth>>20)
		require.Less(t, growth, int64(memory/4), c.path)
	}
}

func TestRefusalsOfRuleGroupsNameTheirLimits(t *testing.T) {
	r := startWithMemory(t, 128<<20)
	rule := func(expr string) string { return "- {record: r, expr: '" + expr + "'}\n" }
	for _, c := range []struct{ rules, says string }{
		{strings.Repeat(rule("1"), 30_000), "the rule group needs more memory than one request may use; the limit is 16777216, set by barograph.query.max_query_bytes"},
		{rule(strings.Repeat("1+", 100) + "1 #" + strings.Repeat("x", 200_000)), "the rule group needs more memory than one request may use"},
		{rule(`up{a=~"` + strings.Repeat("x{1000}", 4000) + `"}`), "the limit is 10000, set by barograph.query.max_regex_size"},
	} {
		resp, text := r.do(http.MethodPost, "/config/v1/rules/x", "name: g\nrules:\n"+c.rules)
		require.Equal(t, http.StatusBadRequest, resp.StatusCode)
		require.Less(t, len(text), 1000)
		require.Contains(t, text, c.says)
	}
}
