package push_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
)

func inUTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, c := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, c)
	}
	return string(b)
}

func TestTextsAsPeopleWriteThem(t *testing.T) {
	const plain = "# HELP a Größe.\n# TYPE a gauge\na{x=\" ä \"} 1\n# TYPE h histogram\nh_bucket{le=\"1\"} 2\nh_count 3\n"
	windows := strings.ReplaceAll(plain, "\n", "\r\n")
	result := func(text string) (stored string) {
		inWorld(t, Settings{}, func(w *world) {
			for range 3 { // The last one takes the path for pushes that are alike.
				code, answer := w.ask("PUT", backup, text)
				require.Equal(t, 200, code, "%q: %s", text, answer)
			}
			exposed, err := w.Part(t.Context(), TextListing)
			require.NoError(t, err)
			stored = w.show() + string(exposed) + w.kinds["a"] + w.kinds["h"]
		})
		return stored
	}
	want := result(plain)
	for name, text := range map[string]string{
		"indented":           "  " + strings.ReplaceAll(plain, "\n", "\n\t "),
		"capitals":           strings.NewReplacer("gauge", "GAUGE", "histogram", "Histogram").Replace(plain),
		"more spaces":        strings.NewReplacer("# ", "#  ", " a ", "\ta  ", "} ", "}  ").Replace(plain),
		"no space after #":   strings.ReplaceAll(plain, "# ", "#"),
		"trailing spaces":    strings.NewReplacer("gauge\n", "gauge \n", "1\n", "1 \t\n", "3\n", "3 \r\n").Replace(plain),
		"CRLF":               windows,
		"byte-order mark":    "\ufeff" + windows,
		"concatenated files": strings.ReplaceAll(plain, "# TYPE", "\ufeff# TYPE"),
		"UTF-16":             inUTF16("\ufeff"+windows, binary.LittleEndian),
		"UTF-16, big-endian": inUTF16("\ufeff"+plain, binary.BigEndian),
	} {
		require.Equal(t, want, result(text), name)
	}
	require.Contains(t, result("# HELP a Gr\xf6\xdfe\na 1\n"), "# HELP a Gr?e\n", "a help text in Windows-1252")
}

func TestErrorsNameTheCause(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		for text, why := range map[string]string{
			"a.one 1\n":                 `line 1: the metric name "a.one" contains a dot`,
			"# A comment.\n disk.1 5\n": `line 2: the metric name "disk.1" contains a dot`,
			"a 1\na.b{x=\"1\"} 1\r\n":   `line 2: the metric name "a.b" contains a dot`,
			"# TYPE a.b gauge\na.b 1\n": `line 1: the metric name "a.b" contains a dot`,
			"a-b 1\n":                   `the metric name "a-b" contains '-'`,
			"a{b.c=\"1\"} 1\n":          `found '.'`,
			"# x\r\n\r\n  a 1,5\r\n":    `line 3: expected float as value, got "1,5"`,
			"a{x=\"1} 1\n":              "line 1: a quote is not closed",
			"# TYPE a gaugea 1":         "--data-binary",
			"# A comment.a 1":           "--data-binary",
			"a\x00 \x001\x00\n\x00":     "UTF-16 without a byte-order mark",
			"a 1\na 2\na 3\n":           "2 errors, the first of which is: collected metric",
		} {
			code, answer := w.ask("PUT", backup, text)
			require.Equal(t, 400, code, text)
			require.Contains(t, answer, why)
		}
	})
}
