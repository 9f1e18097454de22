package aged

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	day       = 24 * time.Hour
	dayMillis = int64(day / time.Millisecond)
)

// History describes the generated data.
type History struct {
	// End is the midnight (UTC) at which it ends, in milliseconds.
	End int64
	// Days is its length, and RawDays the retention of raw samples.
	Days, RawDays int
	// Lasting is the number of series that exist all the time.
	Lasting int
	// Metrics is the number of metrics of unequal sizes among which the lasting gauges are divided. With 0, they have one.
	Metrics int
	// Pods is the number of pods that start on each day, and PodLife how long each of them runs.
	Pods    int
	PodLife time.Duration
	// Interval is the time between samples. Above 75 seconds, they are too few to become windows.
	Interval time.Duration
	// Histograms gives each pod a native histogram in place of its gauge. Only Bundles supports that.
	Histograms bool
	Seed       uint64
}

// Validate returns an error if the history can't be generated.
func (h History) Validate() error {
	switch {
	case h.Days < 1 || h.RawDays < 1:
		return errors.New("the history and the retention of raw samples must be at least a day")
	case h.Lasting < 0 || h.Pods < 0 || h.Series() == 0:
		return errors.New("the history needs a positive number of lasting series or pods")
	case h.Interval < time.Second:
		return errors.New("the interval must be at least a second")
	case h.PodLife < 2*h.Interval || h.PodLife > day:
		return errors.New("a pod must live for at least two intervals, and at most a day")
	}
	return nil
}

// Span returns the time range of the samples.
func (h History) Span() series.Span {
	return series.Span{Mint: h.End - int64(h.Days)*dayMillis, Maxt: h.End - 1}
}

// Series returns the number of series in the whole history.
func (h History) Series() int { return h.Lasting + h.Days*h.Pods*seriesPerPod }

// Retention returns a value for --storage.retention that keeps all of the history on the day after its end.
func (h History) Retention() string {
	if h.RawDays > h.Days {
		return fmt.Sprintf("%dd", h.RawDays)
	}
	return fmt.Sprintf("%dd,5m:%dd", h.RawDays, h.Days+1)
}

// Periods returns the months and days in which a node stores the history, the oldest first.
func (h History) Periods() (periods []series.Span) {
	// A day is downsampled one day after it has passed the retention.
	firstRaw := h.End - int64(h.RawDays+1)*dayMillis

	for rest := h.Span(); rest.Mint <= rest.Maxt; {
		period := series.MonthOf(rest.Mint)
		if period.Maxt >= firstRaw {
			period = series.Aligned(rest.Mint, dayMillis)
		}
		periods = append(periods, period.Intersect(rest))
		rest.Mint = period.Maxt + 1
	}
	return periods
}

// Bundles calls send with each bundle of one of the Periods. It may be called concurrently.
func (h History) Bundles(period series.Span, send func(bundle []byte) error) error {
	sources := h.sources(period)
	slices.SortFunc(sources, func(a, b source) int { return chunk.CompareSeries(a.Series, b.Series) })

	var w bundle.Writer
	for i, s := range sources {
		s.Chunks = h.chunks(s, period)
		if err := w.Add(s.Series); err != nil {
			return fmt.Errorf("encode %s: %w", s.Labels, err)
		}

		last := i == len(sources)-1
		if w.Full() || last && w.Len() > 0 {
			if err := send(w.Finish(nil)); err != nil {
				return err
			}
		}
	}
	return nil
}
