// Package alarmtest has only tests. They run every query of the dashboards in docs/grafana and of the rules in docs/examples
// against simulated targets, with Prometheus' engine, since Grafana's users and Prometheus' users run the same files.
//
//	metrics_test.go     what the targets expose, while they are healthy and during each fault
//	world_test.go       the samples that result, if a target also goes down, restarts or has just been discovered
//	queries_test.go     reads the queries, and evaluates them as a panel or a rule does
//	testdata/deadlines  the faults that each query must show, and how soon
//
// A new query needs a line in testdata/deadlines, and its metrics need entries in metrics_test.go. The tests name what is missing.
package alarmtest
