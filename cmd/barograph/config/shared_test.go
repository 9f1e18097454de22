package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExplicitDefaultsAreNoDifference(t *testing.T) {
	digestsOf := func(text string) map[string]uint64 {
		f, err := parseFile("barograph.yml", []byte(text))
		require.NoError(t, err)
		return Running{Flags: &Flags{}, AtStart: &f.Barograph, File: f}.Digests()
	}

	require.Equal(t, digestsOf(""), digestsOf(`
global: {scrape_interval: 1m, scrape_timeout: 10s, evaluation_interval: 1m}
barograph:
  ha: {cluster_label: cluster, replica_label: __replica__, failover: 30s}
  limits: {future_tolerance: 10m, histogram_buckets: 10000, label_name_bytes: 1KiB, label_value_bytes: 8KiB, labels_per_series: 128}
  notifications: {enabled: true}
  push: {interval: 1m, max_groups: 100000}
  query: {lookback_delta: 5m}
  region_label: region
  remote_write: {enabled: true}
`))
}
