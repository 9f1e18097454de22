package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWebConfigErrorsNameUserAndLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "web.yml")
	for text, want := range map[string]string{
		"": "", "tls_server_config: {min_version: TLS13}\nhttp_server_config: {http2: false}\nrate_limit: {interval: 1s, burst: 3}\n": "",
		"basic_auth_users:\n  bob: $2y$10$ME3dyyEvYRiNhTOnO3IU0eCEbyJZ9KTcpd0wdTs9eoa7BUnXo4MWG\n  alice: alice123\n": `:3: the password of user "alice" is not a bcrypt hash`,
		"basic_auth_users:\n  alice:alice123\n":           ":2: a space is missing after the colon",
		"tls_server_config:\n  cert_fiel: a\n":            `:2: unknown key "cert_fiel" in tls_server_config`,
		"tls_server_config:\n  min_version: TLS1\n":       ":2: ",
		"basic_auth_users: {}\n---\nbasic_auth_users: {}": ":3: a second YAML document begins here",
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		var cfg Flags
		cfg.Web.ConfigFile = path
		require.NoError(t, cfg.EnsureDefaults())
		err := cfg.Validate()
		if want == "" {
			require.NoError(t, err, text)
			continue
		}
		require.ErrorContains(t, err, "--web.config.file="+path+want)
		require.NotContains(t, err.Error(), "alice123")
	}
}
