package gather

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Options of a Gatherer. The zero value works.
type Options struct {
	// Delayed is called for each batch with the time from the arrival of its first frame until it was applied, less the waits
	// for the disk. It may be nil, and must not block.
	Delayed func(time.Duration)
	// Registerer takes the metrics; nil keeps none.
	Registerer prometheus.Registerer
}
