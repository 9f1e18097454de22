//go:build dist

package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	barographPath = flag.String("barograph", "", "a program with service discovery for Kubernetes, for the tests of `make operator-test`")
	operatorCRDs  = flag.String("crds", "", "the CRDs of prometheus-operator; default: those of its module, in the version of the program")
)

const (
	scrapeInterval = 2 * time.Second
	// The API server rejects loopback addresses in endpoints. These have an address for documentation, which relabelling replaces.
	endpointIP = "192.0.2.1"
	toLoopback = `{sourceLabels: [__address__], regex: '` + endpointIP + `:(.*)', targetLabel: __address__, replacement: '127.0.0.1:$1'}`
	// Every node scrapes a target on loopback for itself, unless its instance is set.
	asShared     = `{targetLabel: instance, replacement: shared}`
	monitoringV1 = "apiVersion: monitoring.coreos.com/v1\n"
)

func barographProgram(t *testing.T) string {
	if *barographPath == "" {
		t.Skip("runs in `make operator-test`")
	}
	path, err := filepath.Abs(*barographPath)
	require.NoError(t, err)
	return path
}

// stack is prometheus-operator with one Prometheus object.
type stack struct {
	*kubelet
	log   *requestLog
	token string // for the nodes, once they have users
}

// prometheus-operator replaces a Prometheus with a cluster, by the values file for kube-prometheus-stack.
func TestOperator(t *testing.T) {
	s := startStack(t)
	s.movesFromPrometheus()
	s.letsOtherPodsOnlyRead()
	s.followsMonitorsAndRules()
	s.survivesReplacedPods()
	s.followsChanges()
	s.followsDeletionsWithUsers()
	s.reportsShards()
	t.Logf("changed arguments:\n%s", strings.Join(slices.Sorted(maps.Keys(s.changed)), "\n"))
}

func startStack(t *testing.T) *stack {
	barographProgram(t)
	operator, reloader := testenv.Program(t, "operator"), testenv.Program(t, "prometheus-config-reloader")
	k := startKubernetes(t)
	k.startControllers()
	k.kubectl("apply", "--server-side", "-f", crdsOf(t, operator))
	k.kubectl("wait", "--for=condition=established", "--all", "crd")
	k.kubectl("apply", "-f", exampleManifests+"rbac.yaml", "-f", exampleManifests+"discovery")
	createKey, _, _ := strings.Cut(recipe(t, "Install or move"), "\n")
	k.shell(createKey)
	cmd := exec.Command(operator, "--web.listen-address="+loopback.Address())
	cmd.Env = []string{"KUBECONFIG=" + k.config}
	start(t, cmd)

	s := &stack{log: newRequestLog(t)}
	s.kubelet = newKubelet(k, "app.kubernetes.io/name=prometheus,operator.prometheus.io/shard=0", map[string]string{"/bin/prometheus-config-reloader": reloader})
	write(t, k.path("alertmanager.yml"), fmt.Sprintf(`
route: {receiver: log, group_wait: 0s, group_interval: 1s, group_by: ['...']}
receivers: [{name: log, webhook_configs: [{url: 'http://127.0.0.1:%d/notified'}]}]`, s.log.port))
	alertmanager := loopback.At("127.0.0.1") // toLoopback sends alerts to that host.
	start(t, exec.Command(testenv.Program(t, "prometheus-alertmanager"), "--config.file="+k.path("alertmanager.yml"),
		"--storage.path="+k.path("alertmanager"), "--web.listen-address="+alertmanager, "--cluster.listen-address="))
	_, port, _ := strings.Cut(alertmanager, ":")
	s.addService("alertmanager", port)
	s.addService("shop", fmt.Sprint(s.log.port))
	require.NoError(t, k.addPod("worker", "worker", s.log.port))
	return s
}

// crdsOf returns the directory with the CRDs of an operator.
func crdsOf(t *testing.T, operator string) string {
	if *operatorCRDs != "" {
		return *operatorCRDs
	}
	// The operator's own module has no version if it was built from a checkout, but its API is a module with the same one.
	version := regexp.MustCompile(`prometheus-operator/pkg/apis/monitoring\t(\S+)`).FindStringSubmatch(command(t, "go", "version", "-m", operator))
	require.NotNil(t, version, "name the CRDs with -crds")
	var module struct{ Dir string }
	require.NoError(t, json.Unmarshal([]byte(command(t, "go", "-C", "/", "mod", "download", "-json", "github.com/prometheus-operator/prometheus-operator@"+version[1])), &module))
	return filepath.Join(module.Dir, "example/prometheus-operator-crd")
}

func (s *stack) addService(name, port string) {
	s.apply(fmt.Sprintf(`
{apiVersion: v1, kind: Service, metadata: {name: %[1]s, labels: {app: %[1]s}}, spec: {ports: [{name: web, port: %[2]s}]}}
---
{apiVersion: v1, kind: Endpoints, metadata: {name: %[1]s, labels: {app: %[1]s}}, subsets: [{addresses: [{ip: %[3]s}], ports: [{name: web, port: %[2]s}]}]}
`[1:], name, port, endpointIP))
}

// applyPrometheus applies the object that the stack's chart renders, with or without our values.
func (s *stack) applyPrometheus(ours bool) {
	var values struct {
		Prometheus struct {
			Spec object `yaml:"prometheusSpec"`
		}
		ExtraManifests []object `yaml:"extraManifests"`
	}
	text, err := os.ReadFile(stackValues)
	require.NoError(s.t, err)
	require.NoError(s.t, yaml.Unmarshal(regexp.MustCompile(`'\{\{ template .*\}\}'`).ReplaceAll(text, []byte("main")), &values))
	spec, objects := values.Prometheus.Spec, []object{}
	if storage := spec["storageSpec"]; ours {
		// The chart has other names for these.
		image := spec["image"].(object)
		spec["image"], spec["storage"], spec["replicaExternalLabelName"] = fmt.Sprint(image["registry"], "/", image["repository"], ":", image["tag"]), storage, ""
		require.Equal(s.t, true, spec["replicaExternalLabelNameClear"])
		delete(spec, "replicaExternalLabelNameClear")
		delete(spec, "storageSpec")
		s.programs[spec["image"].(string)], objects = barographProgram(s.t), values.ExtraManifests
	} else {
		spec = object{"storage": storage}
	}
	require.NoError(s.t, yaml.Unmarshal([]byte(`
serviceAccountName: barograph
portName: http-web
retention: 10d
evaluationInterval: 2s
tsdb: {outOfOrderTimeWindow: 0s}
walCompression: true
externalUrl: http://main.default:9090
serviceMonitorSelector: {}
podMonitorSelector: {}
ruleSelector: {}
alerting: {alertmanagers: [{namespace: default, name: alertmanager, port: web, relabelings: [`+toLoopback+`]}]}`), &spec))
	objects = append(objects, object{"apiVersion": "monitoring.coreos.com/v1", "kind": "Prometheus", "metadata": object{"name": "main"}, "spec": spec})
	text, err = json.Marshal(object{"apiVersion": "v1", "kind": "List", "items": objects})
	require.NoError(s.t, err)
	s.apply(string(text))
}

// ask returns the response of a node, or "" if it fails.
func (s *stack) ask(node *sandbox, path string) string {
	return get("http://" + s.token + node.ip + ":9090" + path)
}

// allSay waits until three nodes are ready, and their responses have a text, or lack it.
func (s *stack) allSay(what, path, text string, has bool) {
	s.t.Helper()
	s.await(3*time.Minute, what, func() bool {
		for _, node := range s.pods {
			if answer := s.ask(node, path); !node.ready || answer == "" || strings.Contains(answer, text) != has {
				return false
			}
		}
		return len(s.pods) == 3
	})
}

// movesFromPrometheus follows the manual's steps for a volume that has the data of a Prometheus.
func (s *stack) movesFromPrometheus() {
	const first = "prometheus-main-0"
	s.applyPrometheus(false)
	s.await(2*time.Minute, "Prometheus has a pod", func() bool { return s.pods[first] != nil })
	data := s.path("prometheus-main-db-" + first + "/prometheus-db")
	write(s.t, s.path("history"), fmt.Sprintf("history 42 %d\n# EOF\n", time.Now().Add(-48*time.Hour).Unix()))
	command(s.t, testenv.Program(s.t, "promtool"), "tsdb", "create-blocks-from", "openmetrics", s.path("history"), data)
	contents := func() string {
		return command(s.t, "find", data, "-path", data+"/barograph", "-prune", "-o", "-type", "f", "-exec", "sha256sum", "{}", "+")
	}
	before := contents()

	s.applyPrometheus(true)
	s.await(2*time.Minute, "there are three pods", func() bool { return len(s.pods) == 3 })
	s.kubectl("delete", "statefulset", "prometheus-main") // The new pods wait for a third node, and the rolling update waits for them.
	s.allSay("the cluster is ready, with the object's retention", "/api/v1/status/runtimeinfo", `"storageRetention":"10d"`, true)
	node := s.pods[first]
	out, err := s.command(node, node.Spec.Containers[0], "import", "/prometheus").CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	s.allSay("the history is there", query("last_over_time(history[3d])"), `"42"`, true)
	require.Equal(s.t, before, contents())
}

func (s *stack) letsOtherPodsOnlyRead() {
	for name, node := range s.pods {
		url := "http://" + node.ip + ":9090"
		require.Equal(s.t, http.StatusOK, statusFromAfar(s.t, http.MethodGet, url+query("up")), name)
		require.GreaterOrEqual(s.t, statusFromAfar(s.t, http.MethodPost, url+"/metrics/job/a"), http.StatusBadRequest, name)
		require.Contains(s.t, s.ask(node, "/api/v1/status/flags"), "/etc/prometheus/secrets/barograph-key/key", name)
	}
}

// applyMonitors applies a ServiceMonitor, a PodMonitor and a PrometheusRule. Their paths and rules have a version in them.
func (s *stack) applyMonitors(version string) {
	s.apply(fmt.Sprintf(monitoringV1+`kind: ServiceMonitor
metadata: {name: shop}
spec: {selector: {matchLabels: {app: shop}}, endpoints: [{port: web, path: /service/%[1]s, interval: %[2]s, relabelings: [%[3]s, %[4]s]}]}
---
`+monitoringV1+`kind: PodMonitor
metadata: {name: worker}
spec: {selector: {matchLabels: {app: worker}}, podMetricsEndpoints: [{port: metrics, path: /pod/%[1]s, interval: %[2]s, relabelings: [%[4]s]}]}
---
`+monitoringV1+`kind: PrometheusRule
metadata: {name: shop}
spec: {groups: [{name: shop, rules: [{alert: Queued, expr: 'queue_length{job="shop"} > 0'}, {record: 'queue:%[1]s', expr: sum(queue_length)}]}]}
`, version, scrapeInterval, toLoopback, asShared))
}

func (s *stack) followsMonitorsAndRules() {
	s.applyMonitors("first")
	s.allSay("both targets are scraped, and the rules evaluated", query("queue:first"), `"14"`, true)
	s.await(time.Minute, "the alert has arrived", func() bool { return len(s.log.to("/notified", time.Time{})) > 0 })
}

// survivesReplacedPods replaces each pod in turn, and so whichever scrapes a target or evaluates the rules.
func (s *stack) survivesReplacedPods() {
	began := time.Now()
	for _, name := range slices.Sorted(maps.Keys(s.pods)) {
		old := s.pods[name]
		s.kubectl("delete", "pod", name)
		s.await(3*time.Minute, name+" is back", func() bool { return s.pods[name] != nil && s.pods[name] != old && s.pods[name].ready })
	}
	// During a handover, two nodes scrape a target for some seconds, and store the same samples.
	replaced := time.Now()
	s.await(time.Minute, "the handovers are over", func() bool { return time.Since(replaced) > 20*time.Second })
	steady := time.Now()
	s.await(time.Minute, "the targets have been scraped for a while", func() bool { return len(s.log.to("/pod/first", steady)) >= 10 })
	for _, path := range []string{"/service/first", "/pod/first"} {
		s.t.Logf("%s was scraped %d times in %.1f intervals", path, len(s.log.to(path, began)), float64(time.Since(began))/float64(scrapeInterval))
		require.InDelta(s.t, float64(time.Since(steady))/float64(scrapeInterval), len(s.log.to(path, steady)), 1, path)
	}
	intervals := time.Since(began) / scrapeInterval
	stored := fmt.Sprintf("count(count_over_time(queue_length[%dms] @ %d) == %d)", (intervals * scrapeInterval).Milliseconds(), time.Now().Unix(), intervals)
	s.allSay("both targets have one sample for each interval", query(stored), `"2"`, true)
	notified := s.log.to("/notified", time.Time{})
	require.Len(s.t, notified, 1)
	require.Contains(s.t, notified[0].body, `"status":"firing"`)
	s.allSay("no node has a problem", "/api/v1/status/problems", `"severity":"critical"`, false)
}

func (s *stack) followsChanges() {
	s.applyMonitors("second")
	s.allSay("the changed rules are evaluated", query("queue:second"), `"14"`, true)
	s.await(time.Minute, "the changed paths are scraped", func() bool {
		return len(s.log.to("/service/second", time.Time{})) > 0 && len(s.log.to("/pod/second", time.Time{})) > 0
	})
}

// followsDeletionsWithUsers adds users, so that the nodes refuse the requests of the operator's reloader. That then retries, which
// must not hold up further changes.
func (s *stack) followsDeletionsWithUsers() {
	users := object{"barograph.yml": "barograph: {access: {users: [{name: ops, roles: [admin], token_file: token}]}}", "token": "of-ops"}
	require.NoError(s.t, s.call(http.MethodPatch, inDefault+"configmaps/barograph", object{"data": users}, nil))
	s.await(2*time.Minute, "the nodes have users", func() bool {
		return !slices.ContainsFunc(slices.Collect(maps.Values(s.pods)), func(node *sandbox) bool { return s.ask(node, query("1")) != "" })
	})
	s.token = "ops:of-ops@"
	s.kubectl("delete", "servicemonitor", "shop")
	s.allSay("the ServiceMonitor is gone", "/api/v1/scrape_pools", "serviceMonitor/", false)
	began := time.Now()
	s.kubectl("delete", "podmonitor/worker", "prometheusrule/shop")
	s.allSay("the PodMonitor is gone", "/api/v1/scrape_pools", "podMonitor/", false)
	s.allSay("the rules are gone", "/api/v1/rules", "Queued", false)
	require.Less(s.t, time.Since(began), 2*time.Minute, "by default, the reloader retries for three minutes")
}

func (s *stack) reportsShards() {
	s.applyMonitors("third")
	s.kubectl("patch", "prometheus", "main", "--type=merge", `--patch={"spec": {"shards": 2}}`)
	s.allSay("the shards are a problem", "/api/v1/status/problems", `"operator-shards"`, true)
}
