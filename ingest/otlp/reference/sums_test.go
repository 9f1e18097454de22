package reference

import (
	"math"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

// withUnknownSums returns a copy of some metrics in which native histograms with observations but no sum have the sum NaN. That is
// what Barograph stores, and Prometheus would make it 0.
func withUnknownSums(metrics pmetric.Metrics, convertsClassic bool) pmetric.Metrics {
	changed := pmetric.NewMetrics()
	metrics.CopyTo(changed)
	for _, resource := range changed.ResourceMetrics().All() {
		for _, scope := range resource.ScopeMetrics().All() {
			for _, m := range scope.Metrics().All() {
				switch {
				case m.Type() == pmetric.MetricTypeExponentialHistogram:
					for _, p := range m.ExponentialHistogram().DataPoints().All() {
						markUnknownSum(p)
					}
				case m.Type() == pmetric.MetricTypeHistogram && convertsClassic:
					for _, p := range m.Histogram().DataPoints().All() {
						markUnknownSum(p)
					}
				}
			}
		}
	}
	return changed
}

type histogramPoint interface {
	Count() uint64
	HasSum() bool
	SetSum(float64)
}

func markUnknownSum(p histogramPoint) {
	if !p.HasSum() && p.Count() > 0 {
		p.SetSum(math.NaN())
	}
}
