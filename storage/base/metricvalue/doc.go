// Package metricvalue reads counters and gauges back, so that the package that owns one can report its value without counting
// twice. It is too slow for hot paths.
package metricvalue
