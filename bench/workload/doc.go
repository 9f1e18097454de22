// Package workload has the queries that the benchmark runs on the data of package kube: either its own, or those of rule files
// and Grafana dashboards.
package workload
