// Dashboards writes Grafana's dashboards to docs/grafana. `make dist-dashboards` runs it.
//
// Each dashboard is a list of panels in a file of its own here. Its variables are the data source, a cluster and an
// instance, so that all take var-cluster and var-instance in the URL. Where series have no label cluster, the value
// "All" selects them.
//
// The tests in cmd/barograph/e2e/alarmtest check each query for false alarms, and need an entry for a new one.
package main
