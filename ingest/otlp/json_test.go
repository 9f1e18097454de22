//go:build !race

package otlp

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/limit"
)

func gaugeWith(members string) string {
	return fmt.Sprintf(`{"name": "g", "gauge": {"dataPoints": [{%s, %s}]}}`, now(), members)
}

func TestWholeNumbersInAnyNotation(t *testing.T) {
	for text, want := range map[string]string{
		`1.0`: "1", `"1.0"`: "1", `-2.000`: "-2", `1e3`: "1000", `1.5E+1`: "15", `1200e-2`: "12", `0.0`: "0", `0e-2`: "0", `0.05e2`: "5",
		`1.5`: "", `1e-1`: "", `1e19`: "", `1e999999999`: "", `1e-999999999`: "", `"."`: "", `"e1"`: "", `"1e"`: "", `true`: "",
	} {
		n := newNode(t, limit.Options{})
		w := n.export(gaugeWith(`"asInt": ` + text))
		if want == "" {
			require.Equal(t, 400, w.Code, text)
			continue
		}
		require.Equal(t, []string{`{__name__="g", job="shop"} ` + want}, n.text(), text)
	}
	require.Equal(t, "1700000000123456789", plainInteger("1.700000000123456789e18"), "more digits than a float64 has")
}

func TestPointWithoutValueIsRejected(t *testing.T) {
	for _, members := range []string{`"asDouble": null`, `"value": 5`, `"exemplars": [{"asInt": 1}]`} {
		n := newNode(t, limit.Options{})
		w := n.export(gaugeWith(members))
		require.Equal(t, 400, w.Code, members)
		require.Contains(t, w.Body.String(), `a data point of metric \"g\" of job \"shop\" has no value`)
		w = n.export(gaugeWith(members), gaugeOf("kept"))
		require.Contains(t, w.Body.String(), `"rejectedDataPoints":"1"`)
		require.Equal(t, []string{`{__name__="kept", job="shop"} 1`}, n.text())
	}
	n := newNode(t, limit.Options{})
	require.Equal(t, "{}", n.export(gaugeWith(`"flags": 1`)).Body.String(), "the end of a series needs no value")
	require.Equal(t, []string{`{__name__="g", job="shop"} NaN`}, n.text())
}

func TestJSONSyntax(t *testing.T) {
	n := newNode(t, limit.Options{})
	body := "\ufeff" + requestOf(gaugeWith(`"unknown": [{"a": "]}\"\\"}, null, -1e5], "as_\u0069nt":7,"attributes":[{"key":"k","value":{"stringValue":"\u00e4\n"}}]`))
	require.Equal(t, "{}", n.post(body).Body.String())
	require.Equal(t, []string{`{__name__="g", job="shop", k="ä\n"} 7`}, n.text())
	for _, body := range []string{`1`, `null`, `"a"`, `{"a"}`, `{"resourceMetrics": [null]}`, `{"resourceMetrics": [[]]}`, requestOf(`{"name": {}}`)} {
		require.Contains(t, n.post(body).Body.String(), "err-barograph-bad-message", body)
	}
}

// Converting JSON takes little memory beside the result, and errors are short.
func TestJSONTakesBoundedMemory(t *testing.T) {
	const size, most = 4 << 20, 256 << 10
	for name, body := range map[string]string{
		"nested unknown member": `{"a":` + strings.Repeat("[", size/2) + strings.Repeat("]", size/2) + `}`,
		"long key":              `{"` + strings.Repeat("_", size) + `":1}`,
		"long unknown value":    `{"a":"` + strings.Repeat(`\n`, size/2) + `"}`,
		"long value":            requestOf(`{"name": "` + strings.Repeat("\xff", size) + `"}`),
		"string for an object":  `{"resourceMetrics":"` + strings.Repeat("a", size) + `"}`,
		"spaces":                `{` + strings.Repeat(" ", size) + `}`,
		"empty objects":         `{"resourceMetrics":[` + strings.Repeat("{},", size/3) + `{}]}`,
		"numbers":               requestOf(`{"histogram": {"dataPoints": [{"bucketCounts": [` + strings.Repeat("1,", size/2) + `1]}]}}`),
	} {
		data := []byte(body)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := fromJSON(data, most, func(int64) error { return nil })
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size), name)
		require.Less(t, len(fmt.Sprint(err)), 1000, name)
	}
}

func FuzzJSON(f *testing.F) {
	f.Add(requestOf(gaugeWith(`"asInt": 1.0e1, "x": [{"y": "\""}]`)))
	f.Fuzz(func(_ *testing.T, body string) {
		_, _ = fromJSON([]byte(body), 1<<20, func(int64) error { return nil }) // It must not panic.
	})
}
