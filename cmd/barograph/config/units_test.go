package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSizesAsPeopleWriteThem(t *testing.T) {
	for text, want := range map[string]Bytes{
		"0": 0, "12": 12, "12B": 12, "10GB": 10 << 30, "10gb": 10 << 30, "10 GB": 10 << 30, "10G": 10 << 30, "10g": 10 << 30, "10GiB": 10 << 30,
		"10Gi": 10 << 30, "1.5KiB": 1536, " 512MB ": 512 << 20,
	} {
		var b Bytes
		require.NoError(t, b.Set(text), text)
		require.Equal(t, want, b, text)
	}
	for _, text := range []string{"", "-5", "big", "GB", "10XB", "10 G B", "1e3", "1.5", "99999999999999999999"} {
		require.ErrorContains(t, new(Bytes).Set(text), "is not a size (like 512MB or 2GiB)", text)
	}
}

// Negative limits work as docs/reference/configuration.md describes.
func TestNegativeLimits(t *testing.T) {
	f, err := parseFile("f.yml", []byte(`barograph:
  limits: {import_bytes: -1, in_flight_bytes: -1, label_name_bytes: -1, label_value_bytes: -1, metadata_bytes: -1, active_series: -1}
  query: {max_query_bytes: -1, max_bytes: -5, max_memory: -1, max_length: -1, max_regex_length: -1, max_samples: -1, max_series: -1}
`))
	require.NoError(t, err)
	require.Equal(t, int64(-1), f.Barograph.Query.Options().MaxBytes)
	require.Equal(t, -1, f.Barograph.Limits.Options().LabelNameBytes)
	again, err := parseFile("f.yml", []byte(f.String()))
	require.NoError(t, err)
	require.Equal(t, f.Barograph, again.Barograph)

	var cfg Flags
	require.NoError(t, cfg.EnsureDefaults())
	cfg.Query.MaxSamples = -1
	require.NoError(t, cfg.Validate())
	require.Equal(t, -1, cfg.Override(f.Barograph).Query.MaxSamples)
	for _, text := range []string{"limits: {body_bytes: -1}", "limits: {histogram_buckets: -1}", "query: {max_queued: -1}", "query: {max_concurrency: -1}", "retention: {size: -1}"} {
		_, err := parseFile("f.yml", []byte("barograph: {"+text+"}"))
		require.Error(t, err, text)
	}
}
