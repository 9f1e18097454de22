package main

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// ruleAPI is a server that stores groups like the rule API: by namespace, then by name.
type ruleAPI struct {
	mu     sync.Mutex
	groups map[string]map[string]map[string]any
	full   bool
}

func (a *ruleAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	namespace, group := r.PathValue("namespace"), r.PathValue("group")
	there := a.groups[namespace][group] != nil || group == "" && len(a.groups[namespace]) > 0 ||
		namespace == "" && len(a.groups) > 0
	switch {
	case r.Method == http.MethodPost && a.full:
		http.Error(w, "too many groups", http.StatusUnprocessableEntity)
	case r.Method == http.MethodPost:
		text, _ := io.ReadAll(r.Body)
		var g map[string]any
		if err := yaml.Unmarshal(text, &g); err != nil || r.Header.Get("Content-Type") != "application/yaml" {
			http.Error(w, "no group", http.StatusBadRequest)
			return
		}
		if a.groups[namespace] == nil {
			a.groups[namespace] = map[string]map[string]any{}
		}
		for _, name := range []string{"global", "partial_response"} {
			if r.URL.Query().Get(name) == "true" {
				g[name] = true
			}
		}
		a.groups[namespace][g["name"].(string)] = g
		w.WriteHeader(http.StatusAccepted)
	case !there:
		http.Error(w, "no rule groups found", http.StatusNotFound)
	case r.Method == http.MethodDelete:
		maps.DeleteFunc(a.groups[namespace], func(name string, _ map[string]any) bool { return group == "" || group == name })
		if len(a.groups[namespace]) == 0 {
			delete(a.groups, namespace)
		}
		w.WriteHeader(http.StatusAccepted)
	case group != "":
		_ = yaml.NewEncoder(w).Encode(a.groups[namespace][group])
	default:
		all := map[string][]any{}
		for ns, groups := range a.groups {
			for _, g := range groups {
				if namespace == "" || ns == namespace {
					all[ns] = append(all[ns], g)
				}
			}
		}
		_ = yaml.NewEncoder(w).Encode(all)
	}
}

func startRuleAPI(t *testing.T) (*ruleAPI, string) {
	a, mux := &ruleAPI{groups: map[string]map[string]map[string]any{}}, http.NewServeMux()
	for _, pattern := range []string{
		"GET /config/v1/rules", "GET /config/v1/rules/{namespace}", "GET /config/v1/rules/{namespace}/{group}",
		"POST /config/v1/rules/{namespace}", "DELETE /config/v1/rules/{namespace}", "DELETE /config/v1/rules/{namespace}/{group}",
	} {
		mux.Handle(pattern, a)
	}
	s := httptest.NewServer(mux)
	t.Cleanup(func() {
		http.DefaultTransport.(*http.Transport).CloseIdleConnections()
		s.CloseClientConnections()
		s.Close()
	})
	return a, s.URL
}

func TestRuleAPICommands(t *testing.T) {
	api, url := startRuleAPI(t)
	rules := func(args ...string) (int, string, string) {
		return do(append([]string{"rules", args[0], "--url=" + url}, args[1:]...)...)
	}
	code, out, errOut := rules("list")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, "NAMESPACE  GROUP  RULES  INTERVAL\n", out)

	code, out, errOut = rules("load", "--namespace=site a", "testdata/rules/site.rules.yml")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, "testdata/rules/site.rules.yml: group requests is loaded\ntestdata/rules/site.rules.yml: group health is loaded\n", out)
	code, _, errOut = rules("load", "--namespace=b", "testdata/rules/clash.rules.yml")
	require.Equal(t, 0, code, errOut)

	_, out, _ = rules("list", "b")
	require.Equal(t, "NAMESPACE  GROUP  RULES  INTERVAL\nb          clash  2      default\n", out)
	_, out, _ = rules("list", "site a")
	require.Contains(t, out, "site a     requests  2      30s\n")

	code, out, errOut = rules("get", "site a", "requests")
	require.Equal(t, 0, code, errOut)
	path := filepath.Join(t.TempDir(), "again.yml")
	require.NoError(t, os.WriteFile(path, []byte("groups:\n  - "+strings.ReplaceAll(strings.TrimSpace(out), "\n", "\n    ")), 0o600))
	code, out, errOut = do("check", "rules", path)
	require.Equal(t, 0, code, errOut)
	require.Contains(t, out, ": 2 rules found")

	code, _, errOut = rules("get", "site a", "none")
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: there is no group \"none\" in namespace \"site a\"\n", errOut)
	code, _, errOut = rules("delete", "none")
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: namespace \"none\" has no groups\n", errOut)
	code, out, errOut = rules("delete", "site a", "requests")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, "deleted\n", out)
	require.Len(t, api.groups["site a"], 1)
	code, _, errOut = rules("delete", "site a")
	require.Equal(t, 0, code, errOut)
	require.NotContains(t, api.groups, "site a")

	code, _, errOut = rules("load", "--namespace=x", "testdata/rules/site.rules.yml", "testdata/rules/broken.rules.yml")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "testdata/rules/broken.rules.yml:5:15: ")
	require.NotContains(t, api.groups, "x", "nothing is loaded if one file is invalid")
	code, _, errOut = rules("load", "--namespace=x", "testdata/rules/clash.rules.yml", "testdata/rules/clash.rules.yml")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, `group "clash" is in `)
	code, _, errOut = rules("list", "..")
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: \"..\" can't be used in a URL\n", errOut)
	api.full = true
	code, _, errOut = rules("load", "--namespace=x", "testdata/rules/clash.rules.yml")
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: group \"clash\": "+url+" answered 422 Unprocessable Entity: too many groups (0 of 1 groups are loaded)\n", errOut)
}

func TestLoadGlobalRules(t *testing.T) {
	_, url := startRuleAPI(t)
	load := func(namespace string, flags ...string) string {
		_, _, errOut := do(append([]string{"rules", "load", "--url=" + url, "--namespace=" + namespace, "testdata/rules/clash.rules.yml"}, flags...)...)
		return errOut
	}
	require.Contains(t, load("a", "--partial-response"), "requires --global")
	require.Empty(t, load("a", "--global")+load("b", "--global", "--partial-response")+load("c", "--no-global"))
	_, out, _ := do("rules", "list", "--url="+url)
	require.Equal(t, `NAMESPACE  GROUP  RULES  INTERVAL  REGIONS
a          clash  2      default   all
b          clash  2      default   all (partial)
c          clash  2      default   local
`, out)
}

func TestRulesListWithAWrongPath(t *testing.T) {
	p := servingWithoutOwnMetrics(t, "")
	code, _, errOut := do("rules", "list", "--url="+p.url)
	require.Zero(t, code, errOut)

	code, out, errOut := do("rules", "list", "--url="+p.url+"/api/v1/write")
	require.Equal(t, 1, code)
	require.Empty(t, out)
	require.Contains(t, errOut, "404")
}

// promtool runs Debian's promtool, and returns whether it succeeded, and its output.
func promtool(t *testing.T, args ...string) (content bool, said string) {
	t.Helper()
	path := testenv.Program(t, "promtool")
	out, err := exec.Command(path, args...).CombinedOutput()
	return err == nil, string(out)
}

// Each test file has the result that its name says, with our command and with promtool.
func TestRulesTestVerdicts(t *testing.T) {
	testenv.NoRace(t)
	files, err := filepath.Glob("testdata/rules/*_test.yml")
	require.NoError(t, err)
	newer, err := filepath.Glob("testdata/rules/newer/*_test.yml") // Debian's promtool is too old for these.
	require.NoError(t, err)
	require.NotEmpty(t, files)
	require.NotEmpty(t, newer)
	for _, f := range append(files, newer...) {
		t.Run(filepath.Base(f), func(t *testing.T) {
			t.Parallel()
			good := strings.HasPrefix(filepath.Base(f), "good_")
			code, out, errOut := do("rules", "test", f)
			require.Equal(t, good, code == 0, "%s%s", out, errOut)
			require.Equal(t, good, !strings.Contains(errOut, "FAILED"))
			require.Equal(t, good, strings.Contains(out, "SUCCESS"))
			if filepath.Base(filepath.Dir(f)) == "newer" {
				return
			}
			content, said := promtool(t, "test", "rules", f)
			require.Equal(t, good, content, said)
		})
	}
}

func TestRulesTestOutput(t *testing.T) {
	code, _, errOut := do("rules", "test", "testdata/rules/bad_alerts_test.yml", "testdata/rules/bad_value_test.yml")
	require.Equal(t, 1, code)
	require.Equal(t, `  FAILED:
    name: wrong,
    alertname: InstanceDown, time: 5m, 
        exp:[
            0:
              Labels:{alertname="InstanceDown", instance="a", job="web", severity="page"}
              Annotations:{summary="b of web is down", value="0"}
            ], 
        got:[
            0:
              Labels:{alertname="InstanceDown", instance="a", job="web", severity="page"}
              Annotations:{summary="a of web is down", value="0"}
            ]

  FAILED:
    expr: "x", time: 2m,
        exp: {__name__="x"} 2E+00
        got: {__name__="x"} 3E+00

`, errOut)
	_, said := promtool(t, "test", "rules", "testdata/rules/bad_alerts_test.yml", "testdata/rules/bad_value_test.yml")
	for line := range strings.Lines(errOut) {
		require.Contains(t, said, strings.TrimSpace(line))
	}
}

func TestRulesTestRun(t *testing.T) {
	code, out, errOut := do("rules", "test", "--run=^other$", "--run=none", "testdata/rules/bad_alerts_test.yml")
	require.Equal(t, 0, code, errOut)
	require.Contains(t, out, "SUCCESS")
	code, _, _ = do("rules", "test", "--run=^wrong$", "testdata/rules/bad_alerts_test.yml")
	require.Equal(t, 1, code)
	code, _, errOut = do("rules", "test", "--run=(", "testdata/rules/bad_alerts_test.yml")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "--run: ")
}

// Rules that need a feature are valid if it is enabled, as for promtool.
func TestRulesWithFeatures(t *testing.T) {
	config := filepath.Join(t.TempDir(), "barograph.yml")
	rules, err := filepath.Abs("testdata/rules/features.rules.yml")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(config, []byte("rule_files: ["+rules+"]\n"), 0o600))
	for _, args := range [][]string{
		{"check", "rules", "testdata/rules/features.rules.yml"},
		{"check", "config", config},
		{"rules", "test", "testdata/rules/bad_features_test.yml"},
	} {
		code, _, errOut := do(args...)
		require.Equal(t, 1, code, args)
		require.Contains(t, errOut, "mad_over_time", args)
		code, _, errOut = do(append(args, "--enable-feature=promql-experimental-functions")...)
		require.Equal(t, 0, code, "%v: %s", args, errOut)
	}
}
