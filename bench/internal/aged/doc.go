// Package aged generates months of the history of a Kubernetes cluster, as bundles for /api/v1/import/chunks or in the native
// format of VictoriaMetrics.
//
// Machines have lasting series. Pods have three series each, with the long labels of cAdvisor and kube-state-metrics, and are
// replaced every day. The same History always has the same samples, whatever its RawDays.
//
// The bundles are made to be stored quickly. Each has a range of fingerprints of one period: a month that is due for
// downsampling, or else a day. A node downsamples them on the way in, and never writes the raw days of an old month.
package aged
