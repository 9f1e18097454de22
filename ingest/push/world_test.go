package push_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	textType     = "text/plain; version=0.0.4"
	protobufType = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"

	pushTime    = "push_time_seconds"
	failureTime = "push_failure_time_seconds"
)

// world is a gateway with a storage in memory, in a synctest bubble.
type world struct {
	t        *testing.T
	begin    time.Time
	fs       vfs.FS
	settings Settings
	options  Options
	*Gateway
	file      *grouping.File
	wrapLists func(grouping.Lists) grouping.Lists // may be nil
	registry  *prometheus.Registry
	stop      func()

	mu      sync.Mutex
	fails   error
	refuses string // name of a metric that is rejected
	takes   time.Duration
	loses   error // error of changes to lists
	hides   bool  // the index of the lists
	appends int
	puts    int                          // of lists
	selects []string                     // their labels
	samples map[string]map[int64]float64 // by labels, then by time
	natives map[string]map[int64]string
	kinds   map[string]string // types of metadata, by metric
}

func inWorld(t *testing.T, s Settings, f func(*world)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		w := &world{
			t: t, begin: time.Now(), fs: vfs.NewMem(), settings: s,
			samples: map[string]map[int64]float64{}, natives: map[string]map[int64]string{}, kinds: map[string]string{},
		}
		w.start()
		defer func() { w.stop() }()
		f(w)
	})
}

// start opens a gateway with the files on the disk.
func (w *world) start() {
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(w.t, err)
	var lost int
	w.file, lost, err = grouping.OpenFile(w.fs, "")
	require.NoError(w.t, err)
	require.Zero(w.t, lost)
	w.options.Appender, w.options.Intake, w.options.Lists, w.options.Select = w, intake.New(limits, nil), listsOf{w.file, w}, w.find
	if w.wrapLists != nil {
		w.options.Lists = w.wrapLists(w.options.Lists)
	}
	w.registry = prometheus.NewRegistry()
	w.options.Registerer = w.registry
	w.Gateway, err = New(w.options, w.settings)
	require.NoError(w.t, err)
	ctx, cancel := context.WithCancel(w.t.Context())
	done := make(chan error)
	go func() { done <- w.Run(ctx) }()
	w.stop = func() {
		cancel()
		require.NoError(w.t, errors.Join(<-done, w.file.Close()))
	}
}

func (w *world) restart() {
	w.stop()
	w.start()
}

// listsOf has the lists of a file, and fails to save them if the test says so.
type listsOf struct {
	*grouping.File
	w *world
}

func (l listsOf) Put(ctx context.Context, g grouping.Group, list []byte) error {
	l.w.mu.Lock()
	err := l.w.loses
	l.w.puts++
	l.w.mu.Unlock()
	if err != nil {
		return err
	}
	return l.File.Put(ctx, g, list)
}

func (l listsOf) Index() *grouping.Index {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if l.w.hides {
		return new(grouping.Index)
	}
	return l.File.Index()
}

// pushUnnoticed sends a PUT that does not find the other groups with its series, as in a race or in release 0.8.0.
func (w *world) pushUnnoticed(path, text string) int {
	hide := func(hides bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.hides = hides
	}
	hide(true)
	defer hide(false)
	return w.push("PUT", path, text)
}

// Append implements ingest.Appender as storage does: a value beats a stale marker.
func (w *world) Append(ctx context.Context, b *ingest.Batch) (res ingest.Result, err error) {
	if w.takes > 0 {
		time.Sleep(w.takes)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fails != nil {
		return res, w.fails
	}
	w.appends++
	for i, r := range b.Runs {
		pairs, err := b.Source.AppendPairs(nil, i)
		require.NoError(w.t, err)
		set, err := series.FromPairs(nil, pairs)
		require.NoError(w.t, err)
		require.True(w.t, scope.Of(ctx).Contains(func(name string) string { return string(set.Get(name)) }), "%s is outside the scope of its batch", set)
		if w.refuses != "" && string(set.Get("__name__")) == w.refuses {
			res.Rejections.Add(ingest.TooManySeries, ingest.Counts{Samples: r.Floats.Len()}, set.String)
			continue
		}
		key := set.String()
		for j := r.Floats.From; j < r.Floats.To; j++ {
			if w.samples[key] == nil {
				w.samples[key] = map[int64]float64{}
			}
			at, v := b.Times[j], b.Values[j]
			if old, ok := w.samples[key][at]; ok && !value.IsStaleNaN(old) {
				require.True(w.t, value.IsStaleNaN(v) || v == old, "%s has two values at %d", key, at)
				continue
			}
			w.samples[key][at] = v
			res.Written.Samples++
		}
		for j := r.Histograms.From; j < r.Histograms.To; j++ {
			if w.natives[key] == nil {
				w.natives[key] = map[int64]string{}
			}
			w.natives[key][b.Histograms[j].T] = fmt.Sprint(b.Histograms[j].H)
		}
	}
	for _, m := range b.Metadata {
		w.kinds[m.Metric] = m.Type
	}
	return res, nil
}

// find implements Options.Select.
func (w *world) find(_ context.Context, mint, maxt int64, common series.Labels, each func(Last)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fails != nil {
		return w.fails
	}
	w.selects = append(w.selects, common.String())
	for key, samples := range w.samples {
		ls, err := parseLabels(key)
		require.NoError(w.t, err)
		all := true
		for name, v := range common.All() {
			all = all && ls.Get(string(name)) == string(v)
		}
		last := Last{Labels: ls, T: math.MinInt64}
		for at, v := range samples {
			if at >= mint && at <= maxt && at > last.T {
				last.T, last.V = at, v
			}
		}
		if all && last.T != math.MinInt64 {
			each(last)
		}
	}
	return nil
}

func parseLabels(text string) (labels.Labels, error) {
	var ss []string
	for rest := strings.Trim(text, "{}"); rest != ""; {
		name, v, ok := strings.Cut(rest, `="`)
		if !ok {
			return labels.EmptyLabels(), fmt.Errorf("labels %q", text)
		}
		v, rest, _ = strings.Cut(v, `"`)
		ss = append(ss, name, v)
		rest = strings.TrimPrefix(rest, ", ")
	}
	return labels.FromStrings(ss...), nil
}

// push sends a request and returns the status.
func (w *world) push(method, path, text string, header ...string) int {
	w.t.Helper()
	code, _ := w.ask(method, path, text, header...)
	return code
}

func (w *world) ask(method, path, text string, header ...string) (int, string) {
	w.t.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(text))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	answer := httptest.NewRecorder()
	w.ServeHTTP(answer, r)
	return answer.Code, answer.Body.String()
}

// scrape returns what GET /metrics shows to a scraper of a user that asks for timestamps.
func (w *world) scrape(u *scope.User) string {
	r := httptest.NewRequestWithContext(scope.WithUser(w.t.Context(), u), "GET", "/metrics?timestamps=true", nil)
	r.Header.Set("X-Prometheus-Scrape-Timeout-Seconds", "10")
	answer := httptest.NewRecorder()
	w.Metrics(answer, r)
	return answer.Body.String()
}

// metric returns the sum of the series of one of the gateway's counters or gauges.
func (w *world) metric(name string) (sum float64) {
	families, err := w.registry.Gather()
	require.NoError(w.t, err)
	for _, f := range families {
		if f.GetName() != "barograph_push_"+name {
			continue
		}
		for _, m := range f.GetMetric() {
			sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
		return sum
	}
	require.Fail(w.t, "no such metric", name)
	return 0
}

// after sleeps for d, and then until all goroutines wait.
func (w *world) after(d time.Duration) {
	synctest.Sleep(d)
}

// show prints the series whose labels contain any of the texts, as SECONDS:VALUE from the beginning on. The value x is
// a stale marker.
func (w *world) show(texts ...string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var lines []string
	for key, samples := range w.samples {
		if len(texts) > 0 && !slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(key, s) }) {
			continue
		}
		var line strings.Builder
		line.WriteString(key)
		for _, at := range sortedTimes(samples) {
			fmt.Fprintf(&line, " %g:", float64(at-w.begin.UnixMilli())/1000)
			if v := samples[at]; value.IsStaleNaN(v) {
				line.WriteString("x")
			} else {
				fmt.Fprintf(&line, "%g", v)
			}
		}
		lines = append(lines, line.String())
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// current returns the series whose newest sample is a value, sorted, without the label job and the series that every group has.
func (w *world) current() (all []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, samples := range w.samples {
		times := sortedTimes(samples)
		ls, err := parseLabels(key)
		require.NoError(w.t, err)
		name := ls.Get("__name__")
		if name != pushTime && name != failureTime && !value.IsStaleNaN(samples[times[len(times)-1]]) {
			all = append(all, name+strings.TrimSuffix(labels.NewBuilder(ls).Del("__name__", "job").Labels().String(), "{}"))
		}
	}
	slices.Sort(all)
	return all
}

func sortedTimes(m map[int64]float64) []int64 {
	var times []int64
	for t := range m {
		times = append(times, t)
	}
	slices.Sort(times)
	return times
}

// targetsOf returns the targets of static_configs.
func targetsOf(c *job.Config) (all []*job.Target) {
	for _, d := range c.Discovery {
		if fixed, ok := d.(discovery.StaticConfig); ok {
			active, _, _ := c.Targets(fixed)
			all = append(all, active...)
		}
	}
	return all
}

// failWith makes the storage fail with err, or work again if that is nil.
func (w *world) failWith(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fails = err
}

// loseLists makes changes of the lists fail with err, or work again if that is nil.
func (w *world) loseLists(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loses = err
}

// takeSelects returns the labels of the reads from storage since the last call.
func (w *world) takeSelects() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	selects := w.selects
	w.selects = nil
	return selects
}

// background sends a request, and returns once that has finished or is waiting. The function waits for its status.
func (w *world) background(method, path, text string) func() int {
	status := make(chan int, 1)
	go func() { status <- w.push(method, path, text) }()
	synctest.Wait()
	return func() int { return <-status }
}
