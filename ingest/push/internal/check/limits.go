package check

import (
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

// Limits are those of one push.
type Limits struct {
	MaxSeries int
	MaxLabels int // of a line; 0: no limit
	// MaxBuckets limits a native histogram; 0: no limit.
	MaxBuckets int
	// Relabeled says that series may be dropped before they are stored.
	Relabeled bool
	// Take accounts for memory until the request ends.
	Take func(bytes int64) error
}

// Key rejects a group whose labels no series may have.
func Key(key grouping.Group, l ingest.LabelLimits) error {
	n := 0
	for name, value := range series.Labels(key).All() {
		switch n++; {
		case l.Labels > 0 && n > l.Labels:
			return ingest.Errorf(ingest.TooManyLabels, "the URL has more than %d labels", l.Labels)
		case l.NameBytes > 0 && len(name) > l.NameBytes:
			return ingest.Errorf(ingest.LabelNameTooLong, "%d bytes in the URL, the limit is %d", len(name), l.NameBytes)
		case l.ValueBytes > 0 && len(value) > l.ValueBytes:
			return ingest.Errorf(ingest.LabelValueTooLong, "%d bytes in label %q of the URL, the limit is %d", len(value), name, l.ValueBytes)
		}
	}
	return nil
}

// The memory that a push takes until it is stored, in bytes.
const (
	// seriesBytes is for a series, and for the metadata of a family, in the reader and the group.
	seriesBytes = 320
	// labelCopies is how often the labels of a series, with those of its group, are in memory.
	labelCopies = 2
	// metricBytes and elementBytes are for a metric, and for each of its labels, in the Pushgateway's libraries.
	metricBytes  = 200
	elementBytes = 128
)

// Admit rejects a tidy body that is too large before it is parsed, and otherwise accounts for the memory to read it.
func (b *Body) Admit() error {
	c, err := count(b.Data, b.Protobuf)
	if err != nil {
		return err
	}
	if !b.Limits.Relabeled && c.metrics > int64(b.Limits.MaxSeries)+OwnSeries { // A body may repeat the group's own series.
		return TooLarge(int(c.metrics), b.Limits.MaxSeries)
	}

	copies := int64(labelCopies)
	if b.Limits.Relabeled {
		copies++
	}
	n := int64(len(b.Data)) + seriesBytes*(c.series+c.families) + copies*(c.labelBytes+c.series*int64(len(b.Group)))
	if b.Protobuf { // The reader also allocates for each part of a message, so that these must be limited before it runs.
		n += c.checkBytes(len(b.Data), b.Group)
	}
	return b.Limits.Take(n)
}

// takeForCheck accounts for the memory to check a text. Admit has done so for protobuf.
func (b *Body) takeForCheck() error {
	if b.Protobuf {
		return nil
	}
	c, err := count(b.Data, false)
	if err != nil {
		return err
	}
	return b.Limits.Take(c.checkBytes(len(b.Data), b.Group))
}

// checkBytes returns the memory that the Pushgateway's libraries take for a body.
func (c *census) checkBytes(size int, key grouping.Group) int64 {
	pointers := int64(0)
	for range series.Labels(key).All() {
		pointers += 8
	}
	return int64(size) + (metricBytes+pointers)*c.series + metricBytes*c.families + elementBytes*c.elements
}

// TooLarge returns the error for a group with too many series.
func TooLarge(n, limit int) error {
	return ingest.Errorf(ingest.PushGroupTooLarge, "%d series, the limit is %d", n, limit)
}
