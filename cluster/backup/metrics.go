package backup

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/backup/archive"
)

// status is what every node knows about the backup.
type status struct {
	checkpoint
	// age counts from the first attempt before the first complete backup.
	age, interval, backlog time.Duration
	// vanished is only known to the writer.
	vanished bool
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
	s := status{checkpoint: p, age: max(b.opts.Now().Sub(since), 0), interval: d.Interval, backlog: backlog(cursor.Cursor)}
	b.mu.Lock()
	defer b.mu.Unlock()
	s.vanished = errors.Is(b.mu.lastError, errVanished)
	return s, true
}

// metrics are exported only while the node has a destination.
type metrics struct {
	status                                         func() (status, bool)
	age, completeAt, interval, backlog, partial    *prometheus.Desc
	forked, vanished, unshared, lossStart, lossEnd *prometheus.Desc

	rounds                                                                  *prometheus.CounterVec
	read, uploaded, failedTasks, shortfalls, missing, pruned, pruneFailures prometheus.Counter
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
		partial:    gauge("partial", "1 if the last backup records samples that the cluster had lost before they were backed up."),
		forked:     gauge("forked", "1 if another cluster with the same ID has written backups too, and the fork has not been resolved."),
		vanished:   gauge("vanished", "1 if this node, as the writer, cannot complete a backup because earlier ones have vanished from the bucket."),
		unshared:   gauge("unshared_nodes", "Nodes that do not see the writer's backup in their bucket or directory."),
		lossStart:  gauge("loss_start_timestamp_seconds", "Unix time from which the cluster may lack samples that its backup has; 0 if it lacks none."),
		lossEnd:    gauge("loss_end_timestamp_seconds", "Unix time up to which the cluster may lack samples that its backup has; 0 if it lacks none."),
		rounds: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "rounds_total", Help: "Backup rounds that this node has run as the writer, by result.",
		}, []string{"result"}),
		read:          counter("read_samples_total", "Samples that this node has read to upload them, or to compare them with the backup."),
		uploaded:      counter("uploaded_bytes_total", "Bytes that this node has written to the bucket."),
		failedTasks:   counter("reassigned_tasks_total", "Uploads that failed on another node, and that this node has reassigned as the writer."),
		shortfalls:    counter("shortfalls_total", "Comparisons in which this node, as the writer, found that the cluster lacks samples that the backup has."),
		missing:       counter("missing_objects_total", "Data objects of the newest backup that this node, as the writer, did not find in the bucket."),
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
	return []prometheus.Collector{m.rounds, m.read, m.uploaded, m.failedTasks, m.shortfalls, m.missing, m.pruned, m.pruneFailures}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.age, m.completeAt, m.interval, m.backlog, m.partial, m.forked, m.vanished, m.unshared, m.lossStart, m.lossEnd} {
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
	var loss archive.Range
	if s.Loss != nil {
		loss = *s.Loss
	}
	number := map[bool]float64{true: 1}
	for d, v := range map[*prometheus.Desc]float64{
		m.age: s.age.Seconds(), m.completeAt: float64(s.CompleteAt) / 1000, m.interval: s.interval.Seconds(), m.backlog: s.backlog.Seconds(),
		m.partial: number[s.Partial], m.forked: number[s.Forked], m.vanished: number[s.vanished], m.unshared: float64(s.Unshared),
		m.lossStart: float64(loss.Mint) / 1000, m.lossEnd: float64(loss.Maxt) / 1000,
	} {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v)
	}
	for _, c := range m.counters() {
		c.Collect(out)
	}
}
