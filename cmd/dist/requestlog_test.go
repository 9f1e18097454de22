package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"
)

// requestLog is a server that records its requests.
type requestLog struct {
	port int
	mu   sync.Mutex
	seen []request
}

type request struct {
	at                time.Time
	path, agent, body string
}

// newRequestLog starts a server that is a target with one series on any path, and a webhook.
func newRequestLog(t *testing.T) *requestLog {
	l := &requestLog{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.seen = append(l.seen, request{time.Now(), r.URL.Path, r.UserAgent(), string(body)})
		if r.Method == http.MethodPost {
			fmt.Fprint(w, "ok") // As Slack does.
			return
		}
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintln(w, "queue_length 7")
	}))
	t.Cleanup(s.Close)
	l.port = s.Listener.Addr().(*net.TCPAddr).Port
	return l
}

func (l *requestLog) to(path string, since time.Time) []request {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.seen), func(r request) bool { return r.path != path || r.at.Before(since) })
}
