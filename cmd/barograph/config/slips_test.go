package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A node starts with an empty retention rule and warns of it, but the check refuses the file.
func TestEmptyRetentionRule(t *testing.T) {
	const section = "barograph:\n  retention:\n    rules:\n    - {match: up, keep: 7d}\n    -\n"
	f, err := checkTwo(t, "global: {}", section)
	require.NoError(t, err)
	require.Len(t, f.RetentionRules(), 1)
	require.Equal(t, []string{"barograph.retention.rules: rule 2 is empty, and is ignored"}, f.warnings())

	_, err = f.CheckNamed()
	require.ErrorContains(t, err, f.own.path+":3: barograph.retention.rules: rule 2 is empty")
}

func TestDropRulesWithoutRegex(t *testing.T) {
	const rules = "[{source_labels: [a], regex: b, action: drop}, {source_labels: [a], action: drop}]"
	for list, text := range map[string]string{
		"receive_relabel_configs":             "receive_relabel_configs: " + rules,
		`job "j": relabel_configs`:            "scrape_configs: [{job_name: j, relabel_configs: " + rules + "}]",
		`job "j": metric_relabel_configs`:     "scrape_configs: [{job_name: j, metric_relabel_configs: " + rules + "}]",
		"remote_write: write_relabel_configs": "remote_write: [{url: 'http://localhost/', write_relabel_configs: " + rules + "}]",
		"alerting: alert_relabel_configs":     "alerting: {alert_relabel_configs: " + rules + "}",
	} {
		f, err := checkTwo(t, text, "barograph: {}")
		require.NoError(t, err)
		warnings := f.costWarnings()
		require.Len(t, warnings, 1, list)
		require.Contains(t, warnings[0], list+": rule 2 has no regex")
	}
}
