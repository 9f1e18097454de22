//go:build !race

package promdata

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/barograph-db/barograph/storage/series"
)

const goodMeta = `{
	"minTime": 1000,
	"maxTime": 2000,
	"stats": {"numSamples": 7},
	"version": 1,
	"thanos": {"labels": {"site": "zürich"}, "downsample": {"resolution": 300000}}
}`

func metaOf(t *testing.T, text string) (Block, error) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, metaName), []byte(text), 0o600))
	return readMeta(dir)
}

func TestMetaAsEditorsSaveIt(t *testing.T) {
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(goodMeta)
	require.NoError(t, err)
	for _, text := range []string{goodMeta, "\ufeff" + goodMeta, strings.ReplaceAll(goodMeta, "\n", "\r\n"), wide} {
		b, err := metaOf(t, text)
		require.NoError(t, err)
		require.Equal(t, Block{
			Path: b.Path, Span: series.Span{Mint: 1000, Maxt: 1999}, Samples: 7, Labels: labels.FromStrings("site", "zürich"), Resolution: 5 * time.Minute,
		}, b)
	}
}

func TestBrokenMetaNamesTheCause(t *testing.T) {
	for _, c := range []struct{ old, edited, want string }{
		{goodMeta, " \n", "the file is empty"},
		{goodMeta, "[]", "the file has a JSON array instead of an object"},
		{"}}\n}", "", "line 6, column 77: the file is truncated"},
		{"}}\n}", "}},\n}", "line 7, column 1: JSON does not allow a comma before '}'"},
		{`"stats"`, `// "stats"`, "line 4, column 2: JSON does not allow comments"},
		{`"zürich"`, `'zürich'`, `line 6, column 32: JSON requires straight double quotes (")`},
		{`"zürich"`, `“zürich”`, `line 6, column 32: JSON requires straight double quotes (")`},
		{` 1000`, "\u00a01000", "line 2, column 12: unexpected character U+00A0"},
		{"ü", "\xfc", "line 6, column 34: the text is not valid UTF-8"},
		{`"zürich"`, `1`, `line 6: "thanos.labels.site": expected a string in double quotes, found number`},
		{`1000`, `"1000"`, `line 2: "minTime": expected an integer, found string`},
		{`2000`, `2e3`, `line 3: "maxTime": expected an integer, found number 2e3`},
		{`2000`, `1000`, `"minTime" (1000) is not before "maxTime" (1000)`},
		{`2000`, `1800000000000000000`, "must be in milliseconds"},
		{"1000,\n\t\"maxTime\": 2000", `1700000000, "maxTime": 1700007200`, "must be in milliseconds"},
		{`"maxTime"`, `"max_time"`, `"minTime" or "maxTime" is missing`},
		{`"version": 1,`, ``, `"version" is missing`},
		{`"version": 1`, `"version": 2`, "unknown block version 2"},
		{`"site"`, `""`, "a label without a name"},
	} {
		_, err := metaOf(t, strings.Replace(goodMeta, c.old, c.edited, 1))
		require.ErrorContains(t, err, metaName+": ")
		require.ErrorContains(t, err, c.want)
	}
}

func FuzzMeta(f *testing.F) {
	f.Add([]byte(goodMeta))
	f.Add([]byte(`{"a": 1,}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if b, err := parseMeta(text); err == nil {
			require.LessOrEqual(t, b.Span.Mint, b.Span.Maxt)
		}
	})
}
