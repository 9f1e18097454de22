package dashboards

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

type listing struct {
	Dashboards []summary
	Errors     []problem

	ScrapeIntervalSeconds float64
}

func list(t *testing.T, l *Library) listing {
	t.Helper()
	w := httptest.NewRecorder()
	l.List(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
	var response struct{ Data listing }
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &response))
	return response.Data
}

// fromFolder returns the files of the folder's dashboards by UID.
func (l listing) fromFolder() map[string]string {
	files := map[string]string{}
	for _, s := range l.Dashboards {
		if s.Source == sourceFolder {
			files[s.UID] = s.File
		}
	}
	return files
}

func get(t *testing.T, l *Library, uid string) (int, string) {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.SetPathValue("uid", uid)
	l.Get(w, r)
	var response struct{ Data json.RawMessage }
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &response))
	return w.Code, string(response.Data)
}

func folderWith(t *testing.T, files map[string]string) (*Library, string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return New(func() string { return dir }), dir
}

const shop = `{"uid": "shop", "title": "Läden", "tags": ["a", 1], "panels": []}`

func TestShipped(t *testing.T) {
	l := New(func() string { return "" })
	l.ScrapeInterval = func() time.Duration { return time.Minute }
	files, err := filepath.Glob("../../../../docs/grafana/*.json")
	require.NoError(t, err)
	all := list(t, l)
	require.Len(t, all.Dashboards, len(files))
	require.Equal(t, []problem{}, all.Errors)
	require.Equal(t, 60.0, all.ScrapeIntervalSeconds)
	for _, s := range all.Dashboards {
		want, err := os.ReadFile("../../../../docs/grafana/" + s.File)
		require.NoError(t, err)
		_, got := get(t, l, s.UID)
		require.JSONEq(t, string(want), got)
	}
	status, _ := get(t, l, "../machines")
	require.Equal(t, http.StatusNotFound, status)
}

func TestFormsOfAFile(t *testing.T) {
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(shop)
	require.NoError(t, err)
	for name, text := range map[string]string{
		"plain": shop, "BOM": "\ufeff" + shop, "UTF-16": utf16, "CRLF": strings.ReplaceAll(shop, " ", "\r\n"),
		"API":      `{"meta": {}, "dashboard": ` + shop + `}`,
		"resource": `{"kind": "Dashboard", "metadata": {"name": "other"}, "spec": ` + shop + `}`,
	} {
		l, _ := folderWith(t, map[string]string{"a/b.JSON": text})
		require.Contains(t, list(t, l).Dashboards, summary{UID: "shop", Title: "Läden", Tags: []string{"a"}, Source: sourceFolder, File: "a/b.JSON"}, name)
		_, got := get(t, l, "shop")
		require.JSONEq(t, shop, got, name)
	}
}

func TestUnusableFiles(t *testing.T) {
	for text, want := range map[string]string{
		" \n":                               "the file is empty",
		"{\r\n  \"title\": \"ä\",}":         "line 2, column 16: JSON does not allow a comma before '}'",
		"{\n\"title\": \"\xe4\"}":           "line 2, column 11: the text is not valid UTF-8; save the file as UTF-8",
		`{"panels": [`:                      "line 1, column 12: the file is truncated",
		`{"title": “a”}`:                    `line 1, column 11: JSON requires straight double quotes (")`,
		`[]`:                                "the file is not a Grafana dashboard: it must contain one JSON object",
		`{"panels": 1}`:                     `the file is not a Grafana dashboard: it has no list of "panels"`,
		`{"spec": {"elements": {}}}`:        "the dashboard uses Grafana's schema v2, which is not supported; export it in the classic format",
		shop:                                `the UID "shop" is already used by a.json`,
		strings.Repeat(" ", maxFileBytes+1): "the file has more than 8388608 bytes",
	} {
		l, _ := folderWith(t, map[string]string{"a.json": shop, "b.json": text, "README.md": "Not a dashboard."})
		for range 2 { // The second list comes from the cache.
			all := list(t, l)
			require.Equal(t, []problem{{"b.json", want}}, all.Errors)
			require.Equal(t, map[string]string{"shop": "a.json"}, all.fromFolder())
		}
	}
}

func TestUIDs(t *testing.T) {
	l, _ := folderWith(t, map[string]string{
		"none.json": `{"uid": null, "rows": []}`, "a b.json": `{"panels": []}`, "a/b.json": `{"uid": "../x", "panels": []}`,
		"named.json": `{"metadata": {"name": "resource"}, "spec": {"panels": []}}`, "own.json": `{"uid": "machines", "panels": []}`,
	})
	all := list(t, l)
	require.Empty(t, all.Errors)
	require.Equal(t, map[string]string{
		"none": "none.json", uidOfFile("a b.json"): "a b.json", uidOfFile("a/b.json"): "a/b.json", "resource": "named.json", "machines": "own.json",
	}, all.fromFolder())
	require.Len(t, all.Dashboards, len(l.shipped())+4)
	_, got := get(t, l, "machines")
	require.JSONEq(t, `{"uid": "machines", "panels": []}`, got)
}

// Kubernetes updates a ConfigMap by pointing the link ..data at another folder.
func TestChangesAndLinks(t *testing.T) {
	l, dir := folderWith(t, map[string]string{"..1/sub/a.json": shop, "..2/sub/a.json": strings.Replace(shop, "shop", "shed", 1)})
	for link, target := range map[string]string{"..data": "..1", "..next": "..2", "sub": "..data/sub", "loop": ".", "gone.json": "nowhere"} {
		require.NoError(t, os.Symlink(target, filepath.Join(dir, link)))
	}
	all := list(t, l)
	require.Equal(t, map[string]string{"shop": "sub/a.json"}, all.fromFolder())
	require.Equal(t, []problem{{"gone.json", "no such file or directory"}}, all.Errors)

	require.NoError(t, os.Rename(filepath.Join(dir, "..next"), filepath.Join(dir, "..data")))
	require.Equal(t, map[string]string{"shed": "sub/a.json"}, list(t, l).fromFolder())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "sub/a.json"), []byte(`{"uid": "edited", "panels": []}`), 0o644))
	require.Equal(t, map[string]string{"edited": "sub/a.json"}, list(t, l).fromFolder())

	require.NoError(t, os.RemoveAll(dir))
	all = list(t, l)
	require.Equal(t, []problem{{".", "no such file or directory"}}, all.Errors)
	require.Len(t, all.Dashboards, len(l.shipped()))
}

func TestTooManyFiles(t *testing.T) {
	files := map[string]string{}
	for i := range maxFiles + 1 {
		files[fmt.Sprintf("%d.json", i)] = `{"panels": []}`
	}
	l, _ := folderWith(t, files)
	all := list(t, l)
	require.Len(t, all.fromFolder(), maxFiles)
	require.Equal(t, []problem{{".", "the folder has more than 1000 JSON files; the rest are ignored"}}, all.Errors)
}

func TestResponsesReserveTheirMemory(t *testing.T) {
	large := `{"uid": "large", "panels": ["` + strings.Repeat("x", 100_000) + `"]}`
	l, _ := folderWith(t, map[string]string{"large.json": large, "shop.json": shop})
	held := int64(0)
	l.Reserve = func(_ context.Context, bytes int64) (func(), error) {
		if bytes > 50_000 {
			return nil, errors.New("the account is full")
		}
		held += bytes
		return func() { held -= bytes }, nil
	}
	for uid, want := range map[string]int{"large": http.StatusTooManyRequests, "shop": http.StatusOK} {
		status, _ := get(t, l, uid)
		require.Equal(t, want, status)
		require.Zero(t, held)
	}
}

func TestLargeResponseFollowsItsFile(t *testing.T) {
	l, dir := folderWith(t, nil)
	for _, extra := range []int{0, 1} {
		model := `{"uid":"large","panels":["` + strings.Repeat("x", largeBytes+extra) + `"]}`
		require.NoError(t, os.WriteFile(filepath.Join(dir, "large.json"), []byte(model), 0o644))
		for range 2 {
			_, got := get(t, l, "large")
			require.Len(t, got, len(model))
		}
	}
}
