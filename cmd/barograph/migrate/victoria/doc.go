// Package victoria has what both `barograph import URL` and `barograph compare` must know about VictoriaMetrics as a source: how it
// parses times, how it selects a tenant, and how it refuses times beyond its retention.
package victoria
