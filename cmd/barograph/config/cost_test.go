package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMistakesInCostRules(t *testing.T) {
	rule := func(text string) string { return "barograph:\n  retention:\n    rules:\n    - " + text }
	for text, want := range map[string]string{
		rule(`{match: up, keep: 36h}`):                         "a.yml:3: barograph.retention.rules: rule 1: keep must be a whole number of days",
		rule(`{match: up}`):                                    "keep must be a whole number of days",
		rule(`{match: up, keep: 7}`):                           "a.yml:4",
		rule(`{keep: 7d}`):                                     "match must be a selector",
		rule(`{match: '{}', keep: 7d}`):                        "match must have a matcher",
		rule(`{match: 'env="dev"', keep: 7d}`):                 "match must be a selector",
		rule(`{match: 'rate(up[5m])', keep: 7d}`):              "match must be a selector",
		rule("match: {env=\"dev\"}\n      keep: 7d"):           "a.yml:4",
		rule(`{match: up, time: 7d}`):                          `a.yml:4: unknown key "time"`,
		"receive_relabel_configs: [{action: drop, regexp: a}]": `"regexp"`,
		"receive_relabel_configs: [{action: replace}]":         "a.yml:1: receive_relabel_configs: rule 1:",
		"receive_relabel_configs: [~]":                         "rule 1 is empty",
	} {
		_, err := parseFile("a.yml", []byte(text))
		require.ErrorContains(t, err, want, text)
	}
	f, err := parseFile("a.yml", []byte(rule(`{match: '{__name__=~".+"}', keep: 7d}`)+"\n    - {match: slo, keep: 30d}"))
	require.NoError(t, err)
	require.Len(t, f.costWarnings(), 1)
	plain, err := parseFile("a.yml", nil)
	require.NoError(t, err)
	require.Empty(t, RestartRequired(plain, f))
}

func TestReceiveRulesInTheSecondFile(t *testing.T) {
	const rules = "receive_relabel_configs: [{action: labeldrop, regex: pod}]"
	f, err := checkTwo(t, "global: {}", rules)
	require.NoError(t, err)
	require.Len(t, f.ReceiveRules(), 1)
	_, err = checkTwo(t, rules, rules)
	require.ErrorContains(t, err, "in the file of --config.file too")
}
