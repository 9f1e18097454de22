package gather

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	frames, batches, waits, busy prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "barograph_gather_" + name, Help: help})
	}
	return &metrics{
		frames:  counter("frames_total", "Frames written to the storage in batches."),
		batches: counter("batches_total", "Batches of frames written to the storage."),
		waits:   counter("waits_total", "Times a frame had to wait because the next batch was full."),
		busy:    counter("busy_seconds_total", "Time spent appending batches to the WAL and the head, without waiting for the disk. Batches are appended one at a time, so a rate near 1 means that more cores would not help."),
	}
}
