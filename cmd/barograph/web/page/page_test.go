package page

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/stretchr/testify/require"
)

// maxBytes is the maximum size of the whole page, compressed.
const maxBytes = 350_000

func get(t *testing.T, h http.Handler, path string, headers ...string) (*http.Response, []byte) {
	t.Helper()
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	resp := w.Result()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp, text
}

func TestHandler(t *testing.T) {
	h, err := Handler()
	require.NoError(t, err)
	resp, text := get(t, h, "/graph")
	require.Equal(t, http.StatusOK, resp.StatusCode)
	require.Equal(t, "text/html; charset=utf-8", resp.Header.Get("Content-Type"))
	resp, again := get(t, h, "/", "Accept-Encoding", "gzip")
	require.Equal(t, text, unzipped(t, resp, again))

	total := 0
	for _, m := range regexp.MustCompile(`(?:src|href)="\.(/[^"]+)"`).FindAllSubmatch(text, -1) {
		require.FileExists(t, "built"+string(m[1]))
	}
	all, err := filepath.Glob("built/page/*")
	require.NoError(t, err)
	for _, file := range all {
		name := strings.TrimPrefix(file, "built")
		resp, zipped := get(t, h, name, "Accept-Encoding", "gzip")
		require.Equal(t, http.StatusOK, resp.StatusCode, name)
		total += len(zipped)
		_, plain := get(t, h, name)
		require.Equal(t, plain, unzipped(t, resp, zipped))
		resp, none := get(t, h, name, "If-None-Match", resp.Header.Get("ETag"))
		require.Equal(t, http.StatusNotModified, resp.StatusCode)
		require.Empty(t, none)
	}
	require.NotZero(t, total)
	require.Less(t, total, maxBytes)

	resp, _ = get(t, h, "/page/nothing.js")
	require.Equal(t, http.StatusNotFound, resp.StatusCode)
}

func TestAcceptsGzip(t *testing.T) {
	for header, want := range map[string]bool{
		"gzip": true, "br, GZIP": true, "gzip;q=0.5, br": true, "deflate, gzip; q=1.0": true, "": false, "br": false, "gzip;q=0": false, "br, gzip; q=0.000": false,
	} {
		require.Equal(t, want, acceptsGzip(header), header)
	}
}

func unzipped(t *testing.T, resp *http.Response, text []byte) []byte {
	t.Helper()
	if resp.Header.Get("Content-Encoding") != "gzip" { // Small files are not compressed.
		return text
	}
	r, err := gzip.NewReader(strings.NewReader(string(text)))
	require.NoError(t, err)
	plain, err := io.ReadAll(r)
	require.NoError(t, err)
	return plain
}

// The server and the script have the same list of pages.
func TestAddresses(t *testing.T) {
	text, err := os.ReadFile("src/pages.ts")
	require.NoError(t, err)
	var names []string
	for _, list := range regexp.MustCompile(`names: \[([^\]]+)\]`).FindAllStringSubmatch(string(text), -1) {
		for _, name := range regexp.MustCompile(`'([^']*)'`).FindAllStringSubmatch(list[1], -1) {
			names = append(names, "/"+name[1])
		}
	}
	require.ElementsMatch(t, append([]string{"/"}, views...), names)
}

func TestLinksOfGrafana(t *testing.T) {
	h, err := Handler()
	require.NoError(t, err)
	mux := http.NewServeMux()
	for _, address := range Addresses {
		mux.Handle(address, h)
	}
	for path, want := range map[string]string{
		"/d/machines":                    "../dashboards?uid=machines",
		"/d/machines/":                   "../../dashboards?uid=machines",
		"/d/machines/a%2Fb?var-x=1&to=2": "../../dashboards?uid=machines&var-x=1&to=2",
		"/d/a&b/title/more":              "../../../dashboards?uid=a%26b",
	} {
		resp, _ := get(t, mux, path)
		require.Equal(t, http.StatusFound, resp.StatusCode, path)
		require.Equal(t, want, resp.Header.Get("Location"), path)
	}
}
