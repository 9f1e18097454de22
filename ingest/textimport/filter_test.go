//go:build !race

package textimport

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// taken are the times whose samples the tests take out.
var taken = series.Span{Mint: millisFrom, Maxt: 1_700_000_000_000}

// importText returns what a server stores and rejects of a text.
func importText(t *testing.T, body []byte, openMetrics, placeholders bool) (stored []string, rejected string) {
	t.Helper()
	r := &recorder{}
	im := newImporter(r, openMetrics)
	defer buffers.Put(&im.buf)
	im.placeholders = placeholders
	if err := im.run(t.Context(), bytes.NewReader(body)); err != nil {
		rejected = err.Error()
	}
	return r.lines, rejected + im.result.Rejections.String()
}

// filterText returns the samples that a Filter takes, and the rest of the text.
func filterText(t *testing.T, body []byte, openMetrics bool) (samples []string, rest []byte) {
	t.Helper()
	contentType := "text/plain; version=0.0.4"
	if openMetrics {
		contentType = "application/openmetrics-text"
	}
	f, err := NewFilter(bytes.NewReader(body), contentType, nil, taken)
	require.NoError(t, err)

	var left bytes.Buffer
	require.NoError(t, f.Run(&left, func(ls series.Labels, s series.Sample) error {
		samples = append(samples, printSample(ls, s.T, s.V))
		return nil
	}, func(series.Labels, series.Sample) error { return nil }))
	return samples, left.Bytes()
}

var filtered = []struct {
	text        string
	openMetrics bool
	taken       int
}{
	{"a 1 1600000000000\r\n a{le=\"1\"} 2 1600000000001\n# TYPE a histogram\na{le=\"1\"} 3 1600000000002\nnew 4 1800000000000\nnow 5", false, 3},
	{"a 1 1600000000000\na{b=\"1\",b=\"2\"} 1 1600000000000\na{ 1 1600000000000\na x 1600000000000\na 2 1600000000001", false, 2},
	{"a 1 1600000000\na 2 1600000001 # {id=\"x\"} 1\n\n# EOF\na 3 1600000002\n", true, 1},
	{"a 1 1600000000000\nlong{l=\"" + strings.Repeat("x", pieceBytes-len(`long{l="`)) + "a 1 1600000000000\nb 1 1600000000000\n", false, 2},
	{"a 1 1600000000000\nfrom1970 1 1600000000\n", false, 1},
	{"#\nin_seconds 1 1600000000\na 1 1600000000000\n", false, 1},
	{"#\nuntimed 1", false, 0},
}

func TestFilterChangesNeitherSamplesNorErrors(t *testing.T) {
	for _, c := range filtered {
		wantSamples, wantRejected := importText(t, []byte(c.text), c.openMetrics, false)
		samples, rest := filterText(t, []byte(c.text), c.openMetrics)
		require.Len(t, samples, c.taken)

		stored, rejected := importText(t, rest, c.openMetrics, true)
		require.ElementsMatch(t, wantSamples, slices.Concat(samples, stored))
		require.Equal(t, wantRejected, rejected)
	}
}

func FuzzFilter(f *testing.F) {
	for _, c := range filtered[:3] {
		f.Add([]byte(c.text), c.openMetrics)
	}
	f.Fuzz(func(t *testing.T, body []byte, openMetrics bool) {
		want, rejected := importText(t, body, openMetrics, false)
		samples, rest := filterText(t, body, openMetrics)
		if stored, _ := importText(t, rest, openMetrics, true); rejected == "" {
			require.ElementsMatch(t, want, slices.Concat(samples, stored))
		}
	})
}

func TestLineThatIsCutOffIsNotStoredAsANewSample(t *testing.T) {
	stored, rejected := importText(t, []byte("a 100 1600000000000\na 12"), false, false)
	require.Len(t, stored, 1)
	require.Contains(t, rejected, "line 2: the last line has neither")

	for _, whole := range []string{"a 1\nb 2", "a 1 1600000000000\nb 2\n", "a 1 1600000000000\nb 2 1600000000000"} {
		_, rejected = importText(t, []byte(whole), false, false)
		require.Empty(t, rejected)
	}
}
