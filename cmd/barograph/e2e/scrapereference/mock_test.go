package scrapereference

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/prometheus/scrape"
)

// page answers the nth scrape, from 0, of one scraper.
type page func(n int, w http.ResponseWriter, r *http.Request)

// mock is an exporter with a page for each job, at /JOB.
type mock struct {
	*httptest.Server
	pages map[string]page

	mu sync.Mutex
	// asked counts the scrapes of each path by each scraper, and first has the first request of each.
	asked map[string]int
	first map[string]string
}

const (
	referenceAgent = "reference"
	nodeAgent      = "Barograph/"
)

func init() { scrape.UserAgent = referenceAgent }

// scraperOf returns the scraper that sent a request.
func scraperOf(r *http.Request) string {
	switch agent := r.UserAgent(); {
	case agent == referenceAgent, strings.HasPrefix(agent, "Prometheus/"): // The second one is Prometheus' service discovery.
		return referenceAgent
	case strings.HasPrefix(agent, nodeAgent):
		return nodeAgent
	default:
		return agent
	}
}

// newMock starts an exporter with HTTP, or with HTTPS if secure is set.
func newMock(t *testing.T, pages map[string]page, secure bool) *mock {
	m := &mock{pages: pages, asked: map[string]int{}, first: map[string]string{}}
	m.Server = httptest.NewUnstartedServer(m)
	m.Config.ErrorLog = log.New(io.Discard, "", 0) // Some clients don't trust its certificate.
	if secure {
		m.EnableHTTP2 = true
		m.StartTLS()
	} else {
		m.Start()
	}
	t.Cleanup(m.Close)
	return m
}

// address returns HOST:PORT of the exporter.
func (m *mock) address() string { return m.Listener.Addr().String() }

func (m *mock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	p := m.pages[name]
	if p == nil {
		http.NotFound(w, r)
		return
	}
	key := r.URL.Path + " " + scraperOf(r)
	m.mu.Lock()
	n := m.asked[key]
	m.asked[key]++
	if n == 0 {
		m.first[key] = described(r)
	}
	m.mu.Unlock()
	p(n, w, r)
}

// described returns everything in a request that its sender has chosen.
func described(r *http.Request) string {
	lines := []string{r.Proto + " " + r.Method + " " + r.URL.String()}
	for name, values := range r.Header {
		if name != "User-Agent" {
			lines = append(lines, name+": "+strings.Join(values, ", "))
		}
	}
	slices.Sort(lines[1:])
	return strings.Join(lines, "\n")
}

// firstRequests returns the lines of the first request of a scraper to each path.
func (m *mock) firstRequests(scraper string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []string
	for key, request := range m.first {
		if path, by, _ := strings.Cut(key, " "); by == scraper {
			for line := range strings.Lines(request) {
				all = append(all, path+": "+strings.TrimSpace(line))
			}
		}
	}
	slices.Sort(all)
	return all
}

const (
	textFormat  = "text/plain; version=0.0.4; charset=utf-8"
	openMetrics = "application/openmetrics-text; version=1.0.0; charset=utf-8"
)

// says answers each scrape with the next body, and repeats the last one.
func says(contentType string, bodies ...string) page {
	return func(n int, w http.ResponseWriter, _ *http.Request) {
		if contentType == "" {
			w.Header()["Content-Type"] = nil
		} else {
			w.Header().Set("Content-Type", contentType)
		}
		fmt.Fprint(w, bodies[min(n, len(bodies)-1)])
	}
}

// text answers in the format of most exporters.
func text(bodies ...string) page { return says(textFormat, bodies...) }

// answers passes the requests to a handler.
func answers(h http.Handler) page {
	return func(_ int, w http.ResponseWriter, r *http.Request) { h.ServeHTTP(w, r) }
}

// turns answers each scrape with the next page, and repeats the last one.
func turns(pages ...page) page {
	return func(n int, w http.ResponseWriter, r *http.Request) { pages[min(n, len(pages)-1)](n, w, r) }
}

// status answers with an error status and a body.
func status(code int) page {
	return func(_ int, w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		fmt.Fprint(w, "ignored 1\n")
	}
}
