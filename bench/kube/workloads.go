package kube

import (
	"fmt"
	"time"
)

const (
	deployment  = "Deployment"
	statefulSet = "StatefulSet"
	daemonSet   = "DaemonSet"

	nodeExporter = "node-exporter"

	// podScrapes is the life of a pod, so that a fifth of all pods is replaced each hour.
	podScrapes = int64(5 * time.Hour / Interval)
)

type workload struct {
	kind, namespace, name string
	replicas              int
	replicaSet            string // of a Deployment
	containers            []string
}

// addWorkloads adds namespaces and workloads with a total number of running pods.
func (c *Cluster) addWorkloads(pods int) {
	namespaces := make([]string, max(minNamespaces, pods/podsPerNamespace))
	for i := range namespaces {
		namespaces[i] = fmt.Sprintf("product-%d", i)
		c.addNamespace(namespaces[i])
	}

	for _, name := range []string{nodeExporter, "log-collector"} {
		c.addDaemonSet(workload{kind: daemonSet, namespace: "monitoring", name: name, containers: []string{name}})
		pods -= len(c.nodes)
	}

	apps := []string{"order-service", "session-store", "image-resizer", "billing-worker", "recommendations"}
	sizes := []int{6, 3, 2, 1, 12, 2, 4}
	for i := 0; pods > 0; i++ {
		app := apps[i%len(apps)]
		w := workload{kind: deployment, name: fmt.Sprintf("%s-%d", app, i), replicas: min(pods, sizes[i%len(sizes)]), containers: []string{app}}
		if i%10 == 1 {
			w.kind = statefulSet
		}
		if i%3 == 0 {
			w.containers = append(w.containers, "envoy-sidecar")
		}
		// The first namespace has a quarter of the workloads.
		w.namespace = namespaces[0]
		if i%8 >= 2 {
			w.namespace = namespaces[1+c.random.IntN(len(namespaces)-1)]
		}

		running := c.addReplicated(w)
		if i == 0 {
			c.Examples["namespace"] = w.namespace
			c.Examples["workload"] = w.name
			c.Examples["pod"] = running.name
		}
		pods -= w.replicas
	}
}

func (c *Cluster) addNamespace(name string) {
	s := c.state.label("namespace", name)
	s.export(metrics{"kube_namespace_labels": fixed(1), "kube_namespace_created": fixed(float64(c.Start.Unix()))})
	for _, resource := range []string{"cpu", "memory"} {
		for _, kind := range []string{"requests", "limits"} {
			quota := s.label("resourcequota", "compute", "resource", kind+"."+resource)
			quota.label("type", "hard").export(metrics{"kube_resourcequota": fixed(200)})
			quota.label("type", "used").export(metrics{"kube_resourcequota": multiples(1, 50)})
			c.recorded.label("namespace", name).export(metrics{"namespace_" + resource + ":kube_pod_container_resource_" + kind + ":sum": multiples(1, 50)})
		}
	}
}

func (c *Cluster) addDaemonSet(w workload) {
	c.state.label("namespace", w.namespace, "daemonset", w.name).exportAlike(fixed(float64(len(c.nodes))),
		"kube_daemonset_status_desired_number_scheduled", "kube_daemonset_status_current_number_scheduled",
		"kube_daemonset_status_updated_number_scheduled", "kube_daemonset_status_number_available")
	for _, n := range c.nodes {
		p := pod{lifetime: c.recent(), owner: w, name: w.name + "-" + c.id(8), node: n}
		c.addPod(p)
		if w.name == nodeExporter {
			c.addNodeExporter(p)
		}
	}
}

// addReplicated adds a Deployment or a StatefulSet, and returns one of the pods that run at the end.
func (c *Cluster) addReplicated(w workload) (running pod) {
	s := c.state.label("namespace", w.namespace)
	s.label("service", w.name).export(metrics{"kube_service_info": fixed(1)})
	replicas := fixed(float64(w.replicas))
	if w.kind == statefulSet {
		set := s.label("statefulset", w.name)
		set.exportAlike(replicas, "kube_statefulset_replicas", "kube_statefulset_status_replicas_ready", "kube_statefulset_status_replicas_updated")
		set.exportAlike(fixed(1), "kube_statefulset_metadata_generation", "kube_statefulset_status_observed_generation")
	} else {
		const revisions = 4
		d := s.label("deployment", w.name)
		d.exportAlike(replicas, "kube_deployment_spec_replicas", "kube_deployment_status_replicas_available", "kube_deployment_status_replicas_updated")
		d.exportAlike(fixed(revisions), "kube_deployment_metadata_generation", "kube_deployment_status_observed_generation")
		for range revisions {
			w.replicaSet = w.name + "-" + c.id(9)
			s.label("replicaset", w.replicaSet, "owner_kind", deployment, "owner_name", w.name, "owner_is_controller", "true").
				export(metrics{"kube_replicaset_owner": fixed(1)})
		}
	}

	for ordinal := range w.replicas {
		running = c.addReplica(w, ordinal)
	}
	return running
}

// addReplica adds the successive pods of one replica, and returns the last one.
func (c *Cluster) addReplica(w workload, ordinal int) (p pod) {
	all := c.recent()
	age := 1 + c.random.Int64N(podScrapes-1) // of the last pod, at the end
	if w.kind == statefulSet && ordinal == 0 {
		age = int64(MinSpan/Interval) / 2 // Even the smallest cluster has a pod that has just moved.
	}
	born := all.end - age
	for born > all.first {
		born -= podScrapes
	}

	place := c.random.IntN(len(c.nodes))
	for ; born < all.end; born += podScrapes {
		gone := born + podScrapes - 1 // The stale markers need a scrape of their own, since some series continue with the next pod.
		place = (place + 1) % len(c.nodes)
		p = pod{lifetime: lifetime{max(born, all.first), min(gone, all.end)}, owner: w, node: c.nodes[place]}
		p.name = w.replicaSet + "-" + c.id(6)
		if w.kind == statefulSet {
			p.name = fmt.Sprintf("%s-%d", w.name, ordinal)
		}
		c.addPod(p)
	}
	return p
}
