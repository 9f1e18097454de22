//go:build !race

package textimport

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	inSecs  = 1_766_000_000
	inMilli = inSecs * 1000
)

// The format of a body is detected if it is not declared.
func TestFormatByContent(t *testing.T) {
	help := "# HELP a " + strings.Repeat("x", 10_000) + "\n"
	long := func(line string) string {
		return line + "\n" + strings.Repeat(help, pieceBytes/len(help)+1) + line + "\n"
	}
	for _, c := range []struct {
		name, body string
		status     int
	}{
		{"text", fmt.Sprintf("a 1 %d\n", inMilli), 200},
		{"text with the comment # EOF", fmt.Sprintf("# a comment\n\na 1 %d\n# EOF\n", inMilli), 200},
		{"OpenMetrics", fmt.Sprintf("# TYPE a gauge\na 1 %d\n# EOF\n", inSecs), 200},
		{"OpenMetrics without a last line feed", fmt.Sprintf("a 1 %d.000\n# EOF", inSecs), 200},
		{"OpenMetrics with carriage returns", fmt.Sprintf("# TYPE a info\r\na 1 %d\r\n# EOF\r\n", inSecs), 200},
		{"OpenMetrics and blank lines", fmt.Sprintf("a 1 %d\n# EOF\n\n  \n", inSecs), 200},
		{"long text", long(fmt.Sprintf("a 1 %d", inMilli)), 200},
		{"long OpenMetrics of whole seconds", long(fmt.Sprintf("a 1 %d", inSecs)) + "# EOF\n", 200},
		{"long OpenMetrics of parts of seconds", long(fmt.Sprintf("a 1 %d.000", inSecs)) + "# EOF\n", 200},
		{"long OpenMetrics that is cut", long(fmt.Sprintf("a 1 %d", inSecs)), 400},
	} {
		r := &recorder{}
		status, a, _ := serve(t, r, limit.Options{}, []byte(c.body), "/", "Content-Type", "application/x-www-form-urlencoded")
		require.Equal(t, c.status, status, "%s: %+v", c.name, a)
		require.NotEmpty(t, r.lines, c.name)
		for _, line := range r.lines {
			require.Equal(t, printSample(series.FromStrings("__name__", "a"), inMilli, 1), line, c.name)
		}
	}
	for _, body := range []string{"# TYPE a stateset\na 1\n", "# HELP a b\n# UNIT a_s s\na_s 1\n", "a 1 # {id=\"x\"} 1\n"} {
		r := &recorder{}
		status, a, _ := serve(t, r, limit.Options{}, []byte(body+long("b 1")+"# EOF\n"), "/")
		require.Equal(t, 200, status, "%+v", a)
	}
	// A declared format is used, whatever the body looks like.
	status, a, _ := serve(t, &recorder{}, limit.Options{}, fmt.Appendf(nil, "a 1 %d\n# EOF\n", inSecs), "/", "Content-Type", "text/plain; version=0.0.4")
	require.Equal(t, 400, status)
	require.Contains(t, a.Error, "the timestamp is in seconds, and the text format has milliseconds")
	require.Zero(t, a.Data.Samples)
}

func TestUTF16WithoutAMarkIsNamed(t *testing.T) {
	status, a, _ := serve(t, &recorder{}, limit.Options{}, []byte("a\x00 \x001\x00\n\x00"), "/")
	require.Equal(t, 400, status)
	require.Contains(t, a.Error, "UTF-16 without a byte-order mark")
}

// Bodies may be saved in any encoding, and compression is detected if it is not declared.
func TestBodiesAsSaved(t *testing.T) {
	const body = "a{b=\"ü\"} 1\nb_two 2\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(body, "\n", "\r\n"))
	require.NoError(t, err)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err = z.Write([]byte(utf16))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	for _, saved := range []string{body, "\ufeff" + body, utf16, packed.String()} {
		r := &recorder{}
		status, a, _ := serve(t, r, limit.Options{}, []byte(saved), "/")
		require.Equal(t, 200, status, "%+v", a)
		require.Len(t, r.lines, 2)
		require.Contains(t, r.lines[0], "ü")
	}
}

// Errors name the cause.
func TestCausesAreNamed(t *testing.T) {
	const text, open = "text/plain; version=0.0.4", "application/openmetrics-text"
	for _, c := range []struct{ contentType, body, want string }{
		{"", "# HELP a_one Help.a_one 1b_two 2", "line 1: all of it is one comment; the text has no line ends: curl -d removes them, so send it with --data-binary"},
		{"", "a_one 1b_two 2", "--data-binary"},
		{"", strings.Repeat("# HELP a_one Help.a_one 1", pieceBytes/20), "--data-binary"},
		{text, "# HELP a_one Help.\ra_one 1\rb_two 2\r", "line 1: all of it is one comment; the lines end in carriage returns alone"},
		{text, "# HELP a_one Help.\ra_one 1\rb_two 2\r\n", "carriage returns alone"},
		{text, "a_one 1\rb_two 2\r", "carriage returns alone"},
		{text, "http.requests{a=\"b\"} 1\n", `as in {"http.requests", code="200"}: found "." after "http"`},
		{text, "a-b 1\n", `found "-" after "a"`},
		{text, "größe 1\n", `found "ö" after "gr"`},
		{text, "ä 1\n", `a line must begin with a metric name, a brace or #, but begins with "ä"`},
		{text, "a{b.c=\"d\"} 1\n", `line 1: labels are not of the form name="value", separated by commas: found ".", expected an equals sign`},
		{text, fmt.Sprintf("a 1 %d\n", inSecs), "line 1: the timestamp is in seconds, and the text format has milliseconds"},
		{text, fmt.Sprintf("a 1 %d.5\n", inSecs), "line 1: the timestamp is in seconds, and the text format has milliseconds"},
		{open, fmt.Sprintf("a 1 %d\n# EOF\n", inMilli), "line 1: the timestamp is in milliseconds, and OpenMetrics has seconds"},
		{open, "a 1 \n# EOF\n", "line 1: the line ends in a space"},
		{open, "a 1\n# EOF \n", "line 2: the line ends in a space"},
		{open, "a 1\n\n# EOF\n", "line 2: the line is empty"},
		{open, "# HELP a b\ra 1\r# EOF\r", "carriage returns alone"},
		{open, "a 1", "line 1: OpenMetrics must end with # EOF; what came before it is stored; the text has no line end"},
		{open, "a\t1\n# EOF\n", "line 1: OpenMetrics requires single spaces"},
	} {
		r := &recorder{}
		status, a, _ := serve(t, r, limit.Options{}, []byte(c.body), "/", "Content-Type", c.contentType)
		require.Equal(t, 400, status, "%.80q: %+v", c.body, a)
		require.Contains(t, a.Error, c.want, "%.80q", c.body)
	}
	for labels, want := range map[string]string{
		`{a="1", b="2"}`: "there is a space between the braces, which OpenMetrics does not allow",
		`{b.c="d"}`:      `found ".", expected an equals sign`,
		`{b='c'}`:        `found "'", expected a value in double quotes`,
		`{b="c"d="e"}`:   `found "d", expected a comma`,
		`{b}`:            `found the end, expected an equals sign`,
	} {
		_, err := appendLabels(nil, []byte(labels), true, nil)
		require.ErrorContains(t, err, want, labels)
	}
	// A single line is fine as it is, and so is a comment alone that has its line end.
	for _, body := range []string{"a 1", "# HELP a b\n", "# EOF", ""} {
		status, a, _ := serve(t, &recorder{}, limit.Options{}, []byte(body), "/", "Content-Type", "application/x-www-form-urlencoded")
		require.Equal(t, 200, status, "%q: %+v", body, a)
	}
}

// Samples from some weeks of 1970 look like seconds, and are accepted if the others are from that time too.
func TestMillisecondsOf1970(t *testing.T) {
	r := &recorder{}
	im := newImporter(r, false)
	require.NoError(t, im.run(t.Context(), strings.NewReader("a 1 0\na 2 1000000000\n")))
	require.Empty(t, im.result.Rejections)
	require.Len(t, r.lines, 2)
}
