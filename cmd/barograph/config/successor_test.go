package config

import (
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
			err = fileReader{}.access(f, "barograph.yml")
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
		require.Equal(t, empty, f.Empty(), text)
	}
	f, err := LoadFile("")
	require.NoError(t, err)
	require.False(t, f.Empty(), "there is no file")
}
