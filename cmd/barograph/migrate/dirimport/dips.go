package dirimport

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/chunk"
)

const (
	// maxDipMetrics is the number of metrics whose dips are counted separately, and maxNamedMetrics the number that are named.
	maxDipMetrics   = 10_000
	maxNamedMetrics = 10
)

var counterSuffixes = []string{"_total", "_count", "_sum", "_bucket"}

// dips counts the small falls of counters, as two scrapers of an HA pair leave them. VictoriaMetrics ignores these, whereas PromQL
// takes each for a reset. Only the user can tell which is right, so they are reported and never changed.
type dips struct {
	total    int64
	byMetric map[string]int64

	// These are reused between series.
	times  []int64
	values []float64
}

// count adds the dips of a series, whose chunks must not overlap.
func (d *dips) count(s chunk.Series) (err error) {
	metric := string(s.Labels.Get(model.MetricNameLabel))
	if !slices.ContainsFunc(counterSuffixes, func(suffix string) bool { return strings.HasSuffix(metric, suffix) }) {
		return nil
	}
	d.times, d.values = d.times[:0], d.values[:0]
	for _, c := range s.Chunks {
		if d.times, d.values, err = chunk.Decode(d.times, d.values, c); err != nil {
			return err
		}
	}

	n := countDips(d.values)
	d.total += n
	if n > 0 && (d.byMetric[metric] > 0 || len(d.byMetric) < maxDipMetrics) {
		d.byMetric[metric] += n
	}
	return nil
}

// countDips returns how often a counter falls by less than an eighth, which is VictoriaMetrics' threshold for a reset. It returns 0
// for a gauge that is only named like a counter: that falls about as far as it rises.
func countDips(values []float64) (n int64) {
	var risen, dipped float64
	previous := math.NaN()
	for _, v := range values {
		switch change := v - previous; {
		case change > 0:
			risen += change
		case change < 0 && -change < previous/8:
			dipped -= change
			n++
		}
		if !math.IsNaN(v) {
			previous = v
		}
	}
	if risen < 2*dipped {
		return 0
	}
	return n
}

// String returns the warning, which names the metrics with the most dips.
func (d *dips) String() string {
	metrics := slices.SortedFunc(maps.Keys(d.byMetric), func(a, b string) int {
		return cmp.Or(cmp.Compare(d.byMetric[b], d.byMetric[a]), strings.Compare(a, b))
	})
	var named []string
	for _, metric := range metrics[:min(len(metrics), maxNamedMetrics)] {
		name := metric
		if !model.LegacyValidation.IsValidMetricName(metric) {
			name = strconv.Quote(metric)
		}
		named = append(named, fmt.Sprintf("%s (%d)", name, d.byMetric[metric]))
	}
	if more := len(metrics) - len(named); more > 0 {
		named = append(named, "and "+counted(more, "more metric"))
	}
	return fmt.Sprintf("the imported counters have %s, such as two scrapers of one target leave. VictoriaMetrics ignores these, but PromQL "+
		"takes each for a reset, so rate and increase are far too high there. The values are unchanged: %s",
		counted(d.total, "small dip"), strings.Join(named, ", "))
}
