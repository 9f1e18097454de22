package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
)

func TestGlobalRulesInTheFile(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	for _, name := range []string{"a.rules", "b.rules", "c.rules"} {
		write(name, "groups: [{name: g, rules: [{record: r, expr: up}]}]")
	}
	write("broken", "groups: [{name: g, rules: [{record: r, expr: 'sum('}]}]")
	check := func(local, global string) (*File, error) {
		return CheckFile(write("f.yml", "rule_files: ["+local+"]\nbarograph:\n  global_rules: ["+global+"]"), "", nil)
	}
	for _, tc := range [][3]string{
		{"", "{}", "f.yml:3: barograph.global_rules: entry 1 has no files"},
		{"", "{files: ['']}", "an empty file name"},
		{"", "{files: [a.rules], partial: true}", `unknown key "partial"`},
		{"", "{files: ['[']}", "barograph.global_rules: "},
		{"", "{files: [broken]}", "broken:1:"},
		{"'*.rules'", "{files: [./b.rules]}", `b.rules" is also listed under rule_files`},
		{"", "{files: [a.rules]}, {files: ['*.rules'], partial_response: true}", "both with and without partial_response"},
	} {
		_, err := check(tc[0], tc[1])
		require.ErrorContains(t, err, tc[2])
	}

	f, err := check("a.rules", "{files: [b.rules]}, {files: ['b*.rules']}, {files: [c.rules], partial_response: true}")
	require.NoError(t, err)
	var modes []rules.Mode
	for _, file := range f.RuleSettings().Files {
		modes = append(modes, file.Mode)
	}
	require.Equal(t, []rules.Mode{rules.Local, rules.Global, rules.Partial}, modes)
	warnings, err := f.CheckNamed()
	require.NoError(t, err)
	require.Equal(t, []string{"barograph.global_rules is set without barograph.regions, so global rules read only this region"}, warnings)

	f, err = check("", "{files: [none.rules, 'none/*']}")
	require.NoError(t, err, "a node starts without the file")
	_, err = f.CheckNamed()
	require.ErrorContains(t, err, `none.rules" does not exist`)
}
