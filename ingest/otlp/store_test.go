//go:build !race

package otlp

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// store is an ingest.Store that has its samples by the text of their labels.
type store struct {
	mu       sync.Mutex
	err      error
	refs     map[string]series.Ref
	names    []string // by reference minus one
	samples  map[string][]string
	metadata []frame.Metadata
	asked    int // number of series that were looked up
	discard  bool
}

func (s *store) Find(dst []series.Ref, sets []series.Labels) []series.Ref {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked += len(sets)
	for _, l := range sets {
		dst = append(dst, s.refs[l.String()])
	}
	return dst
}

func (s *store) Active() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.refs)
}

func (s *store) Refs(_ context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range sets {
		name := l.String()
		if s.refs[name] == 0 {
			s.names = append(s.names, name)
			s.refs[name] = series.Ref(len(s.names))
		}
		dst = append(dst, s.refs[name])
	}
	return dst, s.err
}

func (s *store) Append(_ context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	if s.discard {
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return nil, s.err
	}
	add := func(ref series.Ref, format string, args ...any) {
		name := s.names[ref-1]
		s.samples[name] = append(s.samples[name], fmt.Sprintf(format, args...))
	}
	for i, r := range f.Refs {
		add(r, "%g", f.Values[i])
	}
	for _, h := range f.Histograms {
		if h.FH != nil {
			add(h.Ref, "%s", h.FH)
		} else {
			add(h.Ref, "%s", h.H)
		}
	}
	for _, e := range f.Exemplars {
		add(e.Ref, "exemplar %g %s", e.V, e.Labels)
	}
	s.metadata = append(s.metadata, f.Metadata...)
	return nil, nil
}

// node is the write path over a store.
type node struct {
	*store
	limits  *limit.Limiter
	handler *Handler
	reg     *prometheus.Registry
}

func newNode(t testing.TB, o limit.Options) *node {
	t.Helper()
	n := &node{store: &store{refs: map[string]series.Ref{}, samples: map[string][]string{}}, reg: prometheus.NewPedanticRegistry()}
	var err error
	n.limits, err = limit.New(o, n.reg)
	require.NoError(t, err)
	w, err := ingest.NewWriter(n.store, ingest.Options{Guard: n.limits, Registerer: n.reg, Retention: func() time.Duration { return 30 * 24 * time.Hour }})
	require.NoError(t, err)
	n.handler = New(n.limits.Over(w), intake.New(n.limits, n.reg), Options{Registerer: n.reg})
	return n
}

func (n *node) post(body string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, "/api/v1/otlp/v1/metrics", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	n.handler.ServeHTTP(w, r)
	return w
}

// export sends metrics of a service, as JSON.
func (n *node) export(metrics ...string) *httptest.ResponseRecorder {
	return n.post(requestOf(metrics...))
}

func requestOf(metrics ...string) string {
	return fmt.Sprintf(`{"resourceMetrics": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}]},
		"scopeMetrics": [{"metrics": [%s]}]}]}`, strings.Join(metrics, ","))
}

// text lists all samples.
func (n *node) text() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(n.samples)) {
		lines = append(lines, name+" "+strings.Join(n.samples[name], ", "))
	}
	return lines
}

// now returns the current time as a field of OTLP.
func now() string { return fmt.Sprintf(`"timeUnixNano": "%d"`, time.Now().UnixNano()) }
