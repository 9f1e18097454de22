//go:build !race

package e2e

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/querier/usage"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var costRuns = flag.Int("cost.runs", 0, "number of alternating runs in TestCostOfRules, which is skipped if it is 0")

// expressionsIn returns the values of all keys expr in YAML or JSON files, with values for the variables of dashboards.
func expressionsIn(t *testing.T, paths ...string) (all []string) {
	variables, other := strings.NewReplacer("$__rate_interval", "1m", "$__range", "1m", "$__interval", "1m"), regexp.MustCompile(`=~?"\$\{?\w+\}?"`)
	var visit func(n *yaml.Node)
	visit = func(n *yaml.Node) {
		for i, child := range n.Content {
			if n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Value == "expr" {
				all = append(all, other.ReplaceAllString(variables.Replace(child.Value), `=~".*"`))
			}
			visit(child)
		}
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		var doc yaml.Node
		require.NoError(t, yaml.Unmarshal(text, &doc))
		visit(&doc)
	}
	return all
}

// Two nodes get the same metrics of a real node_exporter, and one of them follows the suggestions of barograph usage. The exporter's
// response is frozen, so that their results can be equal.
func TestDroppingUnusedMetricsChangesNoResult(t *testing.T) {
	testenv.Long(t)
	beside(t)
	prometheus, exporter := testenv.Program(t, "prometheus"), testenv.Program(t, "prometheus-node-exporter")
	dir, exporterAddr := t.TempDir(), loopback.Address()
	launch(t, "http://"+exporterAddr+"/", filepath.Join(dir, "node.log"), exporter, "--web.listen-address="+exporterAddr)
	frozen := ask(t, exporterAddr, "/metrics")
	job := fmt.Sprintf("scrape_configs:\n- job_name: node\n  static_configs: [{targets: [%q]}]\n", serveOn(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		_, _ = io.WriteString(w, frozen) // The scraper may be gone.
	})))
	docs, err := filepath.Abs("../../../docs")
	require.NoError(t, err)
	rules := []string{docs + "/examples/node.rules.yml", docs + "/examples/node.alerts.yml"}
	dashboards, err := filepath.Glob(docs + "/grafana/*.json")
	require.NoError(t, err)
	expressions := expressionsIn(t, slices.Concat(rules, dashboards)...)

	for _, source := range []string{"scraped", "received"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			startNode := func(name, suggestion string) (addr string) {
				addr, config := loopback.Address(), filepath.Join(dir, source+name+".yml")
				text := fmt.Sprintf("global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [%q, %q]\nbarograph: {self_scrape: {enabled: false}}\n", rules[0], rules[1])
				if source == "scraped" {
					text, suggestion = text+job, "  "+strings.ReplaceAll(suggestion, "\n", "\n  ")
				}
				require.NoError(t, os.WriteFile(config, []byte(text+suggestion), 0o600))
				barograph(t, filepath.Join(dir, source+name), addr, "--config.file="+config)
				if source == "received" {
					sender, config := loopback.Address(), config+".prometheus"
					text := fmt.Sprintf("global: {scrape_interval: 1s}\nremote_write: [{url: 'http://%s/api/v1/write', queue_config: {batch_send_deadline: 100ms}}]\n", addr)
					require.NoError(t, os.WriteFile(config, []byte(text+job), 0o600))
					launch(t, "http://"+sender+"/-/ready", config+".log", prometheus, "--config.file="+config, "--storage.tsdb.path="+config+".data", "--web.listen-address="+sender)
				}
				eventually(t, time.Minute, "three scrapes", func() bool {
					return strings.Contains(ask(t, addr, "/api/v1/query?query="+url.QueryEscape("count_over_time(up[1m])>2")), `"node"`)
				})
				return addr
			}
			report := func(addr string) (r usage.Report) {
				text, err := exec.CommandContext(t.Context(), binary, "usage", "--url=http://"+addr, "--format=json", "--window=1s").Output()
				require.NoError(t, err)
				require.NoError(t, json.Unmarshal(text, &r))
				return r
			}
			full := startNode("-full", "")
			before := report(full)
			require.Len(t, before.Suggestions, 1)
			require.Equal(t, source == "scraped", before.Suggestions[0].Job == "node")
			lean := startNode("-lean", before.Suggestions[0].YAML)
			after := report(lean)
			t.Logf("%d of %d series are left", after.Series, before.Series)
			require.Less(t, float64(after.Series), 0.7*float64(before.Series))
			require.Empty(t, after.Suggestions)

			differing, answered := "", 0
			defer func() {
				t.Logf("%d of %d expressions have a result; last difference: %s", answered, len(expressions), differing)
			}()
			eventually(t, 3*time.Minute, "the same results, once both have evaluated their rules", func() bool {
				at := fmt.Sprint("&time=", time.Now().Unix()-1)
				answered = 0
				return !slices.ContainsFunc(expressions, func(expr string) bool {
					path := "/api/v1/query?query=" + url.QueryEscape(`sort_desc(count_values without () ("result", `+expr+"\n))") + at
					want, got := strings.Split(ask(t, full, path), `{"metric"`), strings.Split(ask(t, lean, path), `{"metric"`)
					for _, parts := range [][]string{want, got} {
						for i := range parts {
							parts[i], _, _ = strings.Cut(parts[i], `"value"`)
						}
						slices.Sort(parts)
					}
					if len(want) > 1 {
						answered++
					}
					differing = fmt.Sprintf("%s: %.300q and %.300q", expr, want, got)
					return !slices.Equal(want, got)
				})
			})
			differing = "none"
			require.Greater(t, answered, 15)
			require.NotContains(t, ask(t, lean, "/api/v1/status/problems"), "relabel-")
		})
	}
}

// costLoad is a sender of 20,000 series in 500 metrics.
type costLoad struct {
	t     *testing.T
	nodes []string
	at    time.Time
	// The requests of a round, which are built once.
	requests [10]prompb.WriteRequest
}

func (l *costLoad) send(rounds int, step time.Duration) {
	for round := range rounds {
		l.at = l.at.Add(step)
		for request := range 10 {
			w := &l.requests[request]
			for i := request + 10*len(w.Timeseries); i < 20_000; i += 10 {
				w.Timeseries = append(w.Timeseries, prompb.TimeSeries{Labels: []prompb.Label{
					{Name: "__name__", Value: fmt.Sprint("node_some_metric_", i/40)},
					{Name: "env", Value: "prod"},
					{Name: "instance", Value: fmt.Sprint("host-", i%40, ":9100")},
					{Name: "job", Value: "node"},
					{Name: "pod_uid", Value: fmt.Sprint("uid-", i%40)},
				}, Samples: make([]prompb.Sample, 1)})
			}
			for i := range w.Timeseries {
				w.Timeseries[i].Samples[0] = prompb.Sample{Timestamp: l.at.UnixMilli(), Value: float64(i * round % 1000)}
			}
			body, err := w.Marshal()
			require.NoError(l.t, err)
			resp, err := client.Post("http://"+l.nodes[request%len(l.nodes)]+"/api/v1/write", "application/x-protobuf", bytes.NewReader(snappy.Encode(nil, body)))
			require.NoError(l.t, err)
			require.NoError(l.t, resp.Body.Close())
			require.Equal(l.t, http.StatusNoContent, resp.StatusCode)
		}
	}
}

func postTo(t *testing.T, addr, path string) {
	resp, err := client.Post("http://"+addr+path, "", http.NoBody)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Less(t, resp.StatusCode, 300, path)
}

// alternate logs the median and the largest ratio between the CPU that work takes with each variant, and without any.
func alternate(t *testing.T, what string, processes []*process, variants map[string]string, configure func(string), work func()) {
	cost := func(text string) (cpu time.Duration) {
		configure(text)
		for _, sign := range []time.Duration{-1, 1} {
			for _, p := range processes {
				used, _, _ := p.usage(t)
				cpu += sign * used
			}
			if sign < 0 {
				work()
			}
		}
		return cpu
	}
	ratios := map[string][]float64{}
	for range *costRuns {
		plain := cost("")
		for name, text := range variants {
			ratios[name] = append(ratios[name], float64(cost(text))/float64(plain))
		}
	}
	for name, all := range ratios {
		slices.Sort(all)
		t.Logf("%s, %s: median %.2f, from %.2f to %.2f", what, name, (all[len(all)/2]+all[(len(all)-1)/2])/2, all[0], all[len(all)-1])
	}
}

// TestCostOfRules measures the CPU of writes with receive_relabel_configs, and of queries with retention rules.
func TestCostOfRules(t *testing.T) {
	if *costRuns == 0 {
		t.Skip("it is a measurement; see -cost.runs")
	}
	drops, keeps := "receive_relabel_configs:\n", "barograph:\n  retention:\n    rules:\n"
	for i := range 100 { // None of them matches, which costs the most.
		drops += fmt.Sprintf("- {source_labels: [__name__], regex: 'node_other_%d_.*', action: drop}\n", i)
	}
	for i := range 20 {
		keeps += fmt.Sprintf("    - {match: '{__name__=~\"node_.*\", env=\"dev-%d\"}', keep: 1d}\n", i)
	}
	rewrites := `receive_relabel_configs:
- {source_labels: [instance], regex: '(.*):\d+', target_label: host}
- {regex: pod_uid, action: labeldrop}
- {source_labels: [env], target_label: environment}
- {regex: env, action: labeldrop}
- {source_labels: [job], target_label: job, action: uppercase}
`
	config := filepath.Join(t.TempDir(), "barograph.yml")
	flags := []string{"--config.file=" + config, "--web.enable-lifecycle"}
	reload := func(nodes []string, text string) {
		require.NoError(t, os.WriteFile(config, []byte(text), 0o600))
		for _, addr := range nodes {
			postTo(t, addr, "/-/reload")
		}
	}
	standalone := func(t *testing.T) ([]*process, []string) {
		addr := loopback.Address()
		return []*process{barograph(t, filepath.Join(t.TempDir(), "data"), addr, append(flags, "--web.enable-admin-api")...)}, []string{addr}
	}
	for _, size := range []int{1, 6} {
		t.Run(fmt.Sprint("writes/", size), func(t *testing.T) {
			reload(nil, "")
			var processes []*process
			l := &costLoad{t: t, at: time.Now().Add(-time.Minute)}
			if size == 1 {
				processes, l.nodes = standalone(t)
			} else {
				r := planRegion(t, size, flags...)
				r.start()
				for _, n := range r.nodes {
					processes, l.nodes = append(processes, n.process), append(l.nodes, n.web)
				}
			}
			alternate(t, fmt.Sprint(size, " nodes"), processes, map[string]string{"100 drop rules": drops, "5 rewriting rules": rewrites},
				func(text string) { reload(l.nodes, text); l.send(2, time.Millisecond) }, func() { l.send(150/min(size, 4), time.Millisecond) })
		})
	}
	t.Run("queries", func(t *testing.T) {
		reload(nil, "")
		processes, nodes := standalone(t)
		begin := time.Now().AddDate(0, 0, -5)
		(&costLoad{t: t, nodes: nodes, at: begin}).send(120, time.Hour-time.Minute)
		postTo(t, nodes[0], "/api/v1/admin/storage/seal")
		configure := func(text string) {
			reload(nodes, text)
			eventually(t, time.Minute, "the rules", func() bool {
				var status struct{ Data retentionrules.Status }
				require.NoError(t, json.Unmarshal([]byte(ask(t, nodes[0], retentionrules.StatusPath)), &status))
				if p := status.Data.Pending; p != nil {
					postTo(t, nodes[0], retentionrules.ConfirmPath+"?id="+p.ID)
				}
				return len(status.Data.Rules) > 0 == (text != "")
			})
		}
		alternate(t, "queries over five days", processes, map[string]string{"20 retention rules": keeps}, configure, func() {
			for i := range 300 {
				query := url.QueryEscape(fmt.Sprintf(`sum(last_over_time({__name__=~"node_some_metric_%d."}[3h]))`, 1+i%40))
				require.Contains(t, ask(t, nodes[0], fmt.Sprintf("/api/v1/query_range?query=%s&start=%d&end=%d&step=1h", query, begin.Unix(), time.Now().Unix())), "],[")
			}
		})
	})
}
