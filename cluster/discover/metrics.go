package discover

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/discovery"
)

// Metrics are the libraries' metrics, for all running discoveries of the process. Their prefix is barograph_sd_ instead
// of prometheus_sd_. Metrics also has the current errors: see Failures and FileErrors.
type Metrics struct {
	own        *prometheus.Registry
	refresh    discovery.RefreshMetricsManager
	fileErrors prometheus.Counter

	mu struct {
		sync.Mutex
		kinds   map[string]*kindMetrics
		files   map[*targetFiles][]FileError
		running map[*starter]bool
	}
}

// kindMetrics are the metrics of one kind of discovery.
type kindMetrics struct {
	discovery.DiscovererMetrics
	sets map[string]int // how many running discoveries each set has
}

// NewMetrics registers the metrics, unless reg is nil. A process has only one Metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{own: prometheus.NewRegistry(), fileErrors: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "barograph_sd_file_read_errors_total",
		Help: "Target files that could not be read, counted once for each new error.",
	})}
	m.refresh = discovery.NewRefreshMetrics(m.own)
	must(m.refresh.Register())
	m.mu.kinds, m.mu.files = map[string]*kindMetrics{}, map[*targetFiles][]FileError{}
	m.mu.running = map[*starter]bool{}
	if reg != nil {
		reg.MustRegister(m, m.fileErrors)
	}
	return m
}

// must panics on an error of a new registry, where no two kinds have the same names.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// use returns the metrics for a new discovery. end must be called when the discovery has ended. After the last
// discovery of a set, the set's series end.
func (m *Metrics) use(c discovery.Config, set string) (_ discovery.DiscovererMetrics, end func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	kind := m.mu.kinds[c.Name()]
	if kind == nil {
		kind = &kindMetrics{c.NewDiscovererMetrics(m.own, m.refresh), map[string]int{}}
		must(kind.Register())
		m.mu.kinds[c.Name()] = kind
	}
	kind.sets[set]++
	return kind.DiscovererMetrics, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if kind.sets[set]--; kind.sets[set] > 0 {
			return
		}
		delete(kind.sets, set)
		m.refresh.DeleteLabelValues(c.Name(), set)
		if len(kind.sets) == 0 {
			kind.Unregister()
			delete(m.mu.kinds, c.Name())
		}
	}
}

// Describe sends nothing, since the metrics depend on the kinds in use.
func (*Metrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(out chan<- prometheus.Metric) {
	families, err := m.own.Gather()
	if err != nil {
		out <- prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
	}
	for _, f := range families {
		name := "barograph_" + strings.TrimPrefix(f.GetName(), "prometheus_")
		for _, metric := range f.Metric {
			fixed := prometheus.Labels{}
			for _, l := range metric.Label {
				fixed[l.GetName()] = l.GetValue()
			}
			out <- renamed{prometheus.NewDesc(name, f.GetHelp(), nil, fixed), metric}
		}
	}
}

// renamed is a metric of the libraries with another name.
type renamed struct {
	desc *prometheus.Desc
	from *dto.Metric
}

// Desc implements prometheus.Metric.
func (r renamed) Desc() *prometheus.Desc { return r.desc }

// Write implements prometheus.Metric.
func (r renamed) Write(to *dto.Metric) error {
	to.Label, to.Gauge, to.Counter, to.Summary = r.from.Label, r.from.Gauge, r.from.Counter, r.from.Summary
	to.Untyped, to.Histogram, to.TimestampMs = r.from.Untyped, r.from.Histogram, r.from.TimestampMs
	return nil
}
