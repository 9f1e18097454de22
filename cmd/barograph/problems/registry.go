package problems

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Registry registers all metrics of a node with another registry, and the watched ones also with a small one of its own.
// Gathering them from the main registry would gather thousands of others.
type Registry struct {
	all     prometheus.Registerer
	watched *prometheus.Registry
}

// NewRegistry returns a Registry that passes all metrics on to all.
func NewRegistry(all prometheus.Registerer) *Registry {
	return &Registry{all: all, watched: prometheus.NewRegistry()}
}

// Register implements prometheus.Registerer.
func (r *Registry) Register(c prometheus.Collector) error {
	err := r.all.Register(c)
	if err == nil && isWatched(c) {
		err = r.watched.Register(c)
	}
	return err
}

// MustRegister implements prometheus.Registerer.
func (r *Registry) MustRegister(all ...prometheus.Collector) {
	for _, c := range all {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

// Unregister implements prometheus.Registerer.
func (r *Registry) Unregister(c prometheus.Collector) bool {
	r.watched.Unregister(c)
	return r.all.Unregister(c)
}

// isWatched reports whether a collector has a watched metric.
func isWatched(c prometheus.Collector) (some bool) {
	all := make(chan *prometheus.Desc)
	go func() {
		defer close(all)
		c.Describe(all)
	}()
	for d := range all {
		_, name, _ := strings.Cut(d.String(), `fqName: "barograph_`) // Desc has no method that returns its name.
		name, _, _ = strings.Cut(name, `"`)
		_, ok := watchedMetrics[name]
		some = some || ok
	}
	return some
}
