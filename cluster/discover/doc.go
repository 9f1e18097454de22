// Package discover finds the targets of jobs and the Alertmanagers, with Prometheus' own libraries.
//
//	Prometheus' discovery.Config ─► New ─► discovery.Discoverer ─► groups of targets
//
// New adds to them: a discovery that can't start is retried, files of targets and credentials may have any encoding, a
// YAML file of targets may have several documents, and metrics have Barograph's names. Metrics.FileErrors lists the
// target files that can't be read, and Metrics.Failures the other discoveries that are failing; health.go explains how
// that is inferred. The available kinds depend on the build: see package kinds.
package discover
