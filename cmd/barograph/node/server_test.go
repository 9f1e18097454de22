package node

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

func dial(t *testing.T, r *running) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", r.node.Addresses()[0].String())
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
	return c
}

// get sends a request over the connection and returns the status, or 0 if the server has closed the connection.
func get(t *testing.T, c net.Conn) int {
	t.Helper()
	if _, err := fmt.Fprint(c, "GET /-/healthy HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		return 0
	}
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

func TestConnectionLimit(t *testing.T) {
	r := start(t, testConfig(t, "barograph: {web: {max_connections: 2}}"))
	a, b := dial(t, r), dial(t, r)
	require.Equal(t, 200, get(t, a))
	require.Equal(t, 200, get(t, b))
	require.Equal(t, 0, get(t, dial(t, r)), "the server must close a third connection at once")
	require.Equal(t, 200, get(t, a), "open connections must keep working")
	a.Close()
	require.Eventually(t, func() bool { return get(t, dial(t, r)) == 200 }, patience, 10*time.Millisecond)
}

func TestSlowClientsAreCutOff(t *testing.T) {
	r := start(t, testConfig(t, "barograph: {web: {header_timeout: 50ms, body_timeout: 50ms}}"))
	for name, request := range map[string]string{
		"header": "GET / HTTP/1.1\r\nHost: x\r\n",
		"body":   "POST /api/v1/query HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 100\r\n\r\nquery=",
	} {
		c := dial(t, r)
		_, err := io.WriteString(c, request)
		require.NoError(t, err)

		// Read until the server closes the connection. At the deadline of dial, Copy returns an error. The close is a reset if
		// the timeout has passed before the server read the request.
		_, err = io.Copy(io.Discard, c)
		require.True(t, err == nil || errors.Is(err, syscall.ECONNRESET), "%s: %v", name, err)
	}
}

// A handler may answer without reading the body, which the server then reads.
func TestStalledBodyOfRejectedRequest(t *testing.T) {
	const hash = "$2b$04$ZLFHkfMEmnB/oTC6M6nqIOwb/8hi1OQRlvDeUDLeBvk1v1P2tYV4O" // the hash of "secret"
	const password = "Authorization: Basic bWU6c2VjcmV0\r\n"
	cfg := testConfig(t, "barograph: {web: {header_timeout: 1s, body_timeout: 50ms}, limits: {body_time: 500ms}}")
	cfg.Web.ConfigFile = filepath.Join(t.TempDir(), "web.yml")
	require.NoError(t, os.WriteFile(cfg.Web.ConfigFile, []byte("basic_auth_users: {me: '"+hash+"'}\n"), 0o600))
	pushPort := loopback.Address()
	cfg.Push.ListenAddresses = []string{pushPort}
	mainPort := start(t, cfg).node.Addresses()[0].String()

	var requests sync.WaitGroup
	defer requests.Wait()
	for _, c := range []struct {
		address, target, header string
		status                  int
	}{
		{mainPort, "POST /api/v1/write", "", 401},
		{mainPort, "POST /nothing", password, 404},
		{mainPort, "GET /-/healthy", password, 200},
		{mainPort, "POST /otlp/v1/metrics", password + "Content-Type: text/html\r\n", 415},
		{mainPort, "POST /api/v1/import/prometheus", password + "Content-Encoding: gzip\r\n", 400},
		{pushPort, "PUT /metrics/job/a", "", 401},
		{pushPort, "PUT /metrics/job/a/b", password, 400},
		{pushPort, "DELETE /metrics/job/a", password, 202},
	} {
		for _, framing := range []string{"Content-Length: 100\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n10\r\n"} {
			conn, err := net.Dial("tcp", c.address)
			require.NoError(t, err)
			require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
			_, err = fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: x\r\n%s%s0123456789abcdef\r\n", c.target, c.header, framing)
			require.NoError(t, err)
			requests.Go(func() {
				defer conn.Close()
				answer, err := io.ReadAll(conn)
				assert.NoError(t, err, "%+v: the server must close the connection", c)
				assert.Contains(t, string(answer), fmt.Sprintf("HTTP/1.1 %d ", c.status), "%+v", c)
			})
		}
	}
}

// With users in the web configuration file, every URL requires a password.
func TestUsers(t *testing.T) {
	cfg := testConfig(t, "")
	cfg.Web.ConfigFile = filepath.Join(t.TempDir(), "web.yml")
	const hash = "$2b$04$ZLFHkfMEmnB/oTC6M6nqIOwb/8hi1OQRlvDeUDLeBvk1v1P2tYV4O" // the hash of "secret"
	require.NoError(t, os.WriteFile(cfg.Web.ConfigFile, []byte("basic_auth_users: {me: '"+hash+"'}\n"), 0o600))
	r := start(t, cfg)
	for _, path := range []string{"/", "/-/healthy", "/metrics", "/api/v1/query?query=1", "/prometheus/api/v1/labels"} {
		require.Equal(t, http.StatusUnauthorized, r.status(http.MethodGet, path), path)
		resp, _ := r.do(http.MethodGet, path, "", "Authorization", "Basic bWU6c2VjcmV0")
		require.Equal(t, http.StatusOK, resp.StatusCode, path)
	}
}
