package config

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Wherever a file is cut off, even one that was edited, a reload either fails or leaves the team its scope.
func TestFileThatIsCutOff(t *testing.T) {
	whole := `global:
  scrape_interval: 15s
barograph:
  access:
    users:
      - name: shop
        token_sha256: ` + strings.Repeat("a", 64) + `
        roles: [read]
        scope:
          labels:
            team: shop
          match: '{a="b"}'
`
	load := func(text string) (*File, error) {
		f, err := parseFile("barograph.yml", []byte(text))
		if err == nil {
			err = fileReader{}.access(f)
		}
		return f, err
	}
	before, err := load(whole)
	require.NoError(t, err)
	edited := strings.Replace(whole, "roles: [read]\n", "roles: [read, write]\n        # Only its own series.\n", 1)
	edited = strings.Replace(edited, "15s", "30s", 1)
	for _, text := range []string{whole, edited} {
		refused := 0
		for n := range len(text) {
			next, err := load(text[:n])
			if err != nil {
				continue
			}
			if before.CheckSuccessor(next, true) != nil {
				refused++
				continue
			}
			user, ok := next.Users().ByOwner("shop")
			require.True(t, ok, text[:n])
			require.Equal(t, `{team="shop", a="b"}`, user.Scope.String(), text[:n])
		}
		require.Greater(t, refused, 10)
	}

	intended, err := load(whole[:strings.Index(whole, "        scope:")] + "# The shop may see everything.\n")
	require.NoError(t, err)
	require.NoError(t, before.CheckSuccessor(intended, true))
	for _, text := range []string{
		strings.Replace(whole, "team: shop", "team: store", 1),
		whole[:strings.Index(whole, "        scope:")] + "      - {name: ops, token_sha256: " + strings.Repeat("b", 64) + ", roles: [admin]}\n",
		whole[:strings.Index(whole, "        scope:")] + "rule_files: []\n",
	} {
		intended, err := load(text)
		require.NoError(t, err)
		require.NoError(t, before.CheckSuccessor(intended, true), text)
	}
}

func TestEmptyFile(t *testing.T) {
	for text, empty := range map[string]bool{
		"": true, "\r\n \n": true, "\ufeff": true, "# later\n": true, "---\n": true, "{}": true, "null": true, "global: {}": false,
	} {
		f, err := parseFile("barograph.yml", []byte(text))
		require.NoError(t, err, text)
		require.Equal(t, empty, f.own.empty, text)
	}
	f, err := LoadFile("")
	require.NoError(t, err)
	require.False(t, f.own.empty, "there is no file")
}

func TestUnattendedReload(t *testing.T) {
	users := func(scope string) string {
		return "barograph: {access: {users: [{name: a, roles: [read], token_sha256: " + strings.Repeat("a", 64) + scope + "}]}}"
	}
	files := map[string]string{
		"jobs.yml": "scrape_configs: [{job_name: a}]",
		"main.yml": "{rule_files: [a.rules], scrape_config_files: [jobs.yml]}", "own.yml": users(", scope: {labels: {team: a, dc: b}}"),
		"a.rules": "groups: [{name: g, rules: [{record: a, expr: '1'}]}]",
	}
	for _, tc := range []struct{ file, text, want string }{
		{"own.yml", users(", scope: {labels: {team: other, dc: b}}"), ""},
		{"own.yml", users(", scope: {labels: {team: a}}"), `does not remove the scope of user "a"`},
		{"own.yml", users(""), `does not remove the scope of user "a"`},
		{"own.yml", "barograph: {access: {enabled: false}}", "does not turn off access control"},
		{"main.yml", "", "main.yml, which has become empty"},
		{"main.yml", "rule_files: []", ""},
		{"a.rules", "", "a.rules, which has become empty"},
		{"a.rules", "# generated\n---\n", "a.rules, which has become empty"},
		{"a.rules", "groups: []", ""},
		{"a.rules", "---\n---\ngroups: []", ""},
		{"jobs.yml", "# generated\n", "jobs.yml, which has become empty"},
		{"jobs.yml", "scrape_configs: []", ""},
	} {
		t.Chdir(t.TempDir())
		load := func(files map[string]string) *File {
			for name, text := range files {
				require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
			}
			f, err := CheckFile("main.yml", "own.yml", nil)
			require.NoError(t, err)
			return f
		}
		before := load(files)
		if err := before.CheckUnattended(load(map[string]string{tc.file: tc.text})); tc.want == "" {
			require.NoError(t, err, tc.text)
		} else {
			require.ErrorContains(t, err, tc.want)
		}
	}
}

// A file that is cut off before the scope of its last user must not let that user see everything.
func TestFileEndsInUserWithoutScope(t *testing.T) {
	const (
		head   = "barograph:\n  access:\n    users:\n"
		scoped = "      - {name: shop, certificate_name: shop, roles: [read], scope: {labels: {team: shop}}}\n"
		last   = "      - name: last\n        certificate_name: last\n        roles: [read]\n"
	)
	for text, refused := range map[string]string{
		head + scoped + last: "last",
		head + scoped + last + "#       scope: {labels: {team: a}}\n": "last",
		head + scoped + "    anonymous:\n      roles: [read]\n":       "anonymous",

		head + last:                                                "",
		head + last + scoped:                                       "",
		head + scoped + last + "# end\n":                           "",
		head + scoped + last + "        scope: all\n":              "",
		head + scoped + last + "  self_scrape: {enabled: false}\n": "",
		head + scoped + last + "    enabled: false\n":              "",
		head + scoped + "    anonymous: {roles: [read]}\n":         "",
		head + scoped + "      - {name: last,\n         certificate_name: last, roles: [read]}": "",
		head + "      - {name: ops, certificate_name: ops, roles: [read], scope: all}\n" + last: "",
	} {
		_, err := checkTwo(t, "", text)
		if refused == "" {
			require.NoError(t, err, text)
		} else {
			require.ErrorContains(t, err, `ends in the entry of user "`+refused+`"`, text)
		}
	}
}

// No beginning of a valid file may have the anonymous user without its port.
func TestPortIsNotCutOff(t *testing.T) {
	const head = "barograph:\n  access:\n    anonymous:\n"
	_, err := checkTwo(t, "", head+"      roles: [write]\n      port: push\n")
	require.ErrorContains(t, err, "write port above roles")

	whole := head + "      port: push\n      roles: [write]\n"
	for size := len(head); size <= len(whole); size++ {
		f, err := checkTwo(t, "", whole[:size])
		require.Equal(t, size >= len(whole)-1, err == nil, "%q", whole[:size])
		if err == nil {
			require.NotNil(t, f.Barograph.Access.Anonymous.Port)
		}
	}
}
