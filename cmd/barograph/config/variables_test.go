package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnexpandedVariables(t *testing.T) {
	path := filepath.Join(t.TempDir(), "barograph.yml")
	require.NoError(t, os.WriteFile(path, []byte(`global: {external_labels: {url: "${HOME}"}}
rule_files: ["${RULES}/*.yml"]
scrape_configs: [{job_name: a, relabel_configs: [{target_label: b, regex: "(?P<name>.*)", replacement: "${name}"}]}]
barograph: {backup: {url: "/backups/${SITE}"}}
`), 0o600))

	f, err := LoadFile(path)
	require.NoError(t, err)
	require.Equal(t, []string{
		"rule_files in line 2 contains ${RULES}, which is used literally: environment variables are not expanded there",
		"url in line 4 contains ${SITE}, which is used literally: environment variables are not expanded there",
	}, f.warnings())
}
