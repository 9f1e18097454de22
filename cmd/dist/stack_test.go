package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const stackValues = "../../docs/examples/kube-prometheus-stack.values.yaml"

// Our values come last, so they replace the user's. They must leave the resources alone, and the manual must name their lists.
func TestStackValuesKeepUserSettings(t *testing.T) {
	values := parseYAML(t, readFile(t, stackValues))
	spec := field(values, "prometheus.prometheusSpec").(object)
	require.NotContains(t, spec, "resources")

	instructions := manualSection(t, "Install or move")
	for _, section := range []object{values, values["prometheus"].(object), spec} {
		for key, value := range section {
			if _, isList := value.([]any); isList {
				require.Regexp(t, "(?m)^- .*`"+key+"`", instructions)
			}
		}
	}
}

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
