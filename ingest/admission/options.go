package admission

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
)

// windowPerCore is a quarter of a second of work for a node of a large cluster.
const windowPerCore = 32_000

// Options of a Gate. The zero value works.
type Options struct {
	// Window is the initial number of samples in flight; default 32,000 for each core.
	Window int
	// MemoryScarce reports whether further requests must not be kept waiting; nil means never.
	MemoryScarce func() bool
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Window == 0 {
		o.Window = windowPerCore * runtime.GOMAXPROCS(0)
	}
	if o.MemoryScarce == nil {
		o.MemoryScarce = func() bool { return false }
	}
}
