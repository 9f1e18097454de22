package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

func filesWithPitfalls(t *testing.T) {
	t.Helper()
	folder(t, map[string]string{
		"prometheus.yml": "rule_files: [a.rules]",
		"a.rules": `groups: [{name: g, rules: [{alert: Server, expr: prometheus_ready == 0}, {alert: Slow, expr: 'took_bucket{le="1"}'},
  {alert: Typo, expr: upp or up or ALERTS}]}]`,
		"board.json": "\ufeff" + `{"panels": [{"title": "Took", "targets": [{"expr": "took_bucket{le=\"1\",job=\"$job\"}"}, {"expr": "upp"}]}]}`,
	})
}

func TestCheckWarnsOfPitfalls(t *testing.T) {
	filesWithPitfalls(t)
	for _, args := range [][]string{{"check", "rules", "a.rules"}, {"check", "config", "prometheus.yml"}} {
		code, out, errs := do(args...)
		require.Zero(t, code, errs)
		require.Contains(t, out, "a.rules: warning: rule Server: prometheus_ready is a metric of Prometheus itself")
		require.Contains(t, out, `a.rules: warning: rule Slow: le="1" does not match`)
		require.NotContains(t, out, "Typo")
	}
	code, out, errs := do("check", "dashboards", "a.rules", "missing.json", "board.json")
	require.Equal(t, 1, code)
	require.Contains(t, errs, "a.rules: not a dashboard")
	require.Contains(t, errs, "missing.json")
	require.Contains(t, out, `board.json: warning: panel "Took": le="1" does not match`)
}

func TestCheckAsksANode(t *testing.T) {
	filesWithPitfalls(t)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data := `[]`
		if r.URL.Path == "/api/v1/status/empty" {
			data = `{"selectors": [{"text": "There is no such metric."}]}`
		} else if selector := r.FormValue("match[]"); selector == "up" || selector == "prometheus_ready" {
			data = `[{"__name__": "` + selector + `"}]`
		}
		_, _ = io.WriteString(w, `{"status": "success", "data": `+data+`}`)
	}))
	defer s.Close()
	code, out, errs := do("check", "rules", "--url="+s.URL, "a.rules")
	require.Zero(t, code, errs)
	require.Contains(t, out, "rule Typo: upp matches no series. There is no such metric.")
	require.Contains(t, out, `rule Slow: le="1" does not match`)
	require.Equal(t, 2, strings.Count(out, "warning"), out)
	_, out, _ = do("check", "dashboards", "--url="+s.URL, "board.json")
	require.Contains(t, out, `panel "Took": upp matches no series.`)

	unreachable := "http://" + loopback.Address()
	code, _, errs = do("check", "rules", "--url="+unreachable, "a.rules")
	require.Equal(t, 1, code)
	require.Contains(t, errs, unreachable)
}
