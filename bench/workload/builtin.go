package workload

import "strings"

// template stands for one query, or for one with each of the space-separated variants in place of $each.
type template struct{ name, variants, expr string }

// fragments are the parts that many templates share.
var fragments = strings.NewReplacer(
	"$containers", `job="kubelet", cluster="$cluster", container!=""`,
	"$all", `cluster="$cluster"`,
	"$ns", `cluster="$cluster", namespace="$namespace"`,
	"$placement", `topk by (namespace, pod) (1, max by (namespace, pod, node) (kube_pod_info{host_network="false"}))`,
	"$owners", `namespace_workload_pod:kube_pod_owner:relabel{namespace="$namespace"}`,
	"$ready", `(kube_pod_status_ready{condition="true"} == 1)`,
	"$sli", "apiserver_request_sli_duration_seconds",
)

const (
	memoryKinds  = "working_set_bytes usage_bytes rss cache"
	trafficKinds = "receive_bytes transmit_bytes receive_packets transmit_packets"
	diskKinds    = "reads writes reads_bytes writes_bytes"
	cpuKinds     = "usage user system"
	burnWindows  = "10m 1h 4h 1d 3d"
)

// Builtin returns queries in the shapes of real rules and dashboards. As there, most are plain, and a few joins and long windows
// cause much of the cost. examples has the label values that dashboards select.
//
// Every query has a result, so that comparing answers means something, and no result depends on how topk breaks a tie.
func Builtin(examples map[string]string) []Query {
	var all []Query
	add := func(kind Kind, templates []template) {
		for _, t := range templates {
			for variant := range strings.SplitSeq(t.variants, " ") {
				expr := strings.ReplaceAll(fragments.Replace(t.expr), "$each", variant)
				all = append(all, variables{examples: examples}.resolve(Query{
					Kind: kind, Name: strings.TrimSpace(t.name + " " + variant), Expr: expr, Step: defaultStep,
				}))
			}
		}
	}
	add(Rule, ruleTemplates)
	add(Table, tableTemplates)
	add(Graph, graphTemplates)
	return all
}

var ruleTemplates = []template{
	// Long windows.
	{"error budget burn", burnWindows, `sum by (verb) (rate(apiserver_request_total{code=~"5.*"}[$each]))
		/ sum by (verb) (rate(apiserver_request_total[$each])) / 0.001`},
	{"latency budget burn", burnWindows, `1 - (sum(rate($sli_bucket{scope="resource", le="1.0"}[$each]))
		+ (sum(rate($sli_bucket{scope="namespace", le="5.0"}[$each])) or vector(0))) / sum(rate($sli_count{scope!="cluster"}[$each]))`},
	{"hourly requests", "bucket count", `sum without (instance, group, resource) (increase($sli_$each[1h]))`},
	{"hourly requests in four weeks", "avg max", `sum by (code) ($each_over_time(code_verb:apiserver_request_total:increase1h[28d]))`},

	// Joins.
	{"memory with node", memoryKinds, `container_memory_$each{$containers} * on (namespace, pod) group_left (node) $placement`},
	{"CPU with node", cpuKinds, `sum by (namespace, pod) (rate(container_cpu_$each_seconds_total{$containers}[3m])) * on (namespace, pod) group_left (node) $placement`},
	{"reserved by ready pods", "requests limits", `sum by (node, resource) (kube_pod_container_resource_$each
		* on (namespace, pod) group_left () group by (namespace, pod) ($ready))`},
	{"pods by owner and phase", "", `sum by (owner_kind, phase) (kube_pod_status_phase * on (uid) group_left (owner_kind) kube_pod_owner)`},
	{"pods of a Deployment", "", `count by (namespace, owner_name) (label_replace(kube_pod_info{created_by_kind="ReplicaSet"}, "replicaset", "$1", "created_by_name", "(.+)")
		* on (namespace, replicaset) group_left (owner_name) kube_replicaset_owner)`},
	{"pods of a", "DaemonSet StatefulSet", `count by (namespace, controller) (label_replace(kube_pod_owner{owner_kind="$each"}, "controller", "$1", "owner_name", "(.+)"))`},

	// Set operations.
	{"no limit for", "cpu memory", `kube_pod_container_info unless on (uid, container) kube_pod_container_resource_limits{resource="$each"}`},
	{"throttled while ready", "", `count by (namespace) (rate(container_cpu_cfs_throttled_periods_total{$containers}[10m])
		/ rate(container_cpu_cfs_periods_total{$containers}[10m]) > 0.0123 and on (namespace, pod) $ready)`},
	{"settled Deployments", "available updated", `kube_deployment_status_replicas_$each >= kube_deployment_spec_replicas unless changes(kube_deployment_metadata_generation[15m]) > 0`},
	{"file system forecast", "avail_bytes files_free", `predict_linear(node_filesystem_$each[2h], 3600) and node_filesystem_readonly != 1`},
	{"ready nodes without", "DiskPressure MemoryPressure PIDPressure", `kube_node_status_condition{condition="$each", status="false"} == 1
		and on (node) kube_node_status_condition{condition="Ready", status="true"} == 1`},
	{"burning in two windows", "1h 6h 1d 3d", `apiserver_request:burnrate$each > 0.0001 and apiserver_request:burnrate30m > 0.0001`},
	{"targets down", "apiserver kubelet kube-scheduler node-exporter", `count(up{job="$each"} == 0) or 0 * count(up{job="$each"})`},

	// Histograms and nested aggregations.
	{"API latency", "GET|LIST POST|PUT|DELETE", `histogram_quantile(0.95, sum by (group, verb, le) (rate($sli_bucket{verb=~"$each"}[10m])))`},
	{"kubelet latency", "pleg_relist pod_start pod_worker", `histogram_quantile(0.95, sum by (node, le) (rate(kubelet_$each_duration_seconds_bucket[10m])))`},
	{"scheduler latency", "0.5 0.95", `histogram_quantile($each, rate(scheduler_scheduling_attempt_duration_seconds_bucket[10m]))`},
	{"pods on a node", "min avg max", `$each(count by (node) (group by (node, namespace, pod) (kube_pod_info)))`},

	// Plain rules.
	{"node CPU", "idle user system iowait steal", `avg by (instance) (rate(node_cpu_seconds_total{mode="$each"}[3m]))`},
	{"node traffic", trafficKinds + " receive_drop transmit_drop receive_errs transmit_errs", `sum by (instance) (rate(node_network_$each_total{device=~"eth.+"}[3m]))`},
	{"node memory", "MemAvailable MemFree Cached Buffers Slab", `node_memory_$each_bytes / node_memory_MemTotal_bytes < 0.9`},
	{"node disks", "read_bytes written_bytes io_time_seconds", `max by (instance) (rate(node_disk_$each_total[3m]))`},
	{"node load", "1 5 15", `avg_over_time(node_load$each[10m]) > 0.1`},
	{"containers", "ready running waiting terminated", `sum by (namespace) (max_over_time(kube_pod_container_status_$each[5m]))`},
	{"restarts", "", `sum by (namespace) (increase(kube_pod_container_status_restarts_total[30m]))`},
	{"volumes", "used available", `kubelet_volume_stats_$each_bytes / kubelet_volume_stats_capacity_bytes`},
	{"quota left", "", `kube_resourcequota{type="hard"} - ignoring (type) kube_resourcequota{type="used"}`},
	{"client requests", "apiserver kubelet kube-scheduler", `sum by (code) (rate(rest_client_requests_total{job="$each"}[10m]))`},
	{"missing", "etcd kube-proxy coredns", `absent_over_time(up{job="$each"}[10m])`},
}

var tableTemplates = []template{
	{"node traffic", trafficKinds, `sum by (node) (rate(container_network_$each_total{$all}[2m]) * on (namespace, pod) group_left (node) $placement)`},
	{"workload memory", memoryKinds, `sum by (workload) (container_memory_$each{$ns, container!=""} * on (namespace, pod) group_left (workload) $owners)`},
	{"namespace memory", memoryKinds, `sum by (namespace) (max by (namespace, pod, container) (container_memory_$each{$containers}))`},
	{"reserved by ready pods", "requests limits", `sum by (pod, resource) (kube_pod_container_resource_$each{$ns} and on (uid) $ready)`},
	{"CPU as a share of", "requests limits", `sum by (pod) (rate(container_cpu_usage_seconds_total{$ns, container!=""}[2m]))
		/ sum by (pod) (kube_pod_container_resource_$each{$ns, resource="cpu"})`},
	{"pod disk", diskKinds, `sum by (pod, device) (rate(container_fs_$each_total{$ns, container!=""}[2m]))`},
	{"pod traffic", trafficKinds, `sort_desc(sum by (pod) (increase(container_network_$each_total{$ns}[15m])))`},
	{"number of", "node pod service pod_container", `count(kube_$each_info{$all})`},
	{"node resources", "capacity allocatable", `sum by (resource) (kube_node_status_$each{$all})`},
	{"pod details", "info owner container_info", `kube_pod_$each{$ns, pod="$pod"}`},
	{"images", "", `count by (repository) (label_replace(kube_pod_container_info{$all}, "repository", "$1", "image", "(.+):[^:]+"))`},
}

var graphTemplates = []template{
	// Joins.
	{"node traffic", trafficKinds, `sum by (node) (rate(container_network_$each_total{$all}[2m]) * on (namespace, pod) group_left (node) $placement)`},
	{"workload traffic", trafficKinds, `avg by (workload) (sum by (namespace, pod) (rate(container_network_$each_total{$ns}[2m])
		* on (namespace, pod) group_left () $placement) * on (namespace, pod) group_left (workload) $owners)`},
	{"workload CPU", cpuKinds, `sum by (workload) (rate(container_cpu_$each_seconds_total{$ns, container!=""}[2m]) * on (namespace, pod) group_left (workload) $owners)`},
	{"memory by host", "", `sum by (host_ip) (container_memory_rss{$ns, container!=""} * on (namespace, pod) group_left (host_ip) kube_pod_info{$ns})`},

	// Set operations.
	{"reserved by ready pods", "cpu memory", `sum by (namespace) (kube_pod_container_resource_requests{$all, resource="$each"} and on (namespace, pod) $ready)`},
	{"memory without a limit", "", `sum by (container) (container_memory_rss{$containers}
		unless on (namespace, pod, container) kube_pod_container_resource_limits{resource="memory"})`},
	{"limit or else request", "", `sum by (node) (kube_pod_container_resource_limits{resource="cpu"} or kube_pod_container_resource_requests{resource="cpu"})`},

	// Histograms and nested aggregations.
	{"API latency", "", `histogram_quantile(0.95, sum by (scope, le) (rate(apiserver_request_duration_seconds_bucket{$all, verb=~"GET|LIST"}[5m])))`},
	{"kubelet latency", "runtime_operations pod_worker", `histogram_quantile(0.9, sum by (operation_type, le) (rate(kubelet_$each_duration_seconds_bucket{$all}[2m])))`},
	{"pod memory", memoryKinds, `sum by (pod) (max by (pod, container) (container_memory_$each{$ns, container!=""}))`},
	{"busiest node", "", `max(sum by (node) (rate(container_cpu_usage_seconds_total{$containers}[2m])))`},
	{"busiest pods", "", `topk(5, sum by (pod) (node_namespace_pod_container:container_cpu_usage_seconds_total:sum_irate{$ns}))`},
	{"responses by class", "", `sum by (class) (label_replace(rate(apiserver_request_total{$all}[2m]), "class", "${1}xx", "code", "(.).."))`},

	// Plain graphs.
	{"namespace CPU", cpuKinds, `sum by (namespace) (rate(container_cpu_$each_seconds_total{$containers}[2m]))`},
	{"namespace memory", memoryKinds, `sum by (namespace) (container_memory_$each{$containers})`},
	{"pod traffic", trafficKinds + " receive_errors transmit_errors", `sum by (pod, interface) (irate(container_network_$each_total{$ns}[2m]))`},
	{"pod disk", "total bytes_total", `sum by (pod) (rate(container_fs_writes_$each{$ns, container!=""}[2m]) + rate(container_fs_reads_$each{$ns, container!=""}[2m]))`},
	{"container memory", memoryKinds, `container_memory_$each{$ns, pod="$pod", container!=""} / 2^20`},
	{"container CPU", cpuKinds + " cfs_throttled", `sum by (container) (rate(container_cpu_$each_seconds_total{$ns, pod=~"$workload-.+", container!=""}[2m]))`},
	{"container disk", diskKinds, `sum by (container) (rate(container_fs_$each_total{$ns, pod=~"$workload-.+", container!=""}[2m]))`},
	{"pods by", "phase qos_class", `sum by ($each) (kube_pod_status_$each{$all})`},
	{"containers", "ready running waiting terminated", `sum by (container) (kube_pod_container_status_$each{$ns})`},
	{"API requests by", "verb instance", `sum by ($each) (rate(apiserver_request_total{$all, code="200"}[2m]))`},
	{"CPU modes", "", `avg by (mode) (rate(node_cpu_seconds_total{$all}[2m]))`},
	{"host traffic", trafficKinds, `rate(node_network_$each_total{$all, instance="$instance"}[2m])`},
	{"host memory", "MemAvailable MemFree Cached Buffers", `100 * node_memory_$each_bytes{$all} / node_memory_MemTotal_bytes{$all}`},
	{"component CPU", "apiserver kubelet kube-scheduler", `1000 * rate(process_cpu_seconds_total{$all, job="$each"}[2m])`},
}
