package scrape

import (
	"math"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
)

// The series with the results of each scrape. Those after usual are stored only with extra_scrape_metrics.
var reported = [...]string{
	"up",
	"scrape_duration_seconds",
	"scrape_samples_scraped",
	"scrape_samples_post_metric_relabeling",
	"scrape_series_added",

	"scrape_timeout_seconds",
	"scrape_sample_limit",
	"scrape_body_size_bytes",
}

const usual = 5

// report has the values of a scrape, in the order of reported.
type report [len(reported)]float64

var stale = math.Float64frombits(value.StaleNaN)

// reporter writes the reports of one target.
type reporter struct {
	series [len(reported)]*exposition.Series
	// live is the number of series without a stale marker.
	live int
	// overlaps is set once the target has exposed one of the series itself.
	overlaps bool
}

// exposedReport says for each series of a report whether the target has supplied its sample.
type exposedReport [len(reported)]bool

func newReporter(h *ingest.Hasher, public labels.Labels) (*reporter, error) {
	r := &reporter{}
	b := labels.NewBuilder(public)
	for i, name := range reported {
		b.Set(model.MetricNameLabel, name)
		s, err := exposition.NewSeries(h, b.Labels())
		if err != nil {
			return nil, err
		}
		r.series[i] = s
	}
	return r, nil
}

// findExposed returns the series of the report for which the response to the scrape at t has a sample that is not older than t.
// Prometheus keeps that sample, since it is stored before the report, and some exporters rely on this for their own up. Our
// storage would keep the greater value. It must see the samples of every successful scrape.
func (r *reporter) findExposed(samples *exposition.Samples, t int64) (exposed exposedReport) {
	if samples.Same && !r.overlaps {
		return exposed
	}

	compare := func(s *exposition.Series, ownTime int64) {
		for i, reportSeries := range r.series {
			if s.Key == reportSeries.Key {
				r.overlaps = true
				exposed[i] = exposed[i] || ownTime == 0 || ownTime >= t
			}
		}
	}
	for i, s := range samples.Series {
		var ownTime int64
		if len(samples.Times) > 0 {
			ownTime = samples.Times[i]
		}
		compare(s, ownTime)
	}
	for _, h := range samples.Histograms {
		compare(h.Series, h.Time)
	}
	return exposed
}

// add adds the first n values to b, except for those that the target has exposed, and stale markers for series that are no
// longer written.
func (r *reporter) add(b *exposition.Batch, t int64, values *report, n int, exposed exposedReport) {
	for i := range n {
		if !exposed[i] {
			b.Add(r.series[i], t, values[i])
		}
	}
	for i := n; i < r.live; i++ {
		b.Add(r.series[i], t, stale)
	}
	r.live = n
}
