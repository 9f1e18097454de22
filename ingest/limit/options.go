package limit

import (
	"cmp"
	"fmt"
	"time"
)

// Options are the limits, with their configuration keys under barograph: limits:. Zero means the default. A negative value
// means no limit, except for the sizes of bodies and the buckets of histograms, which are always limited.
type Options struct {
	// BodyBytes is the maximum size of a request body as sent, compressed; default 32 MiB, or a quarter of RequestBytes.
	BodyBytes int64 `yaml:"body_bytes"`
	// DecodedBytes is the maximum size of a request after decompression, of its decoded columns, and of the expanded
	// labels of its new series; default 128 MiB, or half of RequestBytes.
	DecodedBytes int64 `yaml:"decoded_bytes"`
	// ImportBytes is the maximum size of an import after decompression. Imports are streamed, so this limits time, not
	// memory. Default 16 GiB.
	ImportBytes int64 `yaml:"import_bytes"`
	// InFlightBytes is the maximum memory of all requests in progress: compressed, decompressed and decoded. Beyond it
	// requests get 503 with Retry-After. Default 512 MiB.
	InFlightBytes int64 `yaml:"in_flight_bytes"`
	// RequestBytes is the part of InFlightBytes that one request may use; beyond it the request gets 413. Default: all of it.
	RequestBytes int64 `yaml:"-"`

	// BodyTime is the timeout for receiving a body, or one piece of an import; default 30 s.
	BodyTime time.Duration `yaml:"body_time"`

	// LabelsPerSeries is the maximum number of labels of a series; default 128.
	LabelsPerSeries int `yaml:"labels_per_series"`
	// LabelNameBytes is the maximum length of a label name; default 1 KiB.
	LabelNameBytes int `yaml:"label_name_bytes"`
	// LabelValueBytes is the maximum length of a label value, including metric names; default 8 KiB.
	LabelValueBytes int `yaml:"label_value_bytes"`
	// HistogramBuckets is the maximum number of buckets of a native histogram, positive and negative, and of its custom
	// bounds; default 10,000. It can't exceed 50,000, which is the most that can be sent to other nodes.
	HistogramBuckets int `yaml:"histogram_buckets"`

	// ActiveSeries is the maximum number of series in memory. Beyond it known series are still accepted, and new ones get
	// 400. Default 5 million, about 2 GiB.
	ActiveSeries int `yaml:"active_series"`
	// SeriesBytes is the memory for active series, by which a SeriesMemory admits new ones. Default: no limit.
	SeriesBytes int64 `yaml:"-"`
	// NewSeriesPerSecond is the average rate of new series. Beyond it they get 429, and 400 after a minute. Default 100,000.
	NewSeriesPerSecond int `yaml:"new_series_per_second"`
	// NewSeriesBurst is how many new series may arrive at once after a quiet time, for example on a new node; default 2
	// million.
	NewSeriesBurst int `yaml:"new_series_burst"`

	// ExemplarsPerRequest is the maximum number of exemplars in a request; the rest is rejected. Default 20,000.
	ExemplarsPerRequest int `yaml:"exemplars_per_request"`
	// MetadataPerRequest is the maximum number of metadata entries in a request; the rest is dropped. Default 20,000.
	MetadataPerRequest int `yaml:"metadata_per_request"`
	// MetadataBytes is the maximum total length of metric name, type, unit and help in a metadata entry; longer entries are
	// dropped. Default 8 KiB.
	MetadataBytes int `yaml:"metadata_bytes"`
}

// EnsureDefaults replaces zero values. A request first needs memory for its body and the decompressed data, then for that
// data and the columns. The defaults of both sizes ensure that a request within the limits always fits.
func (o *Options) EnsureDefaults() {
	o.InFlightBytes = cmp.Or(o.InFlightBytes, 512<<20)
	o.RequestBytes = cmp.Or(o.RequestBytes, o.InFlightBytes)
	if o.RequestBytes > 0 {
		o.BodyBytes = cmp.Or(o.BodyBytes, min(max(o.RequestBytes/4, 1), 32<<20))
		o.DecodedBytes = cmp.Or(o.DecodedBytes, min(max((o.RequestBytes-min(o.RequestBytes/4, spareBytes))/2, 1), 128<<20))
	}
	o.BodyBytes = cmp.Or(o.BodyBytes, 32<<20)
	o.DecodedBytes = cmp.Or(o.DecodedBytes, 128<<20)
	o.ImportBytes = cmp.Or(o.ImportBytes, 16<<30)
	o.BodyTime = cmp.Or(o.BodyTime, 30*time.Second)
	o.LabelsPerSeries = cmp.Or(o.LabelsPerSeries, 128)
	o.LabelNameBytes = cmp.Or(o.LabelNameBytes, 1<<10)
	o.LabelValueBytes = cmp.Or(o.LabelValueBytes, 8<<10)
	o.HistogramBuckets = cmp.Or(o.HistogramBuckets, 10_000)
	o.HistogramBuckets = min(o.HistogramBuckets, maxBuckets)
	o.ActiveSeries = cmp.Or(o.ActiveSeries, 5_000_000)
	o.NewSeriesPerSecond = cmp.Or(o.NewSeriesPerSecond, 100_000)
	o.NewSeriesBurst = cmp.Or(o.NewSeriesBurst, 2_000_000)
	o.ExemplarsPerRequest = cmp.Or(o.ExemplarsPerRequest, 20_000)
	o.MetadataPerRequest = cmp.Or(o.MetadataPerRequest, 20_000)
	o.MetadataBytes = cmp.Or(o.MetadataBytes, 8<<10)
}

// maxBody is the maximum value for the sizes of bodies: positions in them are 31-bit numbers.
const maxBody = 1 << 30

// spareBytes is how much more memory than necessary may be accounted for, since it is done in larger steps.
const spareBytes = 1 << 20

// maxBuckets is the largest number of buckets with which a histogram, with its spans and bounds, fits in a message between
// nodes.
const maxBuckets = 50_000

// Validate returns an error for invalid limits.
func (o *Options) Validate() error {
	switch {
	case o.BodyBytes < 0 || o.BodyBytes > maxBody:
		return fmt.Errorf("body_bytes %d is not between 1 and %d", o.BodyBytes, maxBody)
	case o.DecodedBytes < 0 || o.DecodedBytes > maxBody:
		return fmt.Errorf("decoded_bytes %d is not between 1 and %d", o.DecodedBytes, maxBody)
	case o.BodyTime < 0:
		return fmt.Errorf("body_time %s is not positive", o.BodyTime)
	case o.HistogramBuckets < 0:
		return fmt.Errorf("histogram_buckets %d is not positive", o.HistogramBuckets)
	case o.InFlightBytes > 0 && o.InFlightBytes < o.BodyBytes:
		return fmt.Errorf("in_flight_bytes %d is below body_bytes %d", o.InFlightBytes, o.BodyBytes)
	case o.RequestBytes > 0 && o.RequestBytes < o.BodyBytes:
		return fmt.Errorf("body_bytes %d is above the %d bytes that one request may use unless in_flight_bytes is set", o.BodyBytes, o.RequestBytes)
	}
	return nil
}

// atMost reports whether n is within the limit; a negative limit means none.
func atMost[T int | int64](n, limit T) bool { return limit < 0 || n <= limit }
