package node

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/push"
)

// flinkRequest returns a push as Flink's reporter sends it.
func flinkRequest(path, body string) string {
	return fmt.Sprintf("PUT %s HTTP/1.1\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\nUser-Agent: Java/17.0.21.1\r\nHost: x\r\n"+
		"Accept: text/html, image/gif, image/jpeg, */*; q=0.2\r\nConnection: keep-alive\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
}

// Flink's reporter reuses a connection while the server's answers allow it.
func TestPushClients(t *testing.T) {
	r := start(t, testConfig(t, "barograph: {web: {idle_timeout: 100s}}"))
	c := dial(t, r)
	answers := bufio.NewReader(c)
	answer := func() *http.Response {
		resp, err := http.ReadResponse(answers, nil)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, resp.StatusCode)
		require.Zero(t, resp.ContentLength, "without a content length the client can't find the end of the answer")
		return resp
	}
	stored := func(value string) {
		eventually(t, func() bool {
			_, text := r.do(http.MethodGet, "/api/v1/query?query=lines", "")
			return strings.Contains(text, `"`+value+`"]`)
		})
	}
	push := func(value string) string { return flinkRequest("/metrics/job/flink", "lines "+value+"\n") }
	for _, value := range []string{"1", "2", "3"} {
		_, err := io.WriteString(c, push(value))
		require.NoError(t, err)
		resp := answer()
		require.Equal(t, "keep-alive", resp.Header.Get("Connection"))
		require.Equal(t, "timeout=90", resp.Header.Get("Keep-Alive"))
		stored(value)
	}

	_, err := io.WriteString(c, push("4")+push("5")) // The second push arrives while the first is being stored.
	require.NoError(t, err)
	answer()
	answer()
	stored("5")

	_, err = io.WriteString(c, push("6"))
	require.NoError(t, err)
	require.NoError(t, c.Close())
	stored("6")

	resp, _ := r.do(http.MethodPut, "/metrics/job/flink", "lines 7\n")
	require.Empty(t, resp.Header.Get("Keep-Alive"), "only clients that ask for keep-alive get the header")
}

// Flink's reporter pushes without credentials, also on a connection that another user has used.
func TestFlinkAsTheAnonymousUser(t *testing.T) {
	const token = "0123456789abcdef0123456789abcdef"
	cfg := testConfig(t, "barograph: {access: {users: [{name: ops, token_file: token, roles: [admin]}], anonymous: {roles: [write], scope: {labels: {team: flink}}}}}")
	put(t, cfg, "token", token)
	cfg.Push.ListenAddresses = []string{loopback.Address()}
	r := start(t, cfg)
	c, err := net.Dial("tcp", cfg.Push.ListenAddresses[0])
	require.NoError(t, err)
	defer c.Close()
	responses := bufio.NewReader(c)
	send := func(request string) int {
		_, err := io.WriteString(c, request)
		require.NoError(t, err)
		resp, err := http.ReadResponse(responses, nil)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	const path = "/metrics/job/flink"
	require.Equal(t, http.StatusOK, send(strings.Replace(flinkRequest(path, "lines 1\n"), "Host:", "Authorization: Bearer "+token+"\r\nHost:", 1)))
	require.Equal(t, http.StatusOK, send(flinkRequest(path, "lines 1\n")))
	require.Equal(t, http.StatusBadRequest, send(flinkRequest(path, "lines{team=\"other\"} 1\n")))
	require.Equal(t, http.StatusUnauthorized, send("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"))
	_, text := r.do(http.MethodGet, "/api/v1/series?match[]=lines", "", "Authorization", "Bearer "+token)
	require.Contains(t, text, `[{"__name__":"lines","job":"flink"},{"__name__":"lines","job":"flink","team":"flink"}]`)
}

// A request gets the same response whether or not pushes came before it on its connection.
func TestPushFramingOnReusedConnections(t *testing.T) {
	r := start(t, testConfig(t, ""))
	const line = "PUT /metrics/job/a HTTP/1.1\r\n"
	for name, c := range map[string]struct {
		request string
		status  int
	}{
		"space before a colon": {line + "Host: x\r\nTransfer-Encoding : chunked\r\nContent-Length: 4\r\n\r\na 1\n", http.StatusBadRequest},
		"invalid host":         {line + "Host: x y\r\nContent-Length: 4\r\n\r\na 1\n", http.StatusBadRequest},
		"two lengths":          {line + "Host: x\r\nContent-Length: 4\r\nContent-Length: 5\r\n\r\na 1\n", http.StatusBadRequest},
		"bare line feeds":      {"PUT /metrics/job/a HTTP/1.1\nHost: x\nContent-Length: 4\n\na 1\n", http.StatusOK},
		"chunks":               {line + "Host: x\r\nTransfer-Encoding: chunked\r\n\r\n4\r\na 1\n\r\n0\r\n\r\n", http.StatusOK},
	} {
		for _, before := range []int{0, 3} {
			conn := dial(t, r)
			responses := bufio.NewReader(conn)
			send := func(request string) int {
				_, err := io.WriteString(conn, request)
				require.NoError(t, err)
				resp, err := http.ReadResponse(responses, nil)
				require.NoError(t, err)
				require.NoError(t, resp.Body.Close())
				return resp.StatusCode
			}
			for range before {
				require.Equal(t, http.StatusOK, send(flinkRequest("/metrics/job/a", "a 1\n")))
			}
			require.Equal(t, c.status, send(c.request), "%s, after %d pushes", name, before)
			require.NoError(t, conn.Close())
		}
	}
}

// BenchmarkPushRequest measures the cost of a push without the gateway. 50 pushes arrive at once and are stored
// together.
func BenchmarkPushRequest(b *testing.B) {
	const together = 50
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(b, err)
	in, inside := intake.New(limits, nil), make(chan chan struct{}, together)
	take := push.KeepAlive(time.Minute, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := in.Begin("push", w, r)
		defer q.End()
		if _, err := q.Body(intake.Identity); err != nil {
			q.Fail(err)
			return
		}
		q.Free()
		stored := make(chan struct{})
		inside <- stored
		<-stored
		q.Done(http.StatusOK)
	}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	web := server.Limits{MaxConnections: together, IdleTimeout: time.Minute, HeaderTimeout: time.Minute, DrainTimeout: time.Minute}
	metrics := server.NewMetrics(nil)
	s := server.New([]net.Listener{l}, newMux([]route{{"PUT /metrics/{group...}", take}}),
		server.Options{Limits: web, Heads: server.NewHeadBudget(config.Memory(0).RequestBytes(), metrics), Metrics: metrics, Logger: slog.New(slog.DiscardHandler)})
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Run(func(err error) { b.Error(err) })
	}()
	defer func() {
		s.Shutdown()
		<-done
	}()
	request, answer := []byte(flinkRequest("/metrics/job/flink", strings.Repeat("x", 25_000))), make([]byte, 1<<10)
	clients := make([]net.Conn, together)
	for i := range clients {
		clients[i], err = net.Dial("tcp", l.Addr().String())
		require.NoError(b, err)
		defer clients[i].Close()
	}
	b.ReportAllocs()
	begin, pushes := cpuTime(), 0
	for b.Loop() {
		for _, c := range clients {
			if _, err := c.Write(request); err != nil {
				b.Fatal(err)
			}
		}
		var waiting [together]chan struct{}
		for i := range waiting {
			waiting[i] = <-inside
		}
		for _, stored := range waiting {
			close(stored)
		}
		for _, c := range clients {
			if n, err := c.Read(answer); err != nil || !strings.HasPrefix(string(answer[:n]), "HTTP/1.1 200 OK") {
				b.Fatalf("%s %v", answer[:n], err)
			}
		}
		pushes += together
	}
	b.ReportMetric(float64(cpuTime()-begin)/float64(pushes), "cpu-ns/push")
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
