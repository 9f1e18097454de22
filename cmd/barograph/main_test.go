package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

// binaryDir holds the program during the tests.
var binaryDir string

var buildBinary = sync.OnceValues(func() ([]byte, error) {
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", filepath.Join(binaryDir, "barograph"), ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // As in releases.
	return build.CombinedOutput()
})

// binary returns the path of the program, which the first call builds. Signals, locks and exit codes need a process.
func binary(t *testing.T) string {
	t.Helper()
	out, err := buildBinary()
	require.NoError(t, err, "build barograph: %s", out)
	return filepath.Join(binaryDir, "barograph")
}

func TestMain(m *testing.M) { os.Exit(testMain(m)) }

func testMain(m *testing.M) int {
	dir, err := os.MkdirTemp("", "barograph-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binaryDir = dir
	for _, name := range []string{cli.EnvURL, cli.EnvToken, cli.EnvTokenFile, cli.EnvUser, cli.EnvPassword, cli.EnvTenant} {
		if err := os.Unsetenv(name); err != nil { // The tests must not reach the developer's own server.
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	code := m.Run()
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return code
}

// do runs a command line in this process.
func do(args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	code = run(args, cli.Streams{Out: &out, Err: &errs})
	return code, out.String(), errs.String()
}

func TestHelpIsPrintedOnce(t *testing.T) {
	for _, args := range [][]string{nil, {"--help"}, {"-h"}, {"help"}, {"help", "query"}, {"query", "--help"}, {"serve", "--help"}} {
		code, out, errOut := do(args...)
		require.Zero(t, code, "%q", args)
		require.Equal(t, 1, strings.Count(out+errOut, "usage: barograph"), "%q", args)
	}
}

func TestCommandLine(t *testing.T) {
	for _, tc := range []struct {
		args        []string
		code        int
		out, errOut string
	}{
		{[]string{"version"}, 0, "barograph, version", ""},
		{[]string{"--version"}, 0, "barograph, version", ""},
		{[]string{"--help"}, 0, "A Prometheus-compatible time-series database.", ""},
		{[]string{"serve", "--help"}, 0, "--storage.path", ""},
		{[]string{"serve", "--query.timeout=2min", "--help"}, 2, "--storage.path", "2min"},
		{[]string{"serve", "--config.auto-reload", "--config.auto-reload", "--help"}, 2, "--storage.path", "cannot be repeated"},
		{[]string{"check", "config", "--help"}, 0, "Configuration files to check. Use - for standard input.", ""},
		{nil, 0, "Running a node:\n  serve ", ""},
		{[]string{"query"}, 2, "", "barograph: must select a subcommand of 'query'"},
		{[]string{"fly"}, 2, "", `barograph: expected command but got "fly"`},
		{[]string{"serve", "--wings"}, 2, "", "barograph: unknown long flag '--wings'"},
		{[]string{"serve", "--storage.retention=long"}, 2, "", `"long" is not a duration`},
		{[]string{"serve", "--storage.retention-size=big"}, 2, "", `"big" is not a size`},
		{[]string{"serve", "--storage.wal-sync=maybe"}, 2, "", "batch"},
		{[]string{"serve", "--query.max-concurrency=-1"}, 1, "", "barograph: --query.max-concurrency must not be negative"},
		{[]string{"serve", "--config.file=/does/not/exist"}, 1, "", "barograph: read the configuration (--config.file): open /does/not/exist: no such file or directory\n"},
		{[]string{"serve", "--web.config.file=/does/not/exist"}, 1, "", "barograph: --web.config.file=/does/not/exist: "},
		{[]string{"serve", "--web.listen-address=nonsense"}, 1, "", "barograph: --web.listen-address=nonsense: "},
		{[]string{"query", "instant", "--url=localhost", "up"}, 1, "", `barograph: --url: "localhost" is not the address of a server`},
		{[]string{"query", "instant", "--time=noon", "up"}, 1, "", `barograph: --time: "noon" is neither RFC 3339 nor seconds`},
		{[]string{"query", "range", "--start=2", "--end=1", "up"}, 1, "", "barograph: --end is before --start"},
		{[]string{"query", "range", "--step=0", "up"}, 1, "", `barograph: --step: "0" is not a duration`},
		{[]string{"import", "/does/not/exist"}, 1, "", "barograph: import: open /does/not/exist"},
		{[]string{"import", "--label=x", os.DevNull}, 1, "", `barograph: --label: "x" is not name=value`},
	} {
		code, out, errOut := do(tc.args...)
		require.Equal(t, tc.code, code, "%q: %s", tc.args, errOut)
		require.Contains(t, out, tc.out, "%q", tc.args)
		require.Contains(t, errOut, tc.errOut, "%q", tc.args)
	}
}

func TestErrorOfClientsFileNamesTheCause(t *testing.T) {
	path := filepath.Join(t.TempDir(), "client.yml")
	require.NoError(t, os.WriteFile(path, []byte("basic_auth:\n\tusername: a\n"), 0o600))
	code, _, errOut := do("query", "instant", "--http.config.file="+path, "up")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, path+":2: ")
	require.Contains(t, errOut, "indented by a tab")
}

// answering starts a server that answers each request with text, and passes the request to look. It returns the URL.
func answering(t *testing.T, status int, text string, look func(*http.Request)) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		look(r)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, text)
	}))
	t.Cleanup(func() {
		http.DefaultTransport.(*http.Transport).CloseIdleConnections()
		s.CloseClientConnections()
		s.Close()
	})
	return s.URL
}
