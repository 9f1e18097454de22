// Package kube generates the metrics of a Kubernetes cluster, as remote-write requests or as targets to scrape. Metrics and labels
// have the names that cAdvisor, kube-state-metrics, kubelets, node_exporter and API servers use, so that existing rules and
// dashboards find data.
//
//	Start                              Recent             End
//	  ├── the series of the API's SLOs ──┼─────────────────┤
//	                                     ├── all others ───┤
//
// The data has the properties that make real queries expensive:
//
//   - A series has about 450 bytes of labels.
//   - A fifth of the pods is replaced each hour, except for those of DaemonSets. A pod of a StatefulSet returns under its name
//     on another node, so the keys of a join are unique only at each step.
//   - cAdvisor's samples have irregular timestamps of their own and no stale markers, so a pod overlaps with its successor.
//
// Commonly used recorded series are generated too. They have the right labels, but their values are not computed from other
// series. The same Options always give the same samples.
package kube
