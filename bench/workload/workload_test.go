package workload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

var examples = map[string]string{"cluster": "east", "namespace": "shop", "workload": "cart", "pod": "cart-0", "instance": "n1"}

func TestBuiltinQueriesAreValid(t *testing.T) {
	seen := map[string]bool{}
	for _, q := range Builtin(examples) {
		_, err := parser.NewParser(parser.Options{}).ParseExpr(q.Expr)
		require.NoError(t, err, q.Name)
		require.NotRegexp(t, reference, q.Expr)
		require.False(t, seen[string(q.Kind)+q.Name], "%s is named twice", q.Name)
		seen[string(q.Kind)+q.Name] = true
	}
}

const (
	rulesText = `groups:
- name: plain
  rules:
  - record: total
    expr: |
      sum(up)
---
kind: PrometheusRule
spec:
  groups:
  - name: manifest
    rules:
    - {alert: Down, expr: up == 0}
`
	dashboardText = `{
"templating": {"list": [{"name": "top", "current": {"value": "5"}}]},
"panels": [
  {"title": "Row", "panels": [{"title": "Rate", "interval": "1m", "targets": [
    {"expr": "rate(m{namespace=\"${ns}\", code=~\"$code\"}[$__rate_interval])"},
    {"expr": "hidden", "hide": true}]}]},
  {"title": "Top", "targets": [{"expr": "topk([[top]], m)", "instant": true}, {"expr": "topk($top, m)", "instant": true}]},
  {"title": "Logs", "targets": [{"expr": "{app=\"x\"} |= \"error\""}]}
]}`
)

func readFiles(t *testing.T, files map[string]string) ([]Query, []string, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return Read([]string{dir}, examples)
}

func TestRead(t *testing.T) {
	for name, save := range map[string]func(string) string{
		"clean":        func(s string) string { return s },
		"BOM and CRLF": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"UTF-16":       func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
	} {
		t.Run(name, func(t *testing.T) {
			queries, skipped, err := readFiles(t, map[string]string{"a.yml": save(rulesText), "b.JSON": save(dashboardText), "._b.json": "\x00"})
			require.NoError(t, err)
			require.Equal(t, []Query{
				{Kind: Rule, Name: "a.yml: total", Expr: "sum(up)\n"},
				{Kind: Rule, Name: "a.yml: Down", Expr: "up == 0"},
				{Kind: Graph, Name: "b.JSON: Rate", Expr: `rate(m{namespace="shop", code=~".*"}[4m])`, Step: time.Minute},
				{Kind: Table, Name: "b.JSON: Top", Expr: "topk(5, m)", Step: defaultStep},
			}, queries)
			require.Len(t, skipped, 1)
			require.Contains(t, skipped[0], "b.JSON: Logs")
		})
	}
}

func TestReadNamesTheCause(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"a.json", "{\n\"panels\": [,]}", "a.json: not a Grafana dashboard: line 2"},
		{"a.yaml", "groups:\n\t- name: x\n", "a.yaml:2"},
		{"a.yaml", "kind: Service\n", "no valid queries"},
		{"a.txt", "", "has no rule files"},
	} {
		_, _, err := readFiles(t, map[string]string{c.file: c.text})
		require.ErrorContains(t, err, c.want)
	}
}
