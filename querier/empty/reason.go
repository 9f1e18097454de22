package empty

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// Cause is why a part of an expression returns nothing.
type Cause string

// The causes.
const (
	NoMetric  Cause = "metric"   // no metric has this name
	NoLabel   Cause = "label"    // no series has this label
	NoValue   Cause = "value"    // no series has this value of a label
	Together  Cause = "together" // each matcher selects series, but all together select none
	OtherTime Cause = "time"     // the samples lie outside of the time range
	Filtered  Cause = "filter"   // a comparison or a function removes all values
	Matching  Cause = "matching" // no series on one side matches a series on the other
	ShortSpan Cause = "range"    // a range holds too few samples
)

// Reason explains why a part of an expression returns nothing.
type Reason struct {
	// Selector is the text of that part. Begin and End are its position in bytes.
	Selector string `json:"selector"`
	Begin    int    `json:"begin"`
	End      int    `json:"end"`
	Cause    Cause  `json:"cause"`
	// Label is the label that the reason is about.
	Label string `json:"label,omitempty"`
	// Nearest are existing names that resemble the missing one, the most similar first.
	Nearest []string `json:"nearest,omitempty"`
	// Values are values that the label has, the most similar first.
	Values []string `json:"values,omitempty"`
	// Last is the time of the last sample, in seconds since 1970.
	Last float64 `json:"last,omitempty"`
	Text string  `json:"text"`
	// Changes are corrections of the expression that may return a result.
	Changes []Change `json:"changes,omitempty"`
}

// Window is the steps of a query, in milliseconds. Start and End may be equal.
type Window struct{ Start, End, Step int64 }

// Data answers questions about series. Times are in milliseconds and inclusive.
type Data interface {
	// Any reports whether there are matching series. It uses only the index, so some may have no samples within the
	// times.
	Any(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) (bool, error)
	LabelNames(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) ([]string, error)
	LabelValues(ctx context.Context, label string, mint, maxt int64, ms []*labels.Matcher) ([]string, error)
	// Newest returns the time of the last sample of the matching series, and whether there is one.
	Newest(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) (int64, bool, error)
	// Evaluate returns the labels of an expression's first series, at most limit, and the values of the first one.
	Evaluate(ctx context.Context, expr string, w Window, limit int) ([]labels.Labels, []float64, error)
}

// short returns the text on one line, and cuts it if it is long.
func short(text string) string {
	const longest = 120
	return excerpt.Within(strings.Join(strings.Fields(text), " "), longest, "...")
}

func seconds(ms int64) float64 { return float64(ms) / 1000 }

func at(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05 UTC") }

// listed returns quoted values for a sentence.
func listed(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = fmt.Sprintf("%q", v)
	}
	return strings.Join(quoted, ", ")
}
