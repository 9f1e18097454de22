package scrapereference

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// histograms returns jobs that scrape the histograms of client_golang, in the format that the scraper asks for.
func histograms(now int64) []job {
	all := []job{
		{name: "classic"},
		{name: "native", keys: "scrape_native_histograms: true"},
		{name: "native_and_classic", keys: "scrape_native_histograms: true\nalways_scrape_classic_histograms: true"},
		{name: "custom", keys: "convert_classic_histograms_to_nhcb: true"},
		{name: "custom_and_classic", keys: "convert_classic_histograms_to_nhcb: true\nalways_scrape_classic_histograms: true\nscrape_native_histograms: true"},
		{name: "buckets", keys: "scrape_native_histograms: true\nnative_histogram_bucket_limit: 4"},
		{name: "factor", keys: "scrape_native_histograms: true\nnative_histogram_min_bucket_factor: 3"},
		{name: "protobuf", keys: "scrape_protocols: [PrometheusProto]"},
	}
	for i := range all {
		all[i].page = instrumented(now)
	}
	return all
}

// instrumented is a program with more observations at each scrape. Its histograms are missing in the third one.
func instrumented(now int64) page {
	return func(n int, w http.ResponseWriter, r *http.Request) {
		reg := prometheus.NewRegistry()
		requests := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "requests_total", Help: "Requests."}, []string{"code"})
		size := prometheus.NewSummary(prometheus.SummaryOpts{Name: "size_bytes", Help: "Sizes.", Objectives: map[float64]float64{0.5: 0.1}})
		reg.MustRegister(requests, size)
		size.Observe(float64(n))
		if n < scrapes { // Later scrapes may have reached only one side when the two are compared.
			requests.WithLabelValues("200").(prometheus.ExemplarAdder).AddWithExemplar(float64(n+1), prometheus.Labels{"trace": "a"})
		}
		if n != 2 {
			native := prometheus.NewHistogramVec(prometheus.HistogramOpts{
				Name: "took_seconds", Help: "Times.", Buckets: []float64{0.1, 1, 10}, NativeHistogramBucketFactor: 1.1,
			}, []string{"path"})
			classic := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "waited_seconds", Help: "Times.", Buckets: []float64{0.5, 5}})
			reg.MustRegister(native, classic)
			for i := range 20 * (n + 1) {
				native.WithLabelValues("/").Observe(0.05 * float64(i))
				classic.Observe(float64(i))
			}
			native.WithLabelValues("/").(prometheus.ExemplarObserver).ObserveWithExemplar(0.3, prometheus.Labels{"trace": "b"})
			native.WithLabelValues("/idle")
		}
		at := timestamppb.New(time.UnixMilli(now + int64(n)))
		promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
			families, err := reg.Gather()
			for _, f := range families {
				for _, m := range f.Metric {
					fixTimes(m, at)
				}
			}
			return families, err
		}), promhttp.HandlerOpts{EnableOpenMetrics: true}).ServeHTTP(w, r)
	}
}

// fixTimes gives exemplars the same times for both scrapers.
func fixTimes(m *dto.Metric, at *timestamppb.Timestamp) {
	if e := m.GetCounter().GetExemplar(); e != nil {
		e.Timestamp = at
	}
	for _, b := range m.GetHistogram().GetBucket() {
		if b.Exemplar != nil {
			b.Exemplar.Timestamp = at
		}
	}
	for _, e := range m.GetHistogram().GetExemplars() {
		e.Timestamp = at
	}
}
