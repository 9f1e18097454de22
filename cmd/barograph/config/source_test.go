package config

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// parseFile parses a configuration file that is not on the disk.
func parseFile(path string, text []byte) (*File, error) {
	return parseSources(source{path: path, dir: filepath.Dir(path), text: text}, source{})
}

// checkTwo checks a file a/main.yml and a file b/own.yml with the section barograph.
func checkTwo(t *testing.T, main, own string) (*File, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"a/main.yml": main, "b/own.yml": own} {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	return CheckFile("a/main.yml", "b/own.yml", nil)
}

func TestSecondFile(t *testing.T) {
	f, err := checkTwo(t, `
global: {scrape_interval: 5s, query_log_file: queries.log}
rule_files: [rules/*.yml]
scrape_configs: [{job_name: a, authorization: {credentials_file: /secret}, file_sd_configs: [{files: [targets.json]}]}]`, `
barograph:
  retention: {time: 1y}
  global_rules: [{files: [global.yml]}]`)
	require.NoError(t, err)
	require.Equal(t, Duration(365*24*time.Hour), f.Barograph.Retention.Time)
	require.Equal(t, Duration(5*time.Second), f.Barograph.SelfScrape.Interval)
	require.ElementsMatch(t, []string{"a/main.yml", "a/rules/*.yml", "/secret", "b/own.yml", "b/global.yml"}, f.Watched())

	f, err = checkTwo(t, "global: {}", "# nothing\n")
	require.NoError(t, err)
	require.True(t, f.own.empty)
}

func TestErrorsNameTheirFile(t *testing.T) {
	for _, tc := range []struct{ main, own, want string }{
		{"global: {}\nbarograph: {}", "", "a/main.yml:2: with --config.barograph-file, this section belongs in b/own.yml"},
		{"", "barograph: {}\nrule_files: [a]", "b/own.yml:2: rule_files belongs in the file of --config.file"},
		{"", "retention: {time: 1d}", "b/own.yml:1: "},
		{"", "\nbarograph: {web: {max_connections: -1}}", "b/own.yml:2: barograph.web"},
		{"\n\nglobal: {scrape_timeout: 1h}", "barograph: {}", "a/main.yml:3: global.scrape_timeout"},
		{"", "barograph: {access: {users: [{name: a}]}}", "b/own.yml:"},
	} {
		_, err := checkTwo(t, tc.main, tc.own)
		require.ErrorContains(t, err, tc.want)
	}
}
