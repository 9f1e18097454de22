// Package promflags knows the command line of Prometheus.
//
// prometheus-operator starts any image with Prometheus' arguments, and without a command. Translate turns them into those of
// `barograph serve`. Someone who types one of these flags after `serve` gets an error with the Advice for it instead.
package promflags
