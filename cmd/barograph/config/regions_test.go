package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRegionsInTheFile(t *testing.T) {
	for text, want := range map[string]string{
		"regions: {name: a}":                                "f.yml:1: barograph.regions must be a list",
		"regions: [{name: a}]":                              `f.yml:1: barograph.regions: region "a" has no urls`,
		"regions: [{urls: ['http://a']}]":                   "is not the --cluster.region of a region",
		"regions: [{name: all, urls: ['http://a']}]":        "is not the --cluster.region of a region",
		"regions: [{name: a, urls: ['sh-1:11013']}]":        "a URL is not like https://HOST:11013",
		"regions: [{name: a, urls: ['http://a'], user: x}]": `unknown key "user"`,
		"region_label: __name__":                            `barograph.region_label: "__name__" is not a valid label`,
		"regions: [{name: a, urls: ['http://a'], basic_auth: {username: u}, authorization: {credentials: x}}]": "at most one of basic_auth",
		"regions: [{name: a, urls: ['http://a']}, {name: a, urls: ['http://b']}]":                              `region "a" is given twice`,
	} {
		_, err := parseFile("f.yml", []byte("barograph: {"+text+"}"))
		require.ErrorContains(t, err, want, text)
	}
	f, err := parseFile("f.yml", []byte("barograph: {regions: [{name: a, urls: ['http://u:hunter2@a'], basic_auth: {username: u, password: hunter2}}, {name: b, urls: ['http://b'], basic_auth: {username: u, password_file: none}}]}"))
	require.NoError(t, err)
	require.NotContains(t, f.String(), "hunter2")
	warnings := f.checkRegions()
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], `region "b": basic_auth.password_file`)
}

func TestFollowInTheFile(t *testing.T) {
	for text, want := range map[string]string{
		"[]":                               "f.yml:1: barograph.follow must be a mapping",
		"{every: 1m}":                      "f.yml:1: barograph.follow: there are no urls",
		"{urls: ['sh-1:11013']}":           "a URL is not like https://HOST:11013",
		"{urls: ['http://a'], x: 1}":       `unknown key "x"`,
		"{urls: ['http://a'], every: 1}":   "every",
		"{urls: ['http://a'], every: 2h}":  "every: 2h is not between 1s and 1h",
		"{urls: ['http://a'], rate: 0}":    "rate: it must be more than 0",
		"{urls: ['http://a'], rate: lots}": "rate",

		"{urls: ['http://a'], mode: Active}":                    `mode: "Active" is neither standby nor active`,
		"{urls: ['http://a'], mode: active, archive: true}":     "an archive cannot have mode: active",
		"{urls: ['http://a'], mode: active, start_as: standby}": "neither primary nor secondary",
		"{urls: ['http://a'], start_as: secondary}":             "neither primary nor standby",
	} {
		_, err := parseFile("f.yml", []byte("barograph: {follow: "+text+"}"))
		require.ErrorContains(t, err, want, text)
	}
	f, err := parseFile("f.yml", []byte("barograph: {follow: {urls: ['http://u:hunter2@a'], rate: 1MiB, basic_auth: {username: u, password: hunter2}}}"))
	require.NoError(t, err)
	require.NotContains(t, f.String(), "hunter2")
	require.Equal(t, Bytes(1<<20), f.follow.rate)
	require.Equal(t, Duration(time.Minute), f.follow.every)
}
