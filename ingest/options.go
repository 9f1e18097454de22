package ingest

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Writer. The zero value works.
type Options struct {
	// MaxFuture is how far in the future a timestamp may be; default 10 min, as in Prometheus: clocks differ, but one sample
	// of next year would distort the head's time range.
	MaxFuture time.Duration
	// Now is the clock; default time.Now.
	Now func() time.Time
	// Retention returns the maximum age of a sample: the longest retention of the storage. Nil means no limit.
	Retention func() time.Duration
	// OutOfOrderWindow is that of the storage, which enforces it. It is only used in error messages.
	OutOfOrderWindow time.Duration
	// CacheEntries is the maximum number of cached series; default 8 Mi, some 320 MiB when full.
	CacheEntries int
	// CacheIdle is how long a series is cached without being used; default 1 h. It may take half an hour longer.
	CacheIdle time.Duration
	// StartTimestampZero writes a sample with value zero at each new start timestamp, instead of storing start timestamps.
	// The zero is dropped if the series has a sample at that time or later.
	StartTimestampZero bool
	// Newest returns a timestamp after which this node's storage has no sample of a series, and keeps nothing of the labels.
	// It decides about zeros and Run.InOrderOnly. If it is nil, only samples of the same batch count.
	Newest func(series.Labels) int64
	// Elector chooses between senders of the same series; nil accepts all of them.
	Elector Elector
	// Forwarder writes the series that other nodes coordinate; nil if the Store takes all series.
	Forwarder Forwarder
	// ForwardersNormalize reports whether the histograms of forwarded batches need no check, which is so unless a node of release 0.8.0
	// may forward new ones. Nil means that they need none.
	ForwardersNormalize func() bool
	// HistogramBuckets returns the maximum number of buckets of a new histogram; nil means no limit.
	HistogramBuckets func() int
	// Guard limits labels and new series; nil accepts all.
	Guard Guard
	// Quotas limits the series of users; nil means no limits.
	Quotas Quotas
	// LabelRoom returns how many more bytes of labels the Store has memory for; nil means no limit. It limits only new series
	// with long labels, since the Guard's limit on series allows for ordinary ones.
	LabelRoom func() int64
	// Memory limits new series by the memory that they need; nil means no limit.
	Memory MemoryGuard
	// Reserved reports whether a new series is exempt from Memory and from the Guard's limits on series; nil exempts none.
	Reserved func(series.Labels) bool
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// Guard decides about new series. Its limits may change between calls.
type Guard interface {
	// LabelLimits returns the limits for the labels of new series.
	LabelLimits() LabelLimits
	// NewSeries returns how many of n new series may be created, given the number of active ones, and the reason if not all.
	NewSeries(active, n int) (admitted int, why Reason)
	// Reserve charges bytes to the memory of writes in progress until release is called.
	Reserve(bytes int64) (release func(), err error)
	// Times is called before samples are rejected for their timestamps, since this node's clock may be wrong. The time is
	// between the two results; zero values mean that only Options.Now is available.
	Times(ctx context.Context) (earliest, latest time.Time)
}

// LabelLimits limit the labels of series that are not cached; zero means no limit.
type LabelLimits struct {
	Labels, NameBytes, ValueBytes int // of one series
	// BatchBytes limits the labels of all series of a batch together, beyond an allowance for each series.
	BatchBytes int64
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.MaxFuture == 0 {
		o.MaxFuture = 10 * time.Minute
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.CacheEntries == 0 {
		o.CacheEntries = 8 << 20
	}
	if o.CacheIdle == 0 {
		o.CacheIdle = time.Hour
	}
	if o.Newest == nil {
		o.Newest = func(series.Labels) int64 { return math.MinInt64 }
	}
	if o.ForwardersNormalize == nil {
		o.ForwardersNormalize = func() bool { return true }
	}
	if o.HistogramBuckets == nil {
		o.HistogramBuckets = func() int { return 0 }
	}
	if o.Guard == nil {
		o.Guard = admitAll{}
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.MaxFuture < 0:
		return fmt.Errorf("max future %s is negative", o.MaxFuture)
	case o.CacheEntries < 0:
		return fmt.Errorf("number of cache entries %d is negative", o.CacheEntries)
	case o.CacheIdle < 0:
		return fmt.Errorf("cache idle time %s is negative", o.CacheIdle)
	}
	return nil
}

type admitAll struct{}

func (admitAll) LabelLimits() LabelLimits         { return LabelLimits{} }
func (admitAll) NewSeries(_, n int) (int, Reason) { return n, 0 }
func (admitAll) Reserve(int64) (func(), error)    { return func() {}, nil }

func (admitAll) Times(context.Context) (earliest, latest time.Time) { return time.Time{}, time.Time{} }
