package scrape

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// Options of a Scraper. Only Appender is required.
type Options struct {
	Appender ingest.Appender

	// Now returns the time for scheduling; default time.Now.
	Now func() time.Time
	// Dial connects to targets and service discoveries; default the machine's network.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	// Mine reports before each scrape whether this node should scrape the target; nil means always. It must be fast.
	Mine func(*job.Target) bool
	// Changed is called when the configuration of Scraper.Jobs or the state of their discoveries has changed; may be nil.
	Changed func()
	// Own reports whether a response comes from the push port of this node or its cluster, whose samples are already stored;
	// nil means never.
	Own func(*job.Target, http.Header) bool

	// External is this node's external URL, and ListenPort its port: the API uses them to show localhost addresses as seen
	// by others.
	External   *url.URL
	ListenPort string
	UserAgent  string // default "Barograph"

	// StartTimes reads start timestamps; then series _created of OpenMetrics are not stored.
	StartTimes bool
	// TypeAndUnitLabels adds __type__ and __unit__.
	TypeAndUnitLabels bool
	// OpenMetrics2 and Zstd enable features that are experimental in Prometheus.
	OpenMetrics2 bool
	Zstd         bool

	// LabelLimits returns the limits by which the Appender rejects series, so that targets can show their losses; nil means
	// that there are none.
	LabelLimits func() ingest.LabelLimits
	// HistogramBuckets likewise returns the maximum number of buckets of a native histogram; nil means no limit.
	HistogramBuckets func() int
	// MemoryBytes is the memory of the node, of which scrapes may use a part (see the package comment); default 16 GiB.
	MemoryBytes int64
	// BacklogBytes limits the memory of samples that can't be stored at the moment; default 64 MiB. Beyond it the oldest are
	// dropped.
	BacklogBytes int64
	// StopTime is how long running scrapes may continue when the node stops; default 3 s.
	StopTime time.Duration

	// Discovery has the metrics of all service discoveries of the process; may be nil.
	Discovery  *discover.Metrics
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Mine == nil {
		o.Mine = func(*job.Target) bool { return true }
	}
	if o.Own == nil {
		o.Own = func(*job.Target, http.Header) bool { return false }
	}
	if o.Changed == nil {
		o.Changed = func() {}
	}
	if o.HistogramBuckets == nil {
		o.HistogramBuckets = func() int { return 0 }
	}
	if o.LabelLimits == nil {
		o.LabelLimits = func() ingest.LabelLimits { return ingest.LabelLimits{} }
	}
	if o.MemoryBytes == 0 {
		o.MemoryBytes = 16 << 30
	}
	if o.UserAgent == "" {
		o.UserAgent = "Barograph"
	}
	if o.BacklogBytes == 0 {
		o.BacklogBytes = 64 << 20
	}
	if o.StopTime == 0 {
		o.StopTime = 3 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Appender == nil:
		return errors.New("the appender is missing")
	case o.MemoryBytes < 0, o.BacklogBytes < 0, o.StopTime < 0:
		return errors.New("a limit is negative")
	}
	return nil
}
