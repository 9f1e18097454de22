//go:build !race

package exposition

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/stretchr/testify/require"
)

// program has metrics of all kinds, like a program that uses client_golang.
type program struct {
	reg     *prometheus.Registry
	counter *prometheus.CounterVec
	size    *prometheus.HistogramVec
	native  prometheus.Histogram
	latency prometheus.Summary
}

func newProgram() *program {
	p := &program{
		reg:     prometheus.NewRegistry(),
		counter: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "requests_total", Help: `All "requests" \ of a kind.`}, []string{"code"}),
		size:    prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "size_bytes", Help: "Sizes.", Buckets: []float64{1, 2.5, 1000}}, []string{"path"}),
		native: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "native_seconds", Help: "Both ways.", Buckets: []float64{0.1, 1}, NativeHistogramBucketFactor: 1.1, NativeHistogramMaxExemplars: 5,
		}),
		latency: prometheus.NewSummary(prometheus.SummaryOpts{Name: "latency_seconds", Help: "Quantiles.", Objectives: map[float64]float64{0.5: 0.05, 0.99: 0.001}}),
	}
	p.reg.MustRegister(p.counter, p.size, p.native, p.latency, collectors.NewGoCollector(), collectors.NewBuildInfoCollector())
	return p
}

func (p *program) work(i int) {
	id := prometheus.Labels{"trace_id": fmt.Sprint(i)}
	p.counter.WithLabelValues("200").(prometheus.ExemplarAdder).AddWithExemplar(float64(i), id)
	p.counter.WithLabelValues("a \"b\"\n\\c").Inc()
	p.size.WithLabelValues("/").(prometheus.ExemplarObserver).ObserveWithExemplar(float64(i), id)
	p.native.(prometheus.ExemplarObserver).ObserveWithExemplar(float64(i)/7, id)
	p.latency.Observe(float64(i))
}

// encode gathers the metrics once, and returns them in each format.
func (p *program) encode(t *testing.T, formats []expfmt.Format, opts ...expfmt.EncoderOption) (bodies [][]byte) {
	families, err := p.reg.Gather()
	require.NoError(t, err)
	for _, f := range formats {
		var b bytes.Buffer
		e := expfmt.NewEncoder(&b, f, opts...)
		for _, one := range families {
			require.NoError(t, e.Encode(one))
		}
		if c, ok := e.(expfmt.Closer); ok {
			require.NoError(t, c.Close())
		}
		bodies = append(bodies, b.Bytes())
	}
	return bodies
}

func (s *Samples) byLabels() map[string]float64 {
	out := map[string]float64{}
	for i, one := range s.Series {
		if v := s.Values[i]; math.IsNaN(v) {
			out[one.Labels().String()] = -1
		} else {
			out[one.Labels().String()] = v
		}
	}
	return out
}

// The metrics of client_golang give the same samples in all formats, at each scrape.
func TestAllFormatsOfAProgram(t *testing.T) {
	formats := []expfmt.Format{
		expfmt.NewFormat(expfmt.TypeTextPlain), expfmt.NewFormat(expfmt.TypeOpenMetrics), expfmt.NewFormat(expfmt.TypeProtoDelim),
	}
	p := newProgram()
	var readers []*Reader
	told := map[string]bool{} // exemplars that were read; a histogram exposes the same ones several times
	for range formats {
		readers = append(readers, newReader(Rules{Parser: textparse.ParserOptions{KeepClassicOnClassicAndNativeHistograms: true}}))
	}
	for i := range 5 {
		p.work(i + 1)
		if i == 3 {
			p.counter.WithLabelValues("404").Inc()
		}
		var first map[string]float64
		for f, body := range p.encode(t, formats) {
			got, err := readers[f].Read(body, string(formats[f]))
			require.NoError(t, err, formats[f])
			require.Zero(t, got.Duplicates)
			require.Equal(t, i != 0 && i != 3, got.Same, "%s, text %d", formats[f], i)
			if i == 3 {
				require.Equal(t, 1, got.Added)
			}
			if f == 0 {
				first = got.byLabels()
				require.Contains(t, first, `{__name__="size_bytes_bucket", le="2.5", path="/"}`)
				require.Contains(t, first, `{__name__="size_bytes_bucket", le="1000.0", path="/"}`)
				require.Contains(t, first, `{__name__="requests_total", code="a \"b\"\n\\c"}`)
				continue
			}
			require.Equal(t, first, got.byLabels(), formats[f])
			require.NotEmpty(t, got.Exemplars)
			var traces []string
			for _, e := range got.Exemplars {
				require.WithinDuration(t, time.Now(), time.UnixMilli(e.Time), time.Hour)
				traces = append(traces, e.Labels.String())
				key := fmt.Sprint(formats[f], e.Series.Labels(), e.Labels)
				require.False(t, told[key], "%s is reported again, text %d", key, i)
				told[key] = true
			}
			require.Contains(t, traces, fmt.Sprintf(`{trace_id="%d"}`, i+1))
			if formats[f].FormatType() == expfmt.TypeProtoDelim {
				require.Len(t, got.Histograms, 1)
				require.NoError(t, got.Histograms[0].H.Validate())
				require.EqualValues(t, i+1, got.Histograms[0].H.Count)
			}
		}
	}
	var names []string
	for _, m := range readers[1].Metadata() {
		names = append(names, m.Metric+" "+m.Type)
	}
	require.Subset(t, names, []string{"requests counter", "size_bytes histogram", "latency_seconds summary", "go_goroutines gauge"})
}

// Start timestamps are read if Rules say so. Otherwise those of OpenMetrics are series.
func TestStartTimestamps(t *testing.T) {
	formats := []expfmt.Format{expfmt.NewFormat(expfmt.TypeOpenMetrics), expfmt.NewFormat(expfmt.TypeProtoDelim)}
	p := newProgram()
	p.work(1)
	for f, body := range p.encode(t, formats, expfmt.WithCreatedLines()) {
		for _, wanted := range []bool{false, true} {
			r := newReader(Rules{Parser: textparse.ParserOptions{OpenMetricsSkipSTSeries: wanted}})
			for range 2 {
				got, err := r.Read(body, string(formats[f]))
				require.NoError(t, err)
				created := slices.ContainsFunc(slices.Collect(maps.Keys(got.byLabels())), func(s string) bool { return strings.Contains(s, "_created") })
				require.Equal(t, f == 0 && !wanted, created)
				if !wanted {
					require.Empty(t, got.Starts)
					continue
				}
				for i, s := range got.Series {
					name := string(s.Labels().Get("__name__"))
					counts := strings.HasPrefix(name, "requests") || strings.HasPrefix(name, "size") || strings.HasPrefix(name, "latency")
					if counts {
						require.WithinDuration(t, time.Now(), time.UnixMilli(got.Starts[i]), time.Hour, name)
					} else if strings.HasPrefix(name, "go_goroutines") {
						require.Zero(t, got.Starts[i])
					}
				}
			}
		}
	}
}

// Bodies of real exporters that don't quite follow the format.
func TestOddExporters(t *testing.T) {
	for name, c := range map[string]struct {
		contentType, body string
		samples           int
		err               string
	}{
		"no newline at the end":       {text0, "a 1\nb 2", 2, ""},
		"blank lines":                 {text0, "\n\na 1\n\n\nb 2\n\n", 2, ""},
		"blanks at the end of a line": {text0, "a 1 \nb{x=\"1\"} 2\t\n", 2, ""},
		"blanks between labels":       {text0, "a{ x = \"1\" , y=\"2\" } 1\n", 1, ""},
		"tabs":                        {text0, "a\t1\nb\t\t2\t1700000000000\n", 2, ""},
		"families in pieces":          {text0, "# TYPE a gauge\na{x=\"1\"} 1\n# TYPE b gauge\nb 1\n# TYPE a gauge\na{x=\"2\"} 1\n", 3, ""},
		"HELP behind the samples":     {text0, "a 1\n# HELP a What.\n", 1, ""},
		"HELP alone":                  {text0, "# HELP a\n# TYPE a counter\na 1\n", 1, ""},
		"an empty label":              {text0, "a{x=\"\"} 1\n", 1, ""},
		"names in quotes":             {text0, "{\"my.metric\",\"a label\"=\"1\"} 1\n", 1, ""},
		"other cases of NaN":          {text0, "a nan\nb inf\nc -INF\nd +Infinity\n", 4, ""},
		"EOF in the old format":       {text0, "a 1\n# EOF\n", 1, ""},
		"windows":                     {text0, "a 1\r\nb 2\r\n", 0, "invalid syntax"},
		"a byte-order mark":           {text0, "\ufeffa 1\n", 0, "expected a valid start token"},
		"a page":                      {text0, "<html><body>Metrics</body></html>\n", 0, "expected a valid start token"},
		"JSON":                        {text0, "{\"a\": 1}\n", 0, "parse"},
		"a decimal comma":             {text0, "a 1,5\n", 0, "invalid syntax"},
		"a unit":                      {text0, "a 15ms\n", 0, "invalid syntax"},
		"no value":                    {text0, "a{x=\"1\"}\n", 0, "expected value after metric"},
		"a dash in a name":            {text0, "my-metric 1\n", 0, "parse"},
		"an unknown type":             {text0, "# TYPE a number\na 1\n", 0, "invalid metric type"},
		"a quote that is not escaped": {text0, "a{x=\"a \"b\" c\"} 1\n", 0, "parse"},
		"latin-1":                     {text0, "a{x=\"\xfc\"} 1\n", 0, "invalid UTF-8"},
		"OpenMetrics without its end": {open1, "a 1\n", 0, "does not end with # EOF"},
		"more behind the end":         {open1, "a 1\n# EOF\nb 1\n", 0, "unexpected data after # EOF"},
		"an end without a newline":    {open1, "a 1\n# EOF", 1, ""},
		"milliseconds as seconds":     {open1, "a 1 1700000000000\n# EOF\n", 1, ""},
		"text as protobuf":            {proto1, "a 1\nb 2\n", 0, "clientpb"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReader(Rules{})
			for range 3 {
				got, err := r.Read([]byte(c.body), c.contentType)
				if c.err != "" {
					require.ErrorContains(t, err, c.err)
					require.Empty(t, got.Series)
					continue
				}
				require.NoError(t, err)
				require.Len(t, got.Series, c.samples)
			}
		})
	}
}
