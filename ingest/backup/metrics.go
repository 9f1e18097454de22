package backup

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// status is what every node knows about the backup.
type status struct {
	// completeAt is 0 before the first complete backup. age then counts from the first attempt.
	completeAt             int64
	age, interval, backlog time.Duration
}

// status returns false if this node has no destination.
func (b *Backup) status() (status, bool) {
	d := b.destination.Load()
	if d == nil {
		return status{}, false
	}
	cursor := b.opts.State.Cursor()
	p, since := checkpointOf(cursor), d.since
	if p.CompleteAt != 0 {
		since = time.UnixMilli(p.CompleteAt)
	} else if p.Began != 0 {
		since = time.UnixMilli(p.Began)
	}
	return status{completeAt: p.CompleteAt, age: max(b.opts.Now().Sub(since), 0), interval: d.Interval, backlog: backlog(cursor)}, true
}

// metrics are exported only while the node has a destination.
type metrics struct {
	status                             func() (status, bool)
	age, completeAt, interval, backlog *prometheus.Desc

	rounds                                                         *prometheus.CounterVec
	read, uploaded, failedTasks, shortfalls, pruned, pruneFailures prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, status func() (status, bool)) *metrics {
	const prefix = "barograph_backup_"
	gauge := func(name, help string) *prometheus.Desc { return prometheus.NewDesc(prefix+name, help, nil, nil) }
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: prefix + name, Help: help})
	}
	m := &metrics{
		status:     status,
		age:        gauge("age_seconds", "Time since the last complete backup began, or since the first attempt if none is complete."),
		completeAt: gauge("last_complete_timestamp_seconds", "Unix time at which the last complete backup began; 0 if there is none."),
		interval:   gauge("interval_seconds", "Configured time between backups."),
		backlog:    gauge("backlog_seconds", "Length of the time ranges with changes that the last backup did not copy."),
		rounds: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "rounds_total", Help: "Backup rounds that this node has run as the leader, by result.",
		}, []string{"result"}),
		read:          counter("read_samples_total", "Samples that this node has read to upload them, or to compare them with the backup."),
		uploaded:      counter("uploaded_bytes_total", "Bytes that this node has written to the bucket."),
		failedTasks:   counter("reassigned_tasks_total", "Uploads that failed on another node, and that this node has reassigned as the leader."),
		shortfalls:    counter("shortfalls_total", "Comparisons in which this node, as the leader, found that the cluster lacks samples that the backup has."),
		pruned:        counter("pruned_objects_total", "Manifests and other objects that this node has deleted from the bucket."),
		pruneFailures: counter("prune_failures_total", "Failed attempts to delete old backups."),
	}
	for _, result := range []string{"complete", "incomplete", "error"} {
		m.rounds.WithLabelValues(result)
	}
	if reg != nil {
		reg.MustRegister(m)
	}
	return m
}

func (m *metrics) counters() []prometheus.Collector {
	return []prometheus.Collector{m.rounds, m.read, m.uploaded, m.failedTasks, m.shortfalls, m.pruned, m.pruneFailures}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.age, m.completeAt, m.interval, m.backlog} {
		out <- d
	}
	for _, c := range m.counters() {
		c.Describe(out)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	s, ok := m.status()
	if !ok {
		return
	}
	for d, v := range map[*prometheus.Desc]float64{
		m.age: s.age.Seconds(), m.completeAt: float64(s.completeAt) / 1000, m.interval: s.interval.Seconds(), m.backlog: s.backlog.Seconds(),
	} {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v)
	}
	for _, c := range m.counters() {
		c.Collect(out)
	}
}
