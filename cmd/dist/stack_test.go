package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// Helm can't include a file in another chart's values, so they have a copy of our alerts.
func TestStackValuesHaveOurAlerts(t *testing.T) {
	read := func(name string, into any) {
		text, err := os.ReadFile("../../docs/examples/" + name)
		require.NoError(t, err)
		require.NoError(t, yaml.Unmarshal(text, into))
	}
	var alerts map[string]any
	var values struct {
		Rules map[string]map[string]any `yaml:"additionalPrometheusRulesMap"`
	}
	read("barograph.alerts.yml", &alerts)
	read("kube-prometheus-stack.values.yaml", &values)
	require.NotEmpty(t, alerts["groups"])
	require.Equal(t, alerts, values.Rules["barograph"])
}
