package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

const scalarAnswer = `{"status":"success","data":{"resultType":"scalar","result":[1,"1"]}}`

func fileWith(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestCredentialPrecedence(t *testing.T) {
	var got atomic.Value
	server := answering(t, http.StatusOK, scalarAnswer, func(r *http.Request) {
		sent := r.Header.Get("Authorization")
		if user, password, ok := r.BasicAuth(); ok {
			sent = user + ":" + password
		}
		got.Store(sent + r.Header.Get("X-Scope-OrgID"))
	})
	withUser := strings.Replace(server, "//", "//u:hunter2@", 1)
	file, config := fileWith(t, "\ufefffile\r\n"), "--http.config.file="+fileWith(t, "authorization: {credentials: config}")
	type env map[string]string
	for name, c := range map[string]struct {
		env        env
		flag       string
		sent, fail string
	}{
		"none":                {},
		"token":               {env: env{cli.EnvToken: "env\n"}, sent: "Bearer env"},
		"token file":          {env: env{cli.EnvTokenFile: file}, sent: "Bearer file"},
		"password":            {env: env{cli.EnvUser: "a", cli.EnvPassword: "b"}, sent: "a:b"},
		"tenant":              {env: env{cli.EnvTenant: "a"}, flag: "--tenant=b", sent: "b"},
		"flag for the file":   {env: env{cli.EnvToken: "env"}, flag: "--token-file=" + file, sent: "Bearer file"},
		"flag for the URL":    {env: env{cli.EnvURL: "wrong", cli.EnvToken: "env"}, flag: "--url=" + withUser, sent: "u:hunter2"},
		"configuration":       {env: env{cli.EnvURL: withUser, cli.EnvToken: "env"}, flag: config, sent: "Bearer config"},
		"only TLS configured": {env: env{cli.EnvToken: "env"}, flag: "--http.config.file=" + fileWith(t, "tls_config: {}"), sent: "Bearer env"},
		"two kinds":           {env: env{cli.EnvToken: "hunter2", cli.EnvPassword: "hunter2"}, fail: "set only one of"},
		"no user":             {env: env{cli.EnvPassword: "hunter2"}, fail: "set both"},
		"token as file":       {env: env{cli.EnvTokenFile: "hunter2"}, fail: "BAROGRAPH_TOKEN_FILE must name a file"},
		"invalid token":       {env: env{cli.EnvToken: "hunter2\nx"}, fail: "invalid header"},
		"invalid URL":         {env: env{cli.EnvURL: "htp://u:hunter2@host"}, fail: `BAROGRAPH_URL: "htp://xxxxx@host"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(cli.EnvURL, server)
			for k, v := range c.env {
				t.Setenv(k, v)
			}
			code, out, errOut := do(append([]string{"query", "instant", "1"}, strings.Fields(c.flag)...)...)
			require.NotContains(t, out+errOut, "hunter2")
			if c.fail != "" {
				require.Equal(t, 1, code)
				require.Contains(t, errOut, c.fail)
				return
			}
			require.Zero(t, code, errOut)
			require.Equal(t, c.sent, got.Load())
		})
	}
	require.Equal(t, " --url="+server, (&clusterClient{Target: &cli.Target{URL: withUser}}).flags())
}

// Another port of the same host is another server.
func TestRedirectDropsCredentials(t *testing.T) {
	var first, second atomic.Value
	other := answering(t, http.StatusUnauthorized, "", func(r *http.Request) { second.Store(r.Header.Get("Authorization") + r.Header.Get("X-Key")) })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/moved" {
			http.Redirect(w, r, "/moved", http.StatusTemporaryRedirect)
			return
		}
		first.Store(r.Header.Get("Authorization") + r.Header.Get("X-Key"))
		http.Redirect(w, r, other, http.StatusTemporaryRedirect)
	}))
	defer server.Close()
	t.Setenv(cli.EnvToken, "secret")
	code, _, errOut := do("rules", "list", "--url="+server.URL, "--http.config.file="+fileWith(t, "http_headers: {X-Key: {secrets: [key]}}"))
	require.Equal(t, 1, code)
	require.Equal(t, "Bearer secretkey", first.Load())
	require.Equal(t, "", second.Load())
	require.Contains(t, errOut, "redirected to "+other+" without credentials")
}

func TestDenialIsOneLineAndNotRetried(t *testing.T) {
	rules := fileWith(t, "groups: [{name: g, rules: [{record: r, expr: up}]}]")
	groups := fileWith(t, `{"status":"success","data":[{"labels":{"job":"a"}},{"labels":{"job":"b"}}]}`)
	for status, want := range map[int]string{
		http.StatusUnauthorized: "no role (check the credentials in the URL)",
		http.StatusForbidden:    "no role (use another user's credentials, or change this user in barograph.access)",
	} {
		var requests atomic.Int64
		server := answering(t, status, `{"status":"error","error":"no\nrole"}`, func(*http.Request) { requests.Add(1) })
		flag := "--url=" + strings.Replace(server, "//", "//u:hunter2@", 1)
		for _, args := range [][]string{
			{"query", "instant", "up"},
			{"rules", "list"},
			{"rules", "load", "--namespace=n", rules},
			{"cluster", "status", "--watch"},
			{"backup", "now"},
			{"import", fileWith(t, "a 1\n")},
			{"import", groups},
		} {
			requests.Store(0)
			code, out, errOut := do(append(args, flag)...)
			require.Equal(t, 1, code, args)
			require.Empty(t, out, args)
			require.Equal(t, 1, strings.Count(errOut, "\n"), errOut)
			require.Contains(t, errOut, want)
			require.NotContains(t, errOut, "hunter2")
			require.EqualValues(t, 1, requests.Load(), args)
		}

		// A backfill gets past the configuration, which only administrators may read.
		requests.Store(0)
		code, _, errOut := do("rules", "backfill", flag, "--start=0", "--end=600", rules)
		require.Equal(t, 1, code)
		require.Contains(t, errOut, "may not read the server's configuration")
		require.Contains(t, errOut, want)
		require.EqualValues(t, 2, requests.Load())
	}
}

func TestRulesOfOwners(t *testing.T) {
	var owner atomic.Value
	server := answering(t, http.StatusOK, "n: [{name: a}, {name: b, owner: shop}]", func(r *http.Request) { owner.Store(r.URL.Query().Get("owner")) })
	code, out, errOut := do("rules", "list", "--url="+server)
	require.Zero(t, code, errOut)
	require.Equal(t, "*", owner.Load())
	require.Equal(t, ""+
		"NAMESPACE  GROUP  RULES  INTERVAL  OWNER\n"+
		"n          a      0      default   -\n"+
		"n          b      0      default   shop\n", out)
	code, _, errOut = do("rules", "delete", "--url="+server, "--owner=shop/eu", "n")
	require.Zero(t, code, errOut)
	require.Equal(t, "shop/eu", owner.Load())
}
