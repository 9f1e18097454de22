package kube

import (
	"fmt"
	"strconv"
)

const (
	nodeCores  = 8
	nodeMemory = 32 << 30
)

type node struct {
	name, ip          string
	kubelet, cadvisor scope
}

func (c *Cluster) addNode(i int) {
	n := node{name: fmt.Sprintf("production-east-general-pool-%s-%03d", c.id(8), i), ip: fmt.Sprintf("10.128.%d.%d", i/250, 2+i%250)}
	n.kubelet = c.target("job", "kubelet", "metrics_path", "/metrics", "node", n.name, "instance", n.ip+":10250",
		"namespace", "kube-system", "service", "kubelet", "endpoint", "https-metrics")
	n.cadvisor = n.kubelet.label("metrics_path", "/metrics/cadvisor")
	c.nodes = append(c.nodes, n)

	n.cadvisor.export(metrics{"up": fixed(1), "machine_cpu_cores": fixed(nodeCores), "machine_memory_bytes": fixed(nodeMemory)})
	exportKubelet(n.kubelet)
	exportNodeState(c.state.label("node", n.name))
}

// exportComponent adds the metrics that every component of Kubernetes has.
func exportComponent(s scope) {
	s.export(metrics{
		"up":                            fixed(1),
		"go_goroutines":                 multiples(1, 300),
		"process_cpu_seconds_total":     busySeconds(0.08),
		"process_resident_memory_bytes": pages(150e6),
	})
	s.label("git_version", "v1.33.4").export(metrics{"kubernetes_build_info": fixed(1)})
	s.label("method", "GET", "code", "200").export(metrics{"rest_client_requests_total": events(2)})
	s.label("method", "GET", "code", "503").export(metrics{"rest_client_requests_total": events(0.002)})
	for _, verb := range []string{"GET", "PATCH", "POST", "PUT"} {
		s.label("verb", verb).exportLatencies("rest_client_request_duration_seconds")
	}
}

func exportKubelet(s scope) {
	exportComponent(s)
	s.export(metrics{"kubelet_node_name": fixed(1)})
	s.exportAlike(multiples(1, podsPerNode), "kubelet_running_pods", "kubelet_running_containers")
	s.exportLatencies("kubelet_pleg_relist_duration_seconds", "kubelet_pleg_relist_interval_seconds", "kubelet_pod_start_duration_seconds")

	for _, operation := range []string{"create", "sync", "update"} {
		s.label("operation_type", operation).exportLatencies("kubelet_pod_worker_duration_seconds", "kubelet_cgroup_manager_duration_seconds")
	}
	for _, operation := range []string{
		"create_container", "start_container", "stop_container", "remove_container", "list_containers", "container_status",
		"run_podsandbox", "stop_podsandbox", "list_podsandbox", "pull_image", "list_images", "exec_sync",
	} {
		runtime := s.label("operation_type", operation)
		runtime.exportLatencies("kubelet_runtime_operations_duration_seconds")
		runtime.export(metrics{"kubelet_runtime_operations_total": events(0.3), "kubelet_runtime_operations_errors_total": events(0.001)})
	}
	for _, operation := range []string{"volume_mount", "volume_unmount"} {
		s.label("operation_name", operation, "volume_plugin", "kubernetes.io/csi").exportLatencies("storage_operation_duration_seconds")
	}
}

func exportNodeState(s scope) {
	s.export(metrics{"kube_node_info": fixed(1), "kube_node_spec_unschedulable": fixed(0)})
	for _, r := range []resource{{"cpu", "core", nodeCores}, {"memory", "byte", nodeMemory}, {"pods", "integer", 110}} {
		s.label("resource", r.name, "unit", r.unit).exportAlike(fixed(r.amount), "kube_node_status_capacity", "kube_node_status_allocatable")
	}

	s.label("condition", "Ready").exportState("kube_node_status_condition", "status", "true", "false", "unknown")
	for _, condition := range []string{"DiskPressure", "MemoryPressure", "PIDPressure"} {
		s.label("condition", condition).exportState("kube_node_status_condition", "status", "false", "true", "unknown")
	}
}

// addNodeExporter adds the metrics that a pod of node_exporter serves.
func (c *Cluster) addNodeExporter(p pod) {
	s := c.target("job", nodeExporter, "instance", p.node.name, "namespace", p.owner.namespace, "pod", p.name,
		"service", nodeExporter, "container", nodeExporter, "endpoint", "https")
	c.Examples["job"] = nodeExporter
	for _, label := range []string{"instance", "node", "nodename"} {
		c.Examples[label] = p.node.name
	}

	s.label("nodename", p.node.name, "sysname", "Linux").export(metrics{"node_uname_info": fixed(1)})
	s.export(metrics{"up": fixed(1), "node_timex_sync_status": fixed(1), "node_memory_MemTotal_bytes": fixed(nodeMemory)})
	s.exportAlike(pages(3e9), "node_memory_MemAvailable_bytes", "node_memory_MemFree_bytes", "node_memory_Cached_bytes",
		"node_memory_Buffers_bytes", "node_memory_Slab_bytes")
	s.exportAlike(multiples(0.25, 3), "node_load1", "node_load5", "node_load15")
	s.exportAlike(multiples(1, 5000), "node_filefd_allocated", "node_nf_conntrack_entries", "node_netstat_Tcp_CurrEstab")
	s.exportAlike(fixed(1<<20), "node_filefd_maximum", "node_nf_conntrack_entries_limit")
	s.exportAlike(events(50), "node_context_switches_total", "node_intr_total", "node_vmstat_pgmajfault")

	for cpu := range nodeCores {
		share := 0.4
		for _, mode := range []string{"idle", "user", "system", "iowait", "softirq", "irq", "nice", "steal"} {
			s.label("cpu", strconv.Itoa(cpu), "mode", mode).export(metrics{"node_cpu_seconds_total": busySeconds(share)})
			share /= 3
		}
	}
	for i, mountpoint := range []string{"/", "/var/lib/containerd", "/var/lib/kubelet"} {
		device := fmt.Sprintf("nvme%dn1", i)
		disk := s.label("device", device)
		disk.exportAlike(events(2e5), "node_disk_read_bytes_total", "node_disk_written_bytes_total")
		disk.exportAlike(busySeconds(0.03), "node_disk_io_time_seconds_total", "node_disk_io_time_weighted_seconds_total")
		s.label("device", "/dev/"+device, "mountpoint", mountpoint, "fstype", "ext4").export(metrics{
			"node_filesystem_size_bytes":  fixed(200e9),
			"node_filesystem_avail_bytes": pages(70e9),
			"node_filesystem_files":       fixed(12e6),
			"node_filesystem_files_free":  multiples(1, 4e6),
			"node_filesystem_readonly":    fixed(0),
		})
	}
	for _, device := range []string{"cni0", "eth0", "lo"} {
		link := s.label("device", device)
		link.export(metrics{"node_network_up": fixed(1)})
		for _, prefix := range []string{"node_network_receive", "node_network_transmit"} {
			link.export(metrics{prefix + "_bytes_total": events(5e5), prefix + "_packets_total": events(900)})
			link.exportAlike(fixed(0), prefix+"_drop_total", prefix+"_errs_total")
		}
	}
}
