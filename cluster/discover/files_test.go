package discover

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/file"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/stretchr/testify/require"
	yamlv2 "go.yaml.in/yaml/v2"
	"golang.org/x/text/encoding/unicode"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Files of targets may have any encoding. While a file is broken, its earlier targets stay.
func TestTargetFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	var log strings.Builder
	m := NewMetrics(nil)
	d := &targetFiles{patterns: []string{"*.json", "a.*"}, logger: slog.New(slog.NewTextHandler(&log, nil)), metrics: m, known: map[string]*targetFile{}}
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(`[{"targets": ["a:3"]}]`)
	require.NoError(t, err)
	for _, step := range []struct {
		text string // of a.json; empty removes it
		want string
	}{
		{`[{"targets": ["a:1"]}, {"targets": ["b:1"]}]`, "a.json:0=a:1 a.json:1=b:1"},
		{`[{"targets": ["a:1"]}, {"targets": ["b:1"]}]`, ""},
		{`[{"targets": ["a:1"]}, {"targ`, ""},
		{"\ufeff" + `[{"targets": ["a:2"]}]`, "a.json:0=a:2 a.json:1="},
		{utf16, "a.json:0=a:3"},
		{"", "a.json:0="},
		{"", ""},
	} {
		if step.text == "" {
			_ = os.Remove("a.json") // It may not exist.
		} else {
			require.NoError(t, os.WriteFile("a.json", []byte(step.text), 0o600))
		}
		require.Equal(t, step.want, describe(d.refresh()))
	}
	require.Equal(t, 1, strings.Count(log.String(), "Could not read"))
	require.Contains(t, log.String(), "a.json:1:29: the file is truncated")
	require.Equal(t, 1.0, testutil.ToFloat64(m.fileErrors))
}

func describe(groups []*targetgroup.Group) string {
	var all []string
	for _, g := range groups {
		text := g.Source + "="
		for _, target := range g.Targets {
			text += string(target["__address__"])
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

// All documents of a YAML file are read. An invalid one keeps its targets, and does not affect the others.
func TestTargetFileWithSeveralDocuments(t *testing.T) {
	t.Chdir(t.TempDir())
	m, configs := NewMetrics(nil), discovery.Configs{&file.SDConfig{Files: []string{"a.yml"}}}
	d := New(configs[0], Options{Metrics: m}).(*targetFiles)
	for _, step := range []struct{ text, want, err string }{
		{"- targets: [a]\n---\n- targets: [b]\n", "a.yml:0=a a.yml:1:0=b", ""},
		{"---\n# none\n---\n- targets: [a]\n---\n[]\n---\n- targets: [c]\n---\n", "a.yml:0=a a.yml:1:0= a.yml:2:0=c", ""},
		{"- targets: [d]\n---\n- targets: [e]\n---\n- target: [c]\n", "a.yml:0=d a.yml:1:0=e", `a.yml:5: unknown key "target"`},
		{"- targets: [d]\n---\n- labels: {'': x}\n---\n- targets: [f]\n", "a.yml:0=d a.yml:2:0=f", "a.yml: "},
		{"- targets: [d]\n---\n- targets: [\n", "", "a.yml:3: "},
		{"- targets: [d]\n", "a.yml:0=d a.yml:1:0= a.yml:2:0=", ""},
		{"", "a.yml:0=", ""},
	} {
		require.NoError(t, os.WriteFile("a.yml", []byte(step.text), 0o600))
		require.Equal(t, step.want, describe(d.refresh()), step.text)
		_, err := Check(configs, func([]*targetgroup.Group) error { return nil })
		if step.err == "" {
			require.NoError(t, err)
			require.Empty(t, m.FileErrors())
			continue
		}
		require.ErrorContains(t, err, step.err)
		require.Len(t, m.FileErrors(), 1)
		require.Contains(t, m.FileErrors()[0].Reason, step.err)
	}
}

func TestJSONHints(t *testing.T) {
	for text, want := range map[string]string{
		"":                         "1:1: the file is empty; a file without targets is written as []",
		"[\n{\"targets\": []},\n]": "3:1: JSON does not allow a comma before ']'",
		"// web\n[]":               "1:1: JSON does not allow comments",
		`[{"targets": ["http:/`:    "1:21: the file is truncated",
	} {
		_, err := parseTargets("a.json", []byte(text))
		require.EqualError(t, err, want)
	}
}

// JSON in Windows-1252 is loaded, with a warning.
func TestTargetFileInWindows1252(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("a.json", []byte("[{\"targets\": [\"a\"],\n\"labels\": {\"city\": \"Z\xfcrich\"}}]"), 0o600))
	var log strings.Builder
	c := &file.SDConfig{Files: []string{"a.json"}}
	d := New(c, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}).(*targetFiles)
	require.Equal(t, "a.json:0=a", describe(append(d.refresh(), d.refresh()...)))
	const want = "a.json:2: the file is not UTF-8"
	require.Equal(t, 1, strings.Count(log.String(), want), log.String())
	warnings, err := Check(discovery.Configs{c}, func([]*targetgroup.Group) error { return nil })
	require.NoError(t, err)
	require.Contains(t, strings.Join(warnings, ""), want)
}

// A file is listed for as long as it can't be read and a discovery needs it.
func TestFileErrors(t *testing.T) {
	t.Chdir(t.TempDir())
	bubble.Test(t, func(t *testing.T) {
		m := NewMetrics(nil)
		ctx, stop := context.WithCancel(t.Context())
		updates := make(chan []*targetgroup.Group, 100)
		for range 2 {
			go New(&file.SDConfig{Files: []string{"a.json", "dir/*.json"}}, Options{Metrics: m}).Run(ctx, updates)
		}
		// poll returns the last update until after the next poll, and the errors.
		poll := func() (update string, errs []FileError) {
			synctest.Sleep(pollTargets)
			update = "none"
			for len(updates) > 0 {
				update = describe(<-updates)
			}
			return update, m.FileErrors()
		}
		expect := func(update, reason string) {
			t.Helper()
			got, errs := poll()
			require.Equal(t, update, got)
			if reason == "" {
				require.Empty(t, errs)
				return
			}
			require.Len(t, errs, 1)
			require.Contains(t, errs[0].Reason, reason)
		}
		write := func(path, text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o600)) }

		expect("", "a.json: there is no such file")
		require.NoError(t, os.Mkdir("dir", 0o700))
		write("a.json", `[{"targets": ["a"]}]`)
		write("dir/b.json", `[{"targets": ["b"]}]`)
		expect("a.json:0=a dir/b.json:0=b", "")

		require.NoError(t, os.Rename("a.json", "saved"))
		require.NoError(t, os.Mkdir("a.json", 0o700))
		expect("none", "is a directory")
		require.NoError(t, os.Remove("a.json"))
		require.NoError(t, os.Rename("saved", "a.json"))
		expect("a.json:0=a", "")

		require.NoError(t, os.RemoveAll("dir"))
		write("dir", "")
		expect("none", "dir/*.json: ")
		require.NoError(t, os.Remove("dir"))
		expect("dir/b.json:0=", "")

		write("a.json", "[\n{")
		expect("none", "a.json:2:1: the file is truncated")
		stop()
		expect("none", "")
	})
}

// Kinds of discovery that use HTTP accept a byte-order mark in a token file.
func TestTokenFileWithByteOrderMark(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("token", []byte("\ufeffs3cret\r\n"), 0o600))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Connection", "close")
		fmt.Fprintf(w, `[{"targets": [%q]}]`, r.Header.Get("Authorization"))
	}))
	defer server.Close()
	var configs discovery.Configs
	require.NoError(t, yamlv2.UnmarshalStrict([]byte("http_sd_configs: [{url: '"+server.URL+"', bearer_token_file: token}]"), &configs))
	updates := make(chan []*targetgroup.Group)
	go New(configs[0], Options{}).Run(t.Context(), updates)
	require.EqualValues(t, "Bearer s3cret", (<-updates)[0].Targets[0]["__address__"])
}
