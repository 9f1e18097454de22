// Package pods generates the series of Kubernetes pods from a seed and a shape, and encodes them as senders and exporters do.
//
// A pod has 28 series with the labels of kube-state-metrics, cAdvisor and an HTTP server. The seed sets all names and values, and
// the shape sets the properties that a server might be tuned to. A value depends only on its series and its round of scrapes, so
// rounds can be encoded in any order, and computed again to check what a server has stored.
package pods
