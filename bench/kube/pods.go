package kube

import (
	"fmt"
	"strconv"
	"strings"
)

type pod struct {
	lifetime
	owner     workload
	name, uid string
	node      node
}

type container struct{ name, image, id string }

type resource struct {
	name, unit string
	amount     float64
}

// in returns the scope of the pod's series in a target.
func (p pod) in(target scope) scope {
	target.lifetime = p.lifetime
	return target.label("namespace", p.owner.namespace, "pod", p.name)
}

func (c *Cluster) addPod(p pod) {
	p.uid = fmt.Sprintf("%s-%s-%s-%s-%s", c.id(8), c.id(4), c.id(4), c.id(4), c.id(12))
	c.addPodState(p)

	// cAdvisor reports the pod as a whole, the sandbox that owns its network, and each container.
	exportUsage(c.cgroup(p, container{}))
	exportSandbox(c.cgroup(p, container{image: "registry.example.com/pause:3.10", id: c.id(64)}))
	for _, name := range p.owner.containers {
		c.addContainer(p, container{name: name, image: "registry.example.com/" + p.owner.namespace + "/" + name + ":1.27.4", id: c.id(64)})
	}

	if p.owner.kind == statefulSet {
		volume := p.node.kubelet.label("namespace", p.owner.namespace, "persistentvolumeclaim", "storage-"+p.name)
		volume.lifetime = p.lifetime
		volume.export(metrics{"kubelet_volume_stats_capacity_bytes": fixed(50e9), "kubelet_volume_stats_inodes": fixed(3e6)})
		volume.exportAlike(pages(18e9), "kubelet_volume_stats_used_bytes", "kubelet_volume_stats_available_bytes")
		volume.exportAlike(multiples(1, 1e6), "kubelet_volume_stats_inodes_used", "kubelet_volume_stats_inodes_free")
	}
}

func (c *Cluster) addPodState(p pod) {
	kind, controller := p.owner.kind, p.owner.name
	if kind == deployment {
		kind, controller = "ReplicaSet", p.owner.replicaSet
	}
	ip := fmt.Sprintf("10.244.%d.%d", c.random.IntN(250), c.random.IntN(250))

	s := p.in(c.state).label("uid", p.uid)
	s.label("created_by_kind", kind, "created_by_name", controller, "node", p.node.name, "host_ip", p.node.ip, "pod_ip", ip,
		"host_network", strconv.FormatBool(p.owner.name == nodeExporter)).export(metrics{"kube_pod_info": fixed(1)})
	s.label("owner_kind", kind, "owner_name", controller, "owner_is_controller", "true").export(metrics{"kube_pod_owner": fixed(1)})
	s.exportState("kube_pod_status_phase", "phase", "Running", "Failed", "Pending", "Succeeded", "Unknown")
	s.exportState("kube_pod_status_qos_class", "qos_class", "Burstable", "BestEffort", "Guaranteed")
	s.exportState("kube_pod_status_ready", "condition", "true", "false", "unknown")
	s.exportState("kube_pod_status_scheduled", "condition", "true", "false", "unknown")
	for _, reason := range []string{"Evicted", "NodeAffinity", "NodeLost", "Shutdown", "UnexpectedAdmissionError"} {
		s.label("reason", reason).export(metrics{"kube_pod_status_reason": fixed(0)})
	}

	recorded := p.in(c.recorded)
	recorded.label("node", p.node.name).export(metrics{"node_namespace_pod:kube_pod_info:": fixed(1)})
	recorded.label("workload", p.owner.name, "workload_type", strings.ToLower(p.owner.kind)).
		export(metrics{"namespace_workload_pod:kube_pod_owner:relabel": fixed(1)})
}

func (c *Cluster) addContainer(p pod, ctr container) {
	cgroup := c.cgroup(p, ctr)
	exportUsage(cgroup)

	const level = "node_namespace_pod_container:"
	recorded := p.in(c.recorded).label("node", p.node.name, "container", ctr.name)
	recorded.exportAlike(computed(0.05), level+"container_cpu_usage_seconds_total:sum_irate", level+"container_cpu_usage_seconds_total:sum_rate5m")
	recorded.labels = cgroup.labels // The rules for memory keep all of cAdvisor's labels.
	recorded.exportAlike(pages(200e6), level+"container_memory_working_set_bytes", level+"container_memory_rss", level+"container_memory_cache")
	recorded.export(metrics{level + "container_memory_swap": fixed(0)})

	s := p.in(c.state).label("uid", p.uid, "container", ctr.name)
	s.label("container_id", "containerd://"+ctr.id, "image", ctr.image, "image_spec", ctr.image).export(metrics{"kube_pod_container_info": fixed(1)})
	s.exportAlike(fixed(1), "kube_pod_container_status_running", "kube_pod_container_status_ready")
	s.exportAlike(fixed(0), "kube_pod_container_status_waiting", "kube_pod_container_status_terminated", "kube_pod_container_status_restarts_total")
	for _, r := range []resource{{"cpu", "core", 0.1}, {"memory", "byte", 256 << 20}} {
		const requests, limits = "kube_pod_container_resource_requests", "kube_pod_container_resource_limits"
		active := "cluster:namespace:pod_" + r.name + ":active:"
		reserved := s.label("node", p.node.name, "resource", r.name, "unit", r.unit)
		reserved.exportAlike(fixed(r.amount), requests, active+requests)
		if p.owner.kind != daemonSet {
			reserved.exportAlike(fixed(2*r.amount), limits, active+limits)
		}
	}
}

// cgroup returns the scope of a container in cAdvisor. The zero container stands for the whole pod.
func (c *Cluster) cgroup(p pod, ctr container) scope {
	s := p.in(p.node.cadvisor)
	s.clock = c.random.Uint64() | 1

	path := fmt.Sprintf("/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod%s.slice", strings.ReplaceAll(p.uid, "-", "_"))
	if ctr.id != "" {
		path += "/cri-containerd-" + ctr.id + ".scope"
		s = s.label("name", ctr.id, "image", ctr.image)
	}
	if ctr.name != "" {
		s = s.label("container", ctr.name)
	}
	return s.label("id", path)
}

// exportCgroup adds the metrics that every cgroup has.
func exportCgroup(s scope, cpu, memory signal) {
	s.exportAlike(cpu, "container_cpu_usage_seconds_total", "container_cpu_system_seconds_total", "container_cpu_user_seconds_total")
	s.exportAlike(memory, "container_memory_working_set_bytes", "container_memory_usage_bytes", "container_memory_rss", "container_memory_cache")
	s.exportAlike(fixed(0), "container_memory_swap", "container_memory_failcnt", "container_oom_events_total")
}

func exportUsage(s scope) {
	exportCgroup(s, busySeconds(0.05), pages(200e6))
	s.export(metrics{
		"container_cpu_cfs_periods_total":           events(4),
		"container_cpu_cfs_throttled_periods_total": events(0.1),
		"container_cpu_cfs_throttled_seconds_total": busySeconds(0.004),
	})

	disk := s.label("device", "/dev/nvme1n1")
	disk.exportAlike(events(0.1), "container_fs_reads_total", "container_fs_writes_total")
	disk.exportAlike(events(800), "container_fs_reads_bytes_total", "container_fs_writes_bytes_total")
}

func exportSandbox(s scope) {
	exportCgroup(s, fixed(0.02), fixed(512<<10))
	link := s.label("interface", "eth0")
	for _, prefix := range []string{"container_network_receive", "container_network_transmit"} {
		link.export(metrics{prefix + "_bytes_total": events(30e3), prefix + "_packets_total": events(60)})
		link.exportAlike(fixed(0), prefix+"_errors_total", prefix+"_packets_dropped_total")
	}
}
