package scrape

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/series"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// store is a storage that keeps one sample per timestamp and prefers values to markers.
type store struct {
	mu      sync.Mutex
	samples map[string]map[int64]string
	err     error // of each write
	refuse  ingest.Reason
	appends int
}

func (s *store) Append(_ context.Context, b *ingest.Batch) (r ingest.Result, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.appends++; s.err != nil {
		return r, s.err
	}
	builder := labels.NewScratchBuilder(8)
	for i, run := range b.Runs {
		pairs, err := b.Source.AppendPairs(nil, i)
		if err != nil {
			return r, err
		}
		set, err := series.FromPairs(nil, pairs)
		if err != nil {
			return r, err
		}
		name := set.Labels(&builder).String()
		if s.samples[name] == nil {
			s.samples[name] = map[int64]string{}
		}
		for j := run.Floats.From; j < run.Floats.To; j++ {
			t, v := b.Times[j], strconv.FormatFloat(b.Values[j], 'g', -1, 64)
			if value.IsStaleNaN(b.Values[j]) {
				v = "stale"
			}
			if run.InOrderOnly && slices.ContainsFunc(slices.Collect(maps.Keys(s.samples[name])), func(other int64) bool { return other > t }) {
				continue
			}
			if v != "stale" || s.samples[name][t] == "" {
				s.samples[name][t] = v
			}
		}
	}
	if s.refuse != 0 {
		r.Rejections.Add(s.refuse, ingest.Counts{Samples: 1}, func() string { return "a sample" })
	}
	return r, nil
}

func (s *store) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

// count returns the number of appends.
func (s *store) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.appends
}

// of prints the samples of a series of job j, whose interval is 10 s: 7@0 is the value 7 at the target's first time in
// the bubble, 8@1 the value 8 at the next one.
func (s *store) of(metric, instance string) string { return s.ofJob("j", metric, instance) }

func (s *store) ofJob(name, metric, instance string) string {
	c := parse(fmt.Sprintf("[{job_name: %s, scrape_interval: 10s, static_configs: [{targets: [%q]}]}]", name, instance))
	targets, _, _ := c[0].Targets([]*targetgroup.Group(c[0].Discovery[0].(discovery.StaticConfig)))
	first := targets[0].Next(start).UnixMilli()

	s.mu.Lock()
	defer s.mu.Unlock()
	samples := s.samples[fmt.Sprintf(`{__name__=%q, instance=%q, job=%q}`, metric, instance, name)]
	var out []string
	for _, t := range slices.Sorted(maps.Keys(samples)) {
		out = append(out, fmt.Sprintf("%s@%s", samples[t], strconv.FormatFloat(float64(t-first)/10_000, 'g', -1, 64)))
	}
	return strings.Join(out, " ")
}

// names returns the names of all series of a metric.
func (s *store) names(metric string) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.samples {
		if strings.HasPrefix(name, `{__name__="`+metric+`"`) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// start is the time at which each bubble begins.
var start = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// world is a network in memory with targets, a storage and a Scraper.
type world struct {
	t     *testing.T
	net   *simnet.Network
	store *store
	*Scraper
	stop func()
	logs *logs
}

type logs struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// newWorld starts a Scraper with the jobs of a configuration.
func newWorld(t *testing.T, jobs string, change ...func(*Options)) *world {
	t.Helper()
	w := &world{t: t, net: simnet.New(1), store: &store{samples: map[string]map[int64]string{}}, logs: &logs{}}
	opts := Options{
		Appender: w.store, Registerer: prometheus.NewRegistry(), Logger: slog.New(slog.NewTextHandler(w.logs, nil)),
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return w.net.Host("node").Dial(ctx, addr) },
	}
	for _, f := range change {
		f(&opts)
	}
	var err error
	w.Scraper, err = New(opts)
	require.NoError(t, err)
	w.apply(jobs)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.Run(ctx)
	}()
	w.stop = sync.OnceFunc(func() {
		cancel()
		<-done
	})
	t.Cleanup(w.stop)
	return w
}

func parse(text string) []*job.Config {
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(text), &doc); err != nil {
		panic(err)
	}
	jobs, err := job.Parse(doc.Content[0], nil, "", job.Defaults{})
	if err != nil {
		panic(err)
	}
	return jobs
}

func (w *world) apply(jobs string) {
	w.Apply(parse(jobs))
}

// target serves f at address until the test ends.
func (w *world) target(address string, f http.HandlerFunc) (stop func()) {
	w.t.Helper()
	host, _, err := net.SplitHostPort(address)
	require.NoError(w.t, err)
	l, err := w.net.Host(host).Listen(w.t.Context(), address)
	require.NoError(w.t, err)
	srv := &http.Server{Handler: f, ReadHeaderTimeout: time.Minute}
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }()
	stop = sync.OnceFunc(func() {
		_ = srv.Close()
		require.ErrorIs(w.t, <-done, http.ErrServerClosed)
	})
	w.t.Cleanup(stop)
	return stop
}

// exposes answers with the result of text.
func exposes(text func() string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		_, _ = io.WriteString(w, text())
	}
}

var errDown = errors.New("the disk is full")
