//go:build !race

package exposition

import (
	"fmt"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/stretchr/testify/require"
)

func TestText(t *testing.T) {
	r := newReader(Rules{})
	body := `# HELP http_requests_total Requests.
# TYPE http_requests_total counter
http_requests_total{code="200",method="get"} 12
http_requests_total{code="500"} 0.5 1700000000000
# TYPE size histogram
size_bucket{le="1"} 1
size_bucket{le="+Inf"} 3
size_sum 7
size_count 3
plain NaN
`
	reads(t, r, text0, body, `
{__name__="http_requests_total", code="200", method="get"} 12 0
{__name__="http_requests_total", code="500"} 0.5 1700000000000
{__name__="size_bucket", le="1.0"} 1 0
{__name__="size_bucket", le="+Inf"} 3 0
{__name__="size_sum"} 7 0
{__name__="size_count"} 3 0
{__name__="plain"} 7ff8000000000001 0
metadata {"http_requests_total" "counter" "Requests." ""}
metadata {"size" "histogram" "" ""}
exposed 7 kept 7 added 7 duplicates 0 same false`)
	first := append([]*Series(nil), r.out.Series...)
	reads(t, r, text0, `# HELP http_requests_total All requests.
# TYPE http_requests_total counter
http_requests_total{method="get",code="200",} 13
# TYPE size histogram
size_bucket{le="1"} 1
size_bucket{le="+Inf"} 3
size_sum 7
size_count 3
new 1
`, `
{__name__="http_requests_total", code="200", method="get"} 13
{__name__="size_bucket", le="1.0"} 1
{__name__="size_bucket", le="+Inf"} 3
{__name__="size_sum"} 7
{__name__="size_count"} 3
{__name__="new"} 1
metadata {"http_requests_total" "counter" "All requests." ""}
gone {__name__="plain"}
exposed 6 kept 6 added 1 duplicates 0 same false`)
	require.Same(t, first[0], r.out.Series[0], "the same labels in another order")
	require.Same(t, first[2], r.out.Series[1])
	require.Len(t, r.Metadata(), 2)
}

func TestSeriesEndAndComeBack(t *testing.T) {
	r := newReader(Rules{})
	reads(t, r, text0, "a 1\nb 1\nc 1 5\n", `
{__name__="a"} 1 0
{__name__="b"} 1 0
{__name__="c"} 1 5
exposed 3 kept 3 added 3 duplicates 0 same false`)
	reads(t, r, text0, "a 1\nb 1\nc 1 5\n", `
{__name__="a"} 1 0
{__name__="b"} 1 0
{__name__="c"} 1 5
exposed 3 kept 3 added 0 duplicates 0 same true`)
	// After an error it is unknown which series are gone.
	reads(t, r, text0, "a 1\nb{ 1\n", `
exposed 1 kept 1 added 0 duplicates 0 same false
error parse: expected label name, got "1" ("INVALID") while parsing: "b{ 1"`)
	reads(t, r, text0, "a 1\nd 1\n", `
{__name__="a"} 1
{__name__="d"} 1
gone {__name__="b"}
exposed 2 kept 2 added 1 duplicates 0 same false`)
	// A failed scrape exposes no series.
	reads(t, r, "", "", `
gone {__name__="a"}
gone {__name__="d"}
exposed 0 kept 0 added 0 duplicates 0 same false`)
	reads(t, r, "", "", `exposed 0 kept 0 added 0 duplicates 0 same true`)
	reads(t, r, text0, "a 1\nd 1\n", `
{__name__="a"} 1
{__name__="d"} 1
exposed 2 kept 2 added 0 duplicates 0 same false`)
}

func TestTimestamps(t *testing.T) {
	const body = "a 1 5\nb 1\n"
	r := newReader(Rules{TrackTimestamps: true})
	reads(t, r, text0, body, `
{__name__="a"} 1 5
{__name__="b"} 1 0
exposed 2 kept 2 added 2 duplicates 0 same false`)
	reads(t, r, text0, "b 1", `
{__name__="b"} 1
gone {__name__="a"}
exposed 1 kept 1 added 0 duplicates 0 same false`)
	r = newReader(Rules{IgnoreTimestamps: true})
	reads(t, r, text0, body, `
{__name__="a"} 1
{__name__="b"} 1
exposed 2 kept 2 added 2 duplicates 0 same false`)
	// Timestamps of 1970 or before are too old to be stored, but they are timestamps.
	r = newReader(Rules{})
	reads(t, r, open1, "a 1 0\nb 1 -7\n# EOF\n", `
{__name__="a"} 1 1
{__name__="b"} 1 -7000
exposed 2 kept 2 added 2 duplicates 0 same false`)
}

func TestTheFirstOfTwoCounts(t *testing.T) {
	r := newReader(Rules{})
	reads(t, r, text0, `a{x="1",y="2"} 1
a{y="2",x="1"} 2
a{x="1",y="2"} 3
b 1 5
b 2 6
b 3 5
b 4 6
b 5 7
`, `
{__name__="a", x="1", y="2"} 1 0
{__name__="b"} 1 5
{__name__="b"} 2 6
{__name__="b"} 5 7
exposed 8 kept 8 added 2 duplicates 4 same false`)
}

func TestOpenMetrics(t *testing.T) {
	const body = `# TYPE requests counter
# UNIT requests_seconds seconds
# HELP requests Many.
requests_total{code="200"} 5 1700000000.5 # {trace_id="abc"} 0.7 1700000000.1
requests_created{code="200"} 1600000000
# TYPE size gaugehistogram
size_bucket{le="1"} 4 # {trace_id="x"} 1
size_bucket{le="+Inf"} 4
# EOF
`
	const metadata = `metadata {"requests" "counter" "Many." ""}
metadata {"requests_seconds" "unknown" "" "seconds"}
metadata {"size" "gaugehistogram" "" ""}`
	r := newReader(Rules{})
	reads(t, r, open1, body, `
{__name__="requests_total", code="200"} 5 1700000000500
{__name__="requests_created", code="200"} 1.6e+09 0
{__name__="size_bucket", le="1"} 4 0
{__name__="size_bucket", le="+Inf"} 4 0
exemplar {__name__="requests_total", code="200"} 1700000000100 0.7 {trace_id="abc"}
exemplar {__name__="size_bucket", le="1"} 0 1 {trace_id="x"}
`+metadata+`
exposed 4 kept 4 added 4 duplicates 0 same false`)
	// Exemplars and metadata are reported only once.
	reads(t, r, open1, body, `
{__name__="requests_total", code="200"} 5 1700000000500
{__name__="requests_created", code="200"} 1.6e+09 0
{__name__="size_bucket", le="1"} 4 0
{__name__="size_bucket", le="+Inf"} 4 0
exposed 4 kept 4 added 0 duplicates 0 same true`)
	r = newReader(Rules{Parser: textparse.ParserOptions{OpenMetricsSkipSTSeries: true}})
	reads(t, r, open1, body, `
{__name__="requests_total", code="200"} 5 1700000000500 1600000000000
{__name__="size_bucket", le="1"} 4 0 0
{__name__="size_bucket", le="+Inf"} 4 0 0
exemplar {__name__="requests_total", code="200"} 1700000000100 0.7 {trace_id="abc"}
exemplar {__name__="size_bucket", le="1"} 0 1 {trace_id="x"}
`+metadata+`
exposed 3 kept 3 added 3 duplicates 0 same false`)
	reads(t, r, open1, "a 1\n", `
exposed 1 kept 1 added 1 duplicates 0 same false
error parse: data does not end with # EOF`)
}

func TestContentTypes(t *testing.T) {
	r := newReader(Rules{})
	_, err := r.Read([]byte("a 1\n"), "")
	require.ErrorIs(t, err, ErrContentType)
	_, err = r.Read([]byte("a 1\n"), "text/html")
	require.ErrorIs(t, err, ErrContentType)
	r = newReader(Rules{Parser: textparse.ParserOptions{FallbackContentType: "text/plain; version=0.0.4"}})
	for _, ct := range []string{"", "text/html", ";;"} {
		s, err := r.Read([]byte("a 1\n"), ct)
		require.NoError(t, err)
		require.Len(t, s.Series, 1)
	}
}

func TestRelabelling(t *testing.T) {
	asked := 0
	r := newReader(Rules{Labels: func(_ labels.Labels, b *labels.Builder) bool {
		asked++
		b.Set("job", "x")
		b.Del("drop")
		return b.Get("__name__") != "b"
	}})
	const body = "a{drop=\"1\"} 1\nb 1\na{drop=\"2\"} 2\n"
	for i, added := range []string{"added 1 duplicates 1 same false", "added 0 duplicates 1 same true"} {
		reads(t, r, text0, body, `
{__name__="a", job="x"} 1
exposed 3 kept 2 `+added)
		require.Equal(t, 3, asked, i)
	}
	r.SetRules(&Rules{Labels: func(_ labels.Labels, b *labels.Builder) bool {
		b.Set("job", "x")
		b.Set("drop", "")
		return true
	}})
	reads(t, r, text0, body, `
{__name__="a", job="x"} 1
{__name__="b", job="x"} 1
exposed 3 kept 3 added 1 duplicates 1 same false`)
}

func TestLimits(t *testing.T) {
	for name, c := range map[string]struct {
		rules Rules
		body  string
		is    error
		want  string
	}{
		"samples": {
			Rules{SampleLimit: 2},
			"a 1\nb 1\nc 1\nd 1\n", ErrSampleLimit,
			"exposed 4 kept 4 added 2 duplicates 0 same false\nerror sample_limit is exceeded, which is 2",
		},
		"labels": {
			Rules{LabelLimit: 2},
			"a{b=\"1\"} 1\na{b=\"1\",c=\"1\"} 1\n", ErrLabelLimit,
			"exposed 2 kept 1 added 1 duplicates 0 same false\nerror a limit of labels is exceeded: metric \"a\" has 3 labels, label_limit is 2",
		},
		"names": {
			Rules{LabelNameLength: 8},
			"a{b=\"1\"} 1\na{labelname=\"1\"} 1\n", ErrLabelLimit,
			"exposed 2 kept 1 added 1 duplicates 0 same false\nerror a limit of labels is exceeded: the name of label \"labelname\" of metric \"a\" has 9 bytes, label_name_length_limit is 8",
		},
		"values": {
			Rules{LabelValueLength: 2},
			"a{b=\"1\"} 1\na{b=\"123\"} 1\n", ErrLabelLimit,
			"exposed 2 kept 1 added 1 duplicates 0 same false\nerror a limit of labels is exceeded: the value of label \"b\" of metric \"a\" has 3 bytes, label_value_length_limit is 2",
		},
		"valid names": {
			Rules{Names: model.LegacyValidation},
			"{\"a.b\"} 1\n", nil,
			"exposed 1 kept 0 added 0 duplicates 0 same false\nerror a metric name or label name is not valid: {__name__=\"a.b\"}",
		},
		"twice": {
			Rules{},
			"a{b=\"1\",b=\"2\"} 1\n", nil,
			"exposed 1 kept 0 added 0 duplicates 0 same false\nerror metric \"a\" has the label \"b\" twice",
		},
		"no name": {
			Rules{Labels: func(_ labels.Labels, b *labels.Builder) bool { b.Del("__name__"); return true }},
			"a{b=\"1\"} 1\n", errNoName,
			"exposed 1 kept 0 added 0 duplicates 0 same false\nerror a series has no metric name after relabelling: {b=\"1\"}",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReader(c.rules)
			s, err := r.Read([]byte(c.body), text0)
			require.Equal(t, c.want, s.print(err))
			if c.is != nil {
				require.ErrorIs(t, err, c.is)
			}
			_, again := r.Read([]byte(c.body), text0)
			require.Equal(t, err.Error(), again.Error())
		})
	}
}

func TestMemoryIsBounded(t *testing.T) {
	r := newReader(Rules{})
	for i := range 5000 {
		_, err := r.Read(fmt.Appendf(nil, "# HELP a%d Help.\na%[1]d{i=\"%[1]d\"} 1\nb{ 1\n", i), text0)
		require.Error(t, err)
	}
	require.Less(t, len(r.families.byName), 2000)
	require.Less(t, len(r.known.texts), 2000)
	require.Less(t, len(r.known.series), 2000)
}

// Prometheus reads a help text of blanks as empty, and keeps the blanks around any other text.
func TestBlanksInHelp(t *testing.T) {
	for written, want := range map[string]string{
		"": "", " ": "", "\t": "", " \t ": "", "\x00": "", " \x00\t": "",
		" x": " x", "x ": "x ", "\tx\t": "\tx\t", "\x00x": "\x00x", " \r": " \r",
	} {
		for _, after := range []string{"", "\n", "\na 1\n"} {
			body := "# HELP a " + written + after
			got, err := newReader(Rules{}).Read([]byte(body), text0)
			require.NoError(t, err, "%q", body)
			require.Len(t, got.Metadata, 1, "%q", body)
			require.Equal(t, want, got.Metadata[0].Help, "%q", body)
		}
	}
}

// A line is only the same as before if its series ends at the same place.
func TestLineThatBeginsLikeThePreviousOne(t *testing.T) {
	for _, contentType := range []string{text0, open1} {
		end := ""
		if contentType == open1 {
			end = "# EOF\n"
		}
		for _, line := range []string{"a1 5 6", "a1 5", "a15", "a{} 5", "a  5", "a\t5"} {
			for _, before := range []string{"a 1", "a 1 2"} {
				fast, plain := newReader(Rules{}), newReader(Rules{})
				plain.plain = true
				for _, body := range []string{before + "\n" + end, line + "\n" + end} {
					got, err := fast.Read([]byte(body), contentType)
					want, wantErr := plain.Read([]byte(body), contentType)
					require.Equal(t, want.print(wantErr), got.print(err), "%q after %q", line, before)
				}
			}
		}
	}
}
