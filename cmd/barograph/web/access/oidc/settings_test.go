package oidc

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func TestValidate(t *testing.T) {
	const valid = "issuer: 'https://idp.test', audience: a, "
	for text, want := range map[string]string{
		valid + "users: [{value: v, user: ops}]":                                   "",
		"issuer: i, audience: a, jwks_url: 'http://[::1]', match_user_names: true": "",
		"audience: a":                  "issuer is required",
		"issuer: 'https://idp.test'":   "audience is required",
		valid:                          "no token could choose a user",
		valid + "claim: ''":            "claim must not be empty",
		valid + "users: [{user: ops}]": "needs a value",
		valid + "users: [{value: v, user: anonymous}]":                     "there is no user",
		valid + "users: [{value: v, user: ops}, {value: v, user: bob}]":    "listed twice",
		valid + "match_user_names: true, jwks_url: 'https://u:p@idp.test'": "jwks_url: expected a URL without credentials",
		"issuer: 'http://idp.test', audience: a, match_user_names: true":   "issuer: the URL must begin with https://",
	} {
		var s Settings
		require.NoError(t, yaml.Unmarshal([]byte("{"+text+"}"), &s))
		if err := s.Validate(users); want == "" {
			require.NoError(t, err, text)
		} else {
			require.ErrorContains(t, err, want, text)
		}
	}
}

func TestChoose(t *testing.T) {
	for _, c := range []struct {
		claim, claims string
		names         bool
		want          string
	}{
		{"sub", `{"sub":"dev"}`, false, "bob"},
		{"sub", `{"sub":"alice"}`, false, ""},
		{"sub", `{"sub":"alice"}`, true, "alice"},
		{"sub", `{"sub":"ops"}`, true, ""},
		{"sub", `{"sub":7}`, true, ""},
		{"sub", `{"SUB":"dev"}`, true, ""},
		{"groups", `{"groups":["dev",1,"sre"]}`, false, "ops"},
		{"groups", `{"groups":["sre","dev"]}`, false, "ops"},
		{"groups", `{"groups":["alice","dev"]}`, true, "bob"},
		{"groups", `{"groups":["ops","bob","alice"]}`, true, "alice"},
		{"realm.roles", `{"realm":{"roles":["dev"]}}`, false, "bob"},
		{"https://idp.test/roles", `{"https://idp.test/roles":["dev"]}`, false, "bob"},
		{"kubernetes.io.namespace", `{"kubernetes":{},"kubernetes.io":{"namespace":"dev"}}`, false, "bob"},
		{"access.a.example.roles", `{"access":{"a.example":{"roles":["dev"]}}}`, false, "bob"},
		{"a.b", `{"a":{"c":"dev"},"":{"a.b":"dev"}}`, false, ""},
		{"scope", `{"scope":"profile dev"}`, false, "bob"},
		{"scp", `{"scp":"dev sre"}`, false, "ops"},
		{"scp", `{"scp":["profile","dev"]}`, false, "bob"},
		{"sub", `{"sub":"not sre"}`, false, ""},
		{"groups", `{"groups":["not sre"]}`, false, ""},
		{"email", `{"email":"dev","email_verified":true}`, false, "bob"},
		{"email", `{"email":"dev","email_verified":false}`, false, ""},
		{"email", `{"email":"dev","email_verified":[]}`, false, ""},
	} {
		var claims map[string]any
		require.NoError(t, json.Unmarshal([]byte(c.claims), &claims))
		s := &Settings{Claim: c.claim, MatchUserNames: c.names, Users: []Mapping{{"sre", "ops"}, {"dev", "bob"}}}
		user, ok := newChooser(s, users).choose(claims)
		require.Equal(t, c.want, user, c.claims)
		require.Equal(t, c.want != "", ok)
	}
}
