package exposition

import (
	"errors"
	"fmt"
	"math"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// Rules are the settings for reading a source. They are never changed. The zero value accepts everything as it is
// exposed, and rejects answers without a content type. For all limits 0 means that there is none.
type Rules struct {
	// Labels changes exposed labels, including __name__, into stored ones, and reports whether to keep the series. b
	// contains the exposed labels, except those with an empty value. The result must depend only on the exposed labels,
	// since Labels is called once for each series. It must keep no string of its arguments. If it is nil, labels are stored
	// as they are.
	Labels func(exposed labels.Labels, b *labels.Builder) (keep bool)
	// Parser has the options of Prometheus' parsers. With OpenMetricsSkipSTSeries, start timestamps are read, and
	// _created is not stored as a series.
	Parser textparse.ParserOptions
	// Names is the validation scheme for names. By default any UTF-8 is valid.
	Names model.ValidationScheme
	// IgnoreTimestamps ignores the timestamps in the text (honor_timestamps: false).
	IgnoreTimestamps bool
	// TrackTimestamps also returns series with their own timestamps in Samples.Gone (track_timestamps_staleness).
	TrackTimestamps bool
	// ShareLabels stores each distinct label of the source once, instead of once for each series. That takes a fraction of
	// the memory, but makes Series.Labels allocate. It suits callers that only pass the series to a Batch.
	ShareLabels bool

	SampleLimit      int // maximum number of samples after relabelling
	LabelLimit       int // maximum number of labels of a series
	LabelNameLength  int // bytes
	LabelValueLength int // bytes
	// BucketLimit is the maximum number of buckets of a native histogram. The resolution of larger ones is reduced, as
	// far as possible.
	BucketLimit int
	// MinBucketFactor is the minimum ratio between the bounds of neighbouring buckets in a native histogram.
	MinBucketFactor float64
}

// Errors for which a text is rejected, besides syntax errors.
var (
	ErrContentType = errors.New("the content type is not one of an exposition format")
	ErrSampleLimit = errors.New("sample_limit is exceeded")
	ErrBucketLimit = errors.New("native_histogram_bucket_limit is exceeded")
	ErrLabelLimit  = errors.New("a limit of labels is exceeded")
)

// check returns an error if a label set must not be stored.
func (r *Rules) check(ls labels.Labels) error {
	name := ls.Get(model.MetricNameLabel)
	if name == "" {
		return fmt.Errorf("%w after relabelling: %s", errNoName, clip(ls.String()))
	}
	names := r.Names
	if names == model.UnsetValidation {
		names = model.UTF8Validation
	}
	if !ls.IsValid(names) {
		return fmt.Errorf("a metric name or label name is not valid: %s", clip(ls.String()))
	}
	if label, twice := ls.HasDuplicateLabelNames(); twice {
		return fmt.Errorf("metric %q has the label %q twice", clip(name), clip(label))
	}
	if n := ls.Len(); r.LabelLimit > 0 && n > r.LabelLimit {
		return fmt.Errorf("%w: metric %q has %d labels, label_limit is %d", ErrLabelLimit, clip(name), n, r.LabelLimit)
	}
	if r.LabelNameLength <= 0 && r.LabelValueLength <= 0 {
		return nil
	}
	return ls.Validate(func(l labels.Label) error {
		if n := len(l.Name); r.LabelNameLength > 0 && n > r.LabelNameLength {
			return fmt.Errorf("%w: the name of label %q of metric %q has %d bytes, label_name_length_limit is %d",
				ErrLabelLimit, clip(l.Name), clip(name), n, r.LabelNameLength)
		}
		if n := len(l.Value); r.LabelValueLength > 0 && n > r.LabelValueLength {
			return fmt.Errorf("%w: the value of label %q of metric %q has %d bytes, label_value_length_limit is %d",
				ErrLabelLimit, clip(l.Name), clip(name), n, r.LabelValueLength)
		}
		return nil
	})
}

// clip shortens a piece of text for an error message.
func clip(s string) string {
	const maxBytes = 300
	return excerpt.Head(s, maxBytes, "...")
}

// reduce reduces the resolution of a histogram until it is within the limits.
func (r *Rules) reduce(h *histogram.Histogram, fh *histogram.FloatHistogram) error {
	if h != nil {
		return reduceTo(r, &h.Schema, func() int { return len(h.PositiveBuckets) + len(h.NegativeBuckets) }, h.ReduceResolution)
	}
	return reduceTo(r, &fh.Schema, func() int { return len(fh.PositiveBuckets) + len(fh.NegativeBuckets) }, fh.ReduceResolution)
}

func reduceTo(r *Rules, schema *int32, buckets func() int, lower func(int32) error) error {
	if most := maxSchema(r.MinBucketFactor); histogram.IsExponentialSchemaReserved(*schema) && *schema > most {
		if err := lower(most); err != nil {
			return err
		}
	}
	if r.BucketLimit <= 0 {
		return nil
	}
	for buckets() > r.BucketLimit {
		if !histogram.IsExponentialSchema(*schema) || *schema <= histogram.ExponentialSchemaMin {
			return ErrBucketLimit
		}
		if err := lower(*schema - 1); err != nil {
			return err
		}
	}
	return nil
}

// maxSchema returns the finest schema whose buckets grow at least by factor.
func maxSchema(factor float64) int32 {
	if factor <= 1 {
		return histogram.ExponentialSchemaMax
	}
	finest := math.Floor(-math.Log2(math.Log2(factor)))
	return int32(min(max(finest, float64(histogram.ExponentialSchemaMin)), float64(histogram.ExponentialSchemaMax)))
}
