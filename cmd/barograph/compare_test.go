package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

func TestCompareKeepsCredentialsApart(t *testing.T) {
	// serve starts a server with one series, which expects these values of Authorization, X-Scope-OrgID and X-Key.
	serve := func(want ...string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			assert.Equal(t, want, []string{r.Header.Get("Authorization"), r.Header.Get("X-Scope-OrgID"), r.Header.Get("X-Key")}, r.URL.Path)
			if strings.HasSuffix(r.URL.Path, "/values") {
				fmt.Fprint(w, `{"status":"success","data":["m"]}`)
				return
			}
			fmt.Fprint(w, `{"status":"success","data":{"result":[{"metric":{},"value":[1,"1"]}]}}`)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	compare := func(args ...string) {
		code, out, errOut := do(append([]string{"compare", "--start=100", "--end=200"}, args...)...)
		require.Zero(t, code, out+errOut)
		require.NotContains(t, out+errOut, "secret")
	}

	t.Setenv(cli.EnvToken, "node-secret")
	compare("--tenant=a", "--url="+serve("Bearer node-secret", "a", ""), serve("", "", ""))

	t.Setenv(cli.EnvToken, "")
	t.Setenv("BAROGRAPH_SOURCE_TOKEN", "source-secret")
	compare("--source.tenant=b", "--source.header=X-Key:secret", "--url="+serve("", "", ""), serve("Bearer source-secret", "b", "secret"))

	withUser := strings.Replace(serve("Basic dXNlcjpzZWNyZXQ=", "", ""), "://", "://user:secret@", 1)
	compare("--url="+serve("", "", ""), withUser)
}

func TestCompareRejectsBadFlags(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") }))
	defer server.Close()
	for flag, want := range map[string]string{
		"--match=up{":            "--match",
		"--label=a":              "is not name=value",
		"--drop-label=__name__":  "cannot be dropped",
		"--end=yesterday":        "--end",
		"--points=0":             "at least 1",
		"--rules=none.yml":       "--rules",
		"--dashboard=compare.go": "not a dashboard",
	} {
		code, _, errOut := do("compare", "--url="+server.URL, flag, server.URL)
		require.Equal(t, 1, code, flag)
		require.Contains(t, errOut, want)
	}
}
