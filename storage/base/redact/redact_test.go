package redact

import (
	"context"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		`Get "https://me:p@ss@sd/x?key=1&b=2": EOF`: `Get "https://xxxxx@sd/x?key=<secret>&b=<secret>": EOF`,
		"https://token@host/a@b":                    "https://xxxxx@host/a@b",
		"redis://:hunter2@a,redis://u:hunter2@b":    "redis://xxxxx@a,redis://xxxxx@b",
		"redis://u:hun/t?er 2#@db:6379":             "redis://xxxxx@db:6379",
		"redis://u:#hunter2@db":                     "redis://xxxxx@db",
		"u:hunter2@db:5432/name":                    "xxxxx@db:5432/name",
		"Cannot POST /write?a=1&amp;b=2 now":        "Cannot POST /write?a=<secret>&amp;b=<secret> now",
		"https://host/?aHVudGVyMg==&debug":          "https://host/?<secret>&debug",
		"redis%3A%2F%2Fu%3Ahunter2%40db":            "redis%3A%2F%2Fxxxxx%40db",
		"to http%3a%2f%2fh%3fk%3dhunter2 failed":    "to http%3A%2F%2Fh%3Fk%3D<secret> failed",
		"redis%253A%252F%252Fu%253Ahunter2%2540db":  "redis%253A%252F%252Fxxxxx%2540db",
		"bad header: Bearer from.a-file":            "bad header: Bearer <secret>",
	} {
		require.Equal(t, want, Text(text))
		require.Equal(t, want, Text(want), "a text may be redacted twice")
	}
}

func TestTextWithoutSecretsIsUnchanged(t *testing.T) {
	for _, text := range []string{
		`User "a@b" cannot list resource "pods"`,
		"http://host:80/@me", "http://[::1]:80/@me", "http://host:80: denied for a@b",
		"image:1.2@sha256:0123abcd",
		`([^:]+)(?::\d+)?;(\d+)`, `(.+?)=(.*)`, `https?://([^/]+)(/.*)?$`,
		"100% of http%3a%2f%2fhost%2fa+b",
		"Basic Authentication is required. Is it set?",
	} {
		require.Equal(t, text, Text(text))
	}
}

func TestAddress(t *testing.T) {
	require.Equal(t, "xxxxx@host:80", Address("hunter2@host:80"))
	require.Equal(t, "htp://xxxxx@host", Address("htp://u:hunter2@host"))
	require.Equal(t, "host:80/a", Address("host:80/a"))
}

func TestPublicParams(t *testing.T) {
	r := Redactor{PublicParam: func(name string) bool { return name == "target" || name == "match[]" }}
	for query, want := range map[string]string{
		"?match%5B%5D=up&key=1":                       "?match%5B%5D=up&key=<secret>",
		"?target=https%3A%2F%2Fexample.org%2Fa":       "?target=https%3A%2F%2Fexample.org%2Fa",
		"?target=u%3Ahunter2%40db":                    "?target=xxxxx%40db",
		"?target=redis%3A%2F%2Fu%3Ahunter2%40db":      "?target=redis%3A%2F%2Fxxxxx%40db",
		"?target=http%3A%2F%2Fh%3Fkey%3Dhunter2&a=1":  "?target=http%3A%2F%2Fh%3Fkey%3D<secret>&a=<secret>",
		"?target=http://u:hunter2@h/?key=hunter2&a=1": "?target=http://xxxxx@h/?key=<secret>&a=<secret>",
	} {
		require.Equal(t, "http://exporter/probe"+want, r.Text("http://exporter/probe"+query))
	}
}

func TestKnownSecrets(t *testing.T) {
	r := Redactor{Secrets: []string{"", "a", "sesame", "sesame street", `p"ss/word`, "https://u:letmein@hooks.example.org/services/T0123%3Aabcd"}}
	for text, want := range map[string]string{
		"a sesame street, a sesame":               "a <secret>, a <secret>",
		`"p\"ss/word" or p%22ss%2Fword`:           `"<secret>" or <secret>`,
		"hooks.example.org: /services/T0123:abcd": "hooks.example.org: /services/<secret>",
		"wrong password letmein":                  "wrong password <secret>",
	} {
		require.Equal(t, want, r.Text(text))
	}
}

func TestHidePaths(t *testing.T) {
	require.Equal(t, `Post "https://xxxxx@host/…": EOF`, Redactor{HidePaths: true}.Text(`Post "https://u:p@host/topic?a=b": EOF`))
}

func TestError(t *testing.T) {
	err := Error(&url.Error{Op: "Get", URL: "http://host/?key=hunter2", Err: context.Canceled})
	require.EqualError(t, err, `Get "http://host/?key=<secret>": context canceled`)
	require.ErrorIs(t, err, context.Canceled)
	require.NoError(t, Error(nil))
}
