package job

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarnings(t *testing.T) {
	for keys, want := range map[string]string{
		`scheme: HTTPS, static_configs: [{targets: ['a:1', '[::1]:2', zürich]}]`: "",
		`scheme: htps`: `the scheme "htps" is neither http nor https`,
		`static_configs: [{targets: ['a:1'], labels: {__scheme__: tcp}}]`:                                          `the scheme "tcp" of target "a:1" is neither`,
		`static_configs: [{targets: ['a:1,b:2']}]`:                                                                 `target "a:1,b:2" looks like several targets`,
		`static_configs: [{targets: ['a:1; b:2']}]`:                                                                "looks like several targets",
		`static_configs: [{targets: [a:1 b:2]}]`:                                                                   "looks like several targets",
		`static_configs: [{targets: ['a:1 ']}]`:                                                                    `target "a:1 " has a space`,
		`static_configs: [{targets: ["\u200ba:1"]}]`:                                                               `target "\u200ba:1" has a space, a separator or an invisible character`,
		`static_configs: [{targets: ['a:1,b:2']}], relabel_configs: [{target_label: __address__, replacement: c}]`: "",
	} {
		c := one(t, "- {job_name: a, "+keys+"}", Defaults{})
		warnings, err := c.CheckFiles()
		require.NoError(t, err)
		got := c.Warning() + strings.Join(warnings, "\n")
		require.Contains(t, got, want)
		require.Equal(t, want == "", got == "", got)
	}
}
