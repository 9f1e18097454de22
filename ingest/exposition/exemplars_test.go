//go:build !race

package exposition

import (
	"fmt"
	"testing"

	"github.com/prometheus/prometheus/model/textparse"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// Each way of reading OpenMetrics unescapes the labels of an exemplar, and only once.
func TestEscapesInExemplars(t *testing.T) {
	const (
		open2   = "application/openmetrics-text; version=2.0.0"
		written = `"a\"b\\n\nc\d"`
		stored  = "a\"b\\n\nc\\d"
	)
	fallback := textparse.ParserOptions{FallbackContentType: "application/openmetrics-text"}
	for name, c := range map[string]struct {
		contentType string
		parser      textparse.ParserOptions
		quotedName  bool
	}{
		"our own parser":          {contentType: open1},
		"a quoted name":           {contentType: open1, quotedName: true},
		"start timestamps":        {contentType: open1, parser: textparse.ParserOptions{OpenMetricsSkipSTSeries: true}},
		"converted histograms":    {contentType: open1, parser: textparse.ParserOptions{ConvertClassicHistogramsToNHCB: true}},
		"version 2":               {contentType: open2, parser: textparse.ParserOptions{EnableOpenMetrics2: true}},
		"no content type":         {parser: fallback, quotedName: true},
		"version 2 is turned off": {contentType: open2, parser: fallback, quotedName: true},
	} {
		t.Run(name, func(t *testing.T) {
			label, want := "path", series.FromStrings("path", stored)
			if c.quotedName {
				label, want = written, series.FromStrings(stored, stored)
			}

			// The second text differs from the first only in its numbers, so it is compared instead of parsed.
			r := newReader(Rules{Parser: c.parser})
			for seconds := 1; seconds <= 2; seconds++ {
				body := fmt.Sprintf("# TYPE hits counter\nhits_total 1 # {%s=%s} 1 %d\n# EOF\n", label, written, seconds)
				samples, err := r.Read([]byte(body), c.contentType)
				require.NoError(t, err)
				require.Len(t, samples.Exemplars, 1)
				require.Equal(t, want.String(), samples.Exemplars[0].Labels.String())
			}
		})
	}
}
