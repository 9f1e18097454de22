package access

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"golang.org/x/crypto/bcrypt"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// load reads a section as package config does. files are pairs of names and contents.
func load(t testing.TB, text string, files ...string) (*Users, error) {
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		require.NoError(t, os.WriteFile(filepath.Join(dir, files[i]), []byte(files[i+1]), 0o600))
	}
	f, err := yamlfile.Parse([]byte(text))
	require.NoError(t, err)
	doc, err := f.Single()
	require.NoError(t, err)
	s := &Settings{}
	if err := f.Decode(doc, s); err != nil {
		return nil, err
	}
	return Complete(s, doc).Load(dir, "replica")
}

func mustLoad(t testing.TB, text string, files ...string) *Users {
	users, err := load(t, text, files...)
	require.NoError(t, err)
	return users
}

// user returns the settings of a user whose token is NAME-token.
func user(name, rest string) string {
	return fmt.Sprintf("{name: %q, token_sha256: ['%x'], %s}", name, sha256.Sum256([]byte(name+"-token")), rest)
}

func listOf(users ...string) string { return "users: [" + strings.Join(users, ", ") + "]\n" }

func hashOf(t testing.TB, password string) string {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	require.NoError(t, err)
	return string(hash)
}

func TestInvalidSettings(t *testing.T) {
	const secret = "hunter2"
	reader := func(rest string) string { return listOf(user("a", "roles: [read], "+rest)) }
	const tenants = "tenant_label: org\n"
	for text, want := range map[string]string{
		"users: []": "neither users nor anonymous",
		listOf(user("a", "roles: [read]"), user("a", "roles: [write]")): "same name",
		listOf(user("a/b", "roles: [read]")):                            `must not contain "/"`,
		listOf(user("*", "roles: [read]")):                              `must not contain "/"`,
		listOf(user("a\n", "roles: [read]")):                            "printable",
		listOf(user("", "roles: [read]")):                               "name is missing",
		listOf(user("anonymous", "roles: [read]")):                      "reserved",
		listOf(user("a", "roles: []")):                                  "roles is missing",
		listOf(user("a", "roles: [root]")):                              `unknown role "root"`,
		listOf("{name: a, roles: [read]}"):                              "no credentials",
		"anonymous: {roles: [read], scope: }":                           "anonymous: scope is empty",
		"anonymous: {roles: [read], password: " + secret + "}":          `unknown key "password"`,

		reader("password: " + secret):                                                                            "not a bcrypt hash",
		reader("password: '$2y$17$" + strings.Repeat("a", 53) + "'"):                                             "maximum is 16",
		reader("token: " + secret):                                                                               `unknown key "token"`,
		reader("password:" + secret):                                                                             `unknown key "password:<secret>"`,
		reader("token_file: missing"):                                                                            "no such file",
		reader("token_file: blank"):                                                                              "is empty",
		reader("token_file: two"):                                                                                "must contain one token",
		listOf("{name: a, roles: [read], token_sha256: [" + secret + "]}"):                                       "entry 1 is not a SHA-256",
		listOf("{name: a, roles: [read], token_sha256: " + secret + "}"):                                         "entry 1 is not a SHA-256",
		listOf("{name: a, roles: [read], token_sha256: {a: " + secret + "}}"):                                    "a list of hashes",
		listOf("{name: a, roles: [read], password: [" + secret + "]}"):                                           "not a list",
		listOf(user("a", "roles: [read]"), "{name: b, roles: [read], token_file: a}"):                            `user "a" has the same token`,
		listOf(fmt.Sprintf("{name: a, roles: [read], token_sha256: [%x]}", sha256.Sum256(nil))):                  "empty token",
		listOf(user("a", "roles: [read], certificate_name: c"), user("b", "roles: [read], certificate_name: c")): "same certificate_name",

		reader("scope: "):                                       "scope is empty",
		reader("scope: {}"):                                     "scope is empty",
		reader("scope: {labels: {a: b}, match: }"):              "scope.match is empty",
		reader("scope: {labels: , match: up}"):                  "scope.labels is empty",
		reader("scope: {match: '{}'}"):                          "scope.match is empty",
		reader("scope: {match: 'sum(up)'}"):                     "scope.match: ",
		reader("scope: {label: {a: b}}"):                        `unknown key "label"`,
		reader("scope: {labels: {a: b, c: }}"):                  `the value of "c" is empty`,
		reader("scope: {labels: {__name__: up}}"):               "__name__ can't be forced",
		reader("scope: {labels: {__a: b}}"):                     "reserved",
		reader("scope: {labels: {replica: b}}"):                 "HA deduplication",
		reader(`scope: {labels: {a: b}, match: '{a="c"}'}`):     "excludes the forced label",
		reader("limits: {active_series: 1}"):                    "requires scope.labels",
		reader("limits: {active_series: 1}, scope: {match: a}"): "requires scope.labels",
		reader("limits: {concurrent_queries: -1}"):              "negative",
		listOf(user("a", "roles: [copy], scope: {match: a}")):   "role copy",

		reader("tenants: [x]"):                                      "requires barograph.access.tenant_label",
		tenants + reader("tenants: "):                               "tenants is empty",
		tenants + reader("tenants: [x, x]"):                         "listed twice",
		tenants + reader("tenants: [x/y]"):                          "is not an ID",
		tenants + reader("tenants: [x], scope: {labels: {org: x}}"): "both scope.labels and tenants",
		"tenant_label: __name__\n" + reader(""):                     "tenant_label: __name__",

		reader("") + "jwt: {issuer: 'https://a', match_user_names: true}":                         "audience is required",
		reader("") + "jwt: {issuer: 'https://a', audience: b, users: [{value: v, user: nobody}]}": `no user "nobody"`,
		reader("") + "jwt: {issuers: a}":                                                          "issuers",
		reader("") + "jwt: [a]":                                                                   "must be a mapping",
	} {
		_, err := load(t, text, "blank", " \n", "two", secret+"\n"+secret+"\n", "a", "a-token\n")
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), secret, text)
	}
}

// Aliases, merge keys and null entries neither hide a blank scope nor shift the line numbers.
func TestBlankScopeInTemplates(t *testing.T) {
	_, err := load(t, "users:\n-\n- &a "+user("a", "roles: [read], scope: ")+"\n- {<<: *a, name: b}\n")
	require.ErrorContains(t, err, `3: barograph.access.users: user "a": scope is empty`)
	require.ErrorContains(t, err, `4: barograph.access.users: user "b": scope is empty`)

	var blank struct{ Access yaml.Node }
	require.NoError(t, yaml.Unmarshal([]byte("access:"), &blank))
	_, err = Complete(nil, &blank.Access).Load("")
	require.ErrorContains(t, err, "neither users nor anonymous")
}

func TestTokenFileEncodings(t *testing.T) {
	for _, content := range []string{"ab", "ab\r\n", " ab\n\n", "\xef\xbb\xbfab\n", "\xff\xfea\x00b\x00\r\x00\n\x00"} {
		users := mustLoad(t, "users: [{name: a, token_file: f, roles: [read]}]", "f", content)
		require.NotNil(t, users.byToken[users.key.hash("ab")], "%q", content)
		require.Len(t, users.Warnings(), 1, "the token is short")
	}
}

func TestDirectory(t *testing.T) {
	users := mustLoad(t, "tenant_label: org\nanonymous: {roles: [write], scope: {labels: {team: flink}}}\n"+listOf(
		user("ops", "roles: [admin]"),
		user("lead", "roles: [admin], scope: {match: up}"),
		user("multi", "roles: [rules], tenants: [x, y], scope: {labels: {team: m}}, limits: {active_series: 5}")))
	for owner, want := range map[string]string{
		"ops": "{}", "lead": `{__name__="up"}`, "multi/y": `{org="y", team="m"}`, "anonymous": `{team="flink"}`,
		"multi": "", "multi/z": "", "ops/x": "", "nobody": "", "": "",
	} {
		u, ok := users.ByOwner(owner)
		require.Equal(t, want != "", ok, owner)
		if ok {
			require.Equal(t, want, u.Scope.String(), owner)
			require.Equal(t, owner == "ops", u.Admin, owner)
		}
		_, ok = users.RuleOwner(owner)
		require.Equal(t, want != "" && owner != Anonymous, ok, owner)
	}
	require.Len(t, users.Limited(), 2)

	users = nil
	_, ok := users.ByOwner("ops")
	require.False(t, ok)
	require.Empty(t, users.Limited())
}

func TestHashesInBlockScalars(t *testing.T) {
	g := newGuard(mustLoad(t, fmt.Sprintf("users:\n- name: a\n  roles: [read]\n  password: |\n    %s\n  token_sha256: >\n    %x\n",
		hashOf(t, " spaced "), sha256.Sum256([]byte("a-token")))))
	require.Equal(t, "a{}", outcome(g, as("a")))
	require.Equal(t, "a{}", outcome(g, basic("a", " spaced ")))
	require.Equal(t, "401", outcome(g, basic("a", "spaced")))
}

func TestUnusableLimits(t *testing.T) {
	for limits, want := range map[string]string{
		"":                          "limits of user NAME is blank",
		"{active_series: }":         "limits.active_series of user NAME is blank, so there is no limit",
		"{<<: {active_series: ~}}":  "limits.active_series of user NAME is blank",
		"{samples_per_second: 0.5}": "is 0.5, which is not a whole number, so there is no limit",
		"{concurrent_queries: 1.5}": "is 1.5, which is not a whole number, so it is rounded down",
		"{samples_per_second: 1e6, concurrent_queries: 0}": "",
		"{}": "",
	} {
		rights := "roles: [read], limits: " + limits
		for name, text := range map[string]string{`"a"`: listOf(user("a", rights)), `"anonymous"`: "anonymous: {" + rights + "}"} {
			users := mustLoad(t, text)
			if want == "" {
				require.Empty(t, users.Warnings(), text)
				continue
			}
			require.Len(t, users.UnusableLimits(), 1, text)
			require.Len(t, users.Warnings(), 1, text)
			require.Contains(t, users.Warnings()[0], strings.Replace(want, "NAME", name, 1))
		}
	}
}
