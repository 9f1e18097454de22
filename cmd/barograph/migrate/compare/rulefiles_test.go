package compare

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func TestRuleFilesOfOtherPrograms(t *testing.T) {
	const group = "{name: g, rules: [{alert: Down, expr: up == 0}]}"
	for name, text := range map[string]string{
		"Prometheus":             "groups: [" + group + "]",
		"a byte-order mark":      "\ufeffgroups:\r\n- " + group + "\r\n",
		"vmalert":                "groups: [{name: g, type: prometheus, concurrency: 2, rules: [{alert: Down, expr: up == 0, debug: true}]}]",
		"Thanos":                 "groups: [{name: g, partial_response_strategy: warn, rules: [{alert: Down, expr: up == 0}]}]",
		"mimirtool":              "namespace: shop\ngroups: [" + group + "]",
		"the rule API":           "2024: [" + group + "]",
		"a PrometheusRule":       "kind: ClusterRole\nrules: [{verbs: [get]}]\n---\nkind: PrometheusRule\nspec: {groups: [" + group + "]}",
		"a ConfigMap":            "kind: ConfigMap\ndata:\n  a.yml: |\n    groups: [" + group + "]\n",
		"a group without a name": "groups: [{rules: [{alert: Down, expr: up == 0}]}]",
		"a list from kubectl":    `{"items": [{"spec": {"groups": [{"name": "g", "rules": [{"alert": "Down", "expr": "up == 0\n"}]}]}}]}`,
	} {
		path := filepath.Join(t.TempDir(), "rules")
		writeFile(t, path, text)
		queries, err := ReadRules(path)
		require.NoError(t, err, name)
		require.Equal(t, []Query{{Where: path + ": rule Down", Text: "up == 0", Alert: true}}, queries, name)
	}
}

func TestRulesThatCannotBeCompared(t *testing.T) {
	for text, want := range map[string]string{
		"":           "there are no rules",
		"groups: []": "there are no rules",
		"groups: [{name: g, rules: [{record: a, exp: up}]}]":               "has no expr",
		"groups: [{name: g, type: vlogs, rules: [{alert: A, expr: '*'}]}]": `the type "vlogs"`,
	} {
		path := filepath.Join(t.TempDir(), "rules.yml")
		writeFile(t, path, text)
		queries, err := ReadRules(path)
		require.NoError(t, err, text)
		require.Len(t, queries, 1, text)
		require.Contains(t, queries[0].Skipped, want)
	}

	path := filepath.Join(t.TempDir(), "broken.yml")
	writeFile(t, path, "groups: [")
	_, err := ReadRules(path)
	require.ErrorContains(t, err, "broken.yml: yaml: line 1")
}

func TestRuleDirectoriesAndGlobs(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a.yml", "team/b.yaml", "..data/a.yml", "notes.txt"} {
		writeFile(t, filepath.Join("rules", name), "groups: [{name: g, rules: [{record: r, expr: 1}]}]")
	}
	writeFile(t, "rules/kustomization.yaml", "resources: [a.yml]")

	first, second := Query{Where: "rules/a.yml: rule r", Text: "1"}, Query{Where: "rules/team/b.yaml: rule r", Text: "1"}
	for path, want := range map[string][]Query{"rules": {first, second}, "rules/*.yml": {first}, "rules/t*": {second}} {
		queries, err := ReadRules(path)
		require.NoError(t, err, path)
		require.Equal(t, want, queries, path)
	}
	_, err := ReadRules("rules/*.json")
	require.ErrorIs(t, err, os.ErrNotExist)

	require.NoError(t, os.Symlink("..", "rules/team/loop"))
	_, err = ReadRules("rules")
	require.ErrorContains(t, err, "loop of links")
}
