package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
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

func TestRulesThatMatchEverythingOrNothing(t *testing.T) {
	const (
		received = "receive_relabel_configs: [{%s}]"
		scraped  = "scrape_configs: [{job_name: j, metric_relabel_configs: [{%s}]}]"
		targets  = "scrape_configs: [{job_name: j, relabel_configs: [{%s}]}]"
		kept     = "barograph: {retention: {rules: [{match: '%s', keep: 2d}, {match: up, keep: 9d}]}}"
	)
	for _, c := range []struct{ list, rule, want string }{
		{received, `action: keep, source_labels: [__name__], regex: ""`, "so it drops all series"},
		{scraped, `action: keep, source_labels: [__name__], regex: " "`, "so it drops all series"},
		{received, `action: drop, source_labels: [__name__], regex: " "`, "so it drops nothing"},
		{received, `action: keep, source_labels: [__meta_a, __meta_b], regex: a`, "reads only __meta_ labels"},
		{targets, `action: keep, source_labels: [a], regex: "a|b\n"`, "ends with a line break"},
		{scraped, `action: keep, source_labels: [a], regex: “a”`, "curly quotes"},
		{received, `action: drop, source_labels: [env], regex: "dev|"`, "whatever lacks the label env"},
		{targets, `action: drop, source_labels: [env], regex: "(dev||test)"`, "whatever lacks the label env"},
		{scraped, `action: keep, regex: a`, "has no source_labels"},
		{scraped, `action: labeldrop`, "removes __name__"},
		{targets, `action: labeldrop`, "removes all labels"},
		{kept, `{env=~".*"}`, "rule 1 matches all series"},

		{targets, `action: keep, source_labels: [__meta_kubernetes_service_label_app], regex: (web);true`, ""},
		{targets, `action: keep, source_labels: [__tmp_hash, __tmp_disable_sharding], regex: "0;|.+;.+"`, ""},
		{targets, `action: drop, source_labels: [__meta_kubernetes_pod_phase], regex: (Failed|Succeeded)`, ""},
		{targets, `action: labelkeep, regex: "__.*__|job"`, ""},
		{targets, `action: labeldrop, regex: "__n.*"`, ""},
		{scraped, `action: drop, source_labels: [id, pod], regex: ".+;"`, ""},
		{scraped, `action: drop, source_labels: [container], regex: ""`, ""},
		{scraped, `action: drop, source_labels: [env], regex: "dev(el|)"`, ""},
		{kept, `{env=~".+"}`, ""},
	} {
		path := filepath.Join(t.TempDir(), "a.yml")
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, c.list, c.rule), 0o600))
		f, err := CheckFile(path, "", nil)
		require.NoError(t, err, c.rule)
		if c.want == "" {
			require.Empty(t, f.costWarnings(), c.rule)
		} else {
			require.Contains(t, strings.Join(f.costWarnings(), "\n"), c.want, c.rule)
		}
	}
}
