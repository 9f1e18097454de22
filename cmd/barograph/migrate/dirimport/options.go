package dirimport

import (
	"io"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
	"github.com/barograph-db/barograph/storage/series"
)

const defaultBufferBytes = 48 << 20

// Options configure an import. Server is required, and either Paths or Source.
type Options struct {
	// Paths are data directories, snapshots or single blocks.
	Paths []string
	// Source is a running server to copy from. Its ReadChunks, Policy, Warn and Lost are ignored.
	Source *urlsource.Options
	Server Server

	// Span limits the import to a time range. Nil means all times.
	Span *series.Span
	// Resume is the time that an interrupted import printed: later samples are on the server already. Unlike with Span,
	// the import counts as complete, so it includes the catalogs.
	Resume *int64

	// DropLabels are removed from every series. Then Labels are added, replacing those of the same name.
	DropLabels []string
	Labels     labels.Labels
	// RemoveExternalLabels imports series without the external labels of their Prometheus, even if the server has them with these.
	RemoveExternalLabels bool
	// TenantLabel is the name of a label that gets the tenant of each block.
	TenantLabel string
	// ExportLabels lets external labels replace those of a series, which are kept with the prefix exported_.
	ExportLabels bool
	// MergeSources allows series of different tenants or servers to be merged.
	MergeSources bool
	// KeepBounds leaves the values of the labels le and quantile as Prometheus stored them.
	KeepBounds bool
	// SamplesOnly leaves out the catalogs of snapshots.
	SamplesOnly bool
	// AllowMissing only warns of samples that a source is known to lack, and of those that the server leaves out.
	AllowMissing bool

	// Out receives the results, and Err the warnings. By default, both are discarded.
	Out, Err io.Writer
	// Progress is called once, with the estimated number of samples to read, or 0 if that is unknown. The import passes the samples that it has
	// read to add, and calls end before it prints the result. Warnings may be printed in between. It may be nil.
	Progress func(total int64) (add func(samples int64), end func())

	// Pause is how long the import waits after it has warned of harm that it is about to do, so that the user can interrupt it.
	Pause time.Duration

	// BufferBytes limits the memory for the chunks that are read from Barograph stores at a time, and that for each sort.
	// The default is 48 MiB.
	BufferBytes int
}

func (o *Options) ensureDefaults() {
	if o.Out == nil {
		o.Out = io.Discard
	}
	if o.Err == nil {
		o.Err = io.Discard
	}
	if o.Progress == nil {
		o.Progress = func(int64) (func(int64), func()) { return func(int64) {}, func() {} }
	}
	if o.BufferBytes == 0 {
		o.BufferBytes = defaultBufferBytes
	}
}
