package querylog

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	written, overflowed, failed prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	dropped := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_querylog_dropped_lines_total",
		Help: "Lines of the query log that were lost, because the buffer was full or the file could not be written.",
	}, []string{"reason"})
	return &metrics{
		written: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_querylog_written_lines_total",
			Help: "Lines written to global.query_log_file.",
		}),
		overflowed: dropped.WithLabelValues("buffer_full"),
		failed:     dropped.WithLabelValues("error"),
	}
}
