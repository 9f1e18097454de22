package main

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
)

// exporters are HTTP servers that answer scrapes like programs with client_golang, in the format and compression that
// the scraper requests. Each machine has its own port.
type exporters struct {
	addrs   []string
	samples int          // in all answers of one round
	scrapes atomic.Int64 // answered scrapes of all exporters
	servers []*http.Server
	serving sync.WaitGroup
}

// exporter answers the scrapes of one port. Each scrape gets new values.
type exporter struct {
	mu       sync.Mutex // held until an answer is written, since the answer is read from families
	fleet    *fleet
	families []*dto.MetricFamily
	samples  int
	update   []func()
}

// perMachine is the number of samples in the families of exposed.
const perMachine = 500

// newExporters starts n exporters with the given number of series each. With the same seed they return the same
// metrics.
func newExporters(n, series int, seed uint64) (*exporters, error) {
	all := &exporters{}
	for i := range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, errors.Join(err, all.stop())
		}
		e := newExporter(series, seed+uint64(i))
		all.samples += e.samples
		handler := promhttp.HandlerFor(prometheus.GathererFunc(e.gather), promhttp.HandlerOpts{})
		srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			e.mu.Lock()
			defer e.mu.Unlock()
			handler.ServeHTTP(w, r)
			all.scrapes.Add(1)
		})}
		all.addrs, all.servers = append(all.addrs, l.Addr().String()), append(all.servers, srv)
		all.serving.Go(func() { _ = srv.Serve(l) })
	}
	return all, nil
}

func (all *exporters) stop() error {
	var errs []error
	for _, s := range all.servers {
		errs = append(errs, s.Close())
	}
	all.serving.Wait()
	return errors.Join(errs...)
}

// exposed returns the metric families of a node_exporter with some more collectors than in families.
func exposed() []family {
	cpus := numbers("", 8)
	fs := append(families(),
		family{"node_cpu_guest_seconds_total", constant, "cpu", cpus, "mode", []string{"nice", "user"}},
		family{"node_schedstat_running_seconds_total", counterCPU, "cpu", cpus, "", nil},
		family{"node_schedstat_waiting_seconds_total", counterCPU, "cpu", cpus, "", nil},
		family{"node_schedstat_timeslices_total", counter, "cpu", cpus, "", nil},
		family{"node_softnet_processed_total", counter, "cpu", cpus, "", nil},
		family{"node_softnet_dropped_total", constant, "cpu", cpus, "", nil},
		family{"node_softnet_times_squeezed_total", constant, "cpu", cpus, "", nil},
	)
	for i := range 77 {
		fs = append(fs, family{"node_netstat_Tcp_field" + strconv.Itoa(i), []shape{counter, constant, constant}[i%3], "", nil, "", nil})
	}
	return fs
}

// newExporter returns an exporter with the given number of samples: those of one machine, or of several for a larger
// number.
func newExporter(samples int, seed uint64) *exporter {
	e := &exporter{fleet: newFleet(samples, seed, same(exposed()))}
	byName := map[string]*dto.MetricFamily{}
	for i, s := range e.fleet.series {
		if e.samples >= samples {
			e.fleet.series = e.fleet.series[:i]
			break
		}
		name, ls := s.exposed(samples > perMachine)
		f := byName[name]
		if f == nil {
			f = &dto.MetricFamily{Name: &name, Help: new("What the kernel says of " + strings.ReplaceAll(name, "_", " ") + "."), Type: s.kind(name)}
			byName[name] = f
			e.families = append(e.families, f)
		}
		e.samples += e.add(f, s, ls)
	}
	return e
}

// exposed returns the name and labels of a series in an exporter's answer. If the exporter has several machines, the
// series has a label for its machine.
func (s *source) exposed(several bool) (name string, ls []*dto.LabelPair) {
	for _, l := range s.labels {
		switch {
		case l.name == "__name__":
			name = strings.TrimSuffix(l.value, "_bucket")
		case l.name == "instance" && several:
			ls = append(ls, &dto.LabelPair{Name: new("machine"), Value: &l.value})
		case l.name != "instance" && l.name != "cluster" && l.name != "job":
			ls = append(ls, &dto.LabelPair{Name: &l.name, Value: &l.value})
		}
	}
	return name, ls
}

func (s *source) kind(name string) *dto.MetricType {
	switch {
	case s.shape == bucket:
		return dto.MetricType_HISTOGRAM.Enum()
	case strings.HasSuffix(name, "_total"):
		return dto.MetricType_COUNTER.Enum()
	}
	return dto.MetricType_GAUGE.Enum()
}

// add adds a series to its family, and returns the number of samples that this adds.
func (e *exporter) add(f *dto.MetricFamily, s *source, ls []*dto.LabelPair) int {
	if s.shape == bucket {
		return e.addBucket(f, s, ls)
	}
	m := &dto.Metric{Label: ls}
	f.Metric = append(f.Metric, m)
	value := new(s.value)
	if f.GetType() == dto.MetricType_COUNTER {
		m.Counter = &dto.Counter{Value: value}
	} else {
		m.Gauge = &dto.Gauge{Value: value}
	}
	e.update = append(e.update, func() { *value = s.value })
	return 1
}

// addBucket adds a bucket to the histogram of the previous bucket, or to a new one.
func (e *exporter) addBucket(f *dto.MetricFamily, s *source, ls []*dto.LabelPair) int {
	added := 1
	var rest []*dto.LabelPair
	bound := 0.0
	for _, l := range ls {
		if l.GetName() == "le" {
			bound, _ = strconv.ParseFloat(l.GetValue(), 64) // The label was formatted from a number.
		} else {
			rest = append(rest, l)
		}
	}
	if s.parent == nil {
		f.Metric = append(f.Metric, &dto.Metric{Label: rest, Histogram: &dto.Histogram{SampleCount: new(uint64), SampleSum: new(float64)}})
		added = 3
	}
	h := f.Metric[len(f.Metric)-1].Histogram
	b := &dto.Bucket{UpperBound: &bound, CumulativeCount: new(uint64)}
	h.Bucket = append(h.Bucket, b)
	e.update = append(e.update, func() {
		*b.CumulativeCount, *h.SampleCount = uint64(s.value), uint64(s.value)
		*h.SampleSum = s.value / 7
	})
	return added
}

func (e *exporter) gather() ([]*dto.MetricFamily, error) {
	e.fleet.step()
	for _, f := range e.update {
		f()
	}
	return e.families, nil
}

// config returns a configuration file that scrapes all exporters.
func (all *exporters) config(interval time.Duration) string {
	return fmt.Sprintf("global: {scrape_interval: %s}\nscrape_configs:\n- job_name: node\n  static_configs:\n  - targets: [%s]\n",
		interval, strings.Join(all.addrs, ", "))
}
