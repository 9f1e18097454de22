package metricvalue

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Of returns the value of a counter or a gauge.
func Of(m prometheus.Metric) float64 {
	_, value := read(m)
	return value
}

// ByLabel returns the values of a vector with one label, by the value of that label.
func ByLabel(vector prometheus.Collector) map[string]float64 {
	metrics := make(chan prometheus.Metric)
	go func() {
		defer close(metrics)
		vector.Collect(metrics)
	}()

	values := map[string]float64{}
	for m := range metrics {
		labels, value := read(m)
		values[labels[0].GetValue()] = value
	}
	return values
}

func read(m prometheus.Metric) ([]*dto.LabelPair, float64) {
	var out dto.Metric
	_ = m.Write(&out) // It does not fail for counters and gauges.
	return out.GetLabel(), out.GetCounter().GetValue() + out.GetGauge().GetValue()
}
