package form

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	const multipart, encoded = "multipart/form-data; boundary=b", "application/x-www-form-urlencoded"
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)

	// net/http's own limit for the memory of a form is 32 MiB.
	file := "--b\r\nContent-Disposition: form-data; name=\"f\"; filename=\"f\"\r\n\r\n" + strings.Repeat("x", 33<<20) + "\r\n"
	field := "--b\r\nContent-Disposition: form-data; name=\"b\"\r\n\r\n2\r\n--b--\r\n"
	for name, c := range map[string]struct {
		contentType, body string
		want              url.Values // nil for an error
	}{
		"no form":             {"text/plain", "b=2", url.Values{"a": {"1"}}},
		"URL-encoded":         {encoded, "b=2", url.Values{"a": {"1"}, "b": {"2"}}},
		"multipart":           {multipart, file + field, url.Values{"a": {"1"}, "b": {"2"}}},
		"malformed":           {encoded, "b=%zz", nil},
		"malformed multipart": {multipart, "--b\r\nno header", nil},
	} {
		r := httptest.NewRequest(http.MethodPost, "/?a=1", strings.NewReader(c.body))
		r.Header.Set("Content-Type", c.contentType)
		err := Parse(r)
		if c.want == nil {
			require.Error(t, err, name)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, c.want, r.Form, name)
	}

	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, files)
}
