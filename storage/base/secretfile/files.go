package secretfile

import (
	"maps"
	"slices"

	"github.com/prometheus/common/config"
)

// File is a file that an HTTP client reads for each request or each new connection.
type File struct {
	// Key is its place in the client's configuration, such as tls_config.ca_file.
	Key  string
	Path string
}

// Files returns the files with the credentials, headers and certificates of a validated configuration.
func Files(c *config.HTTPClientConfig) []File {
	files := tlsFiles("tls_config", &c.TLSConfig)
	if a := c.Authorization; a != nil {
		files = append(files, File{"authorization.credentials_file", a.CredentialsFile})
	}
	if a := c.BasicAuth; a != nil {
		files = append(files, File{"basic_auth.username_file", a.UsernameFile}, File{"basic_auth.password_file", a.PasswordFile})
	}
	if a := c.OAuth2; a != nil {
		files = append(files, File{"oauth2.client_secret_file", a.ClientSecretFile},
			File{"oauth2.client_certificate_key_file", a.ClientCertificateKeyFile})
		files = append(files, tlsFiles("oauth2.tls_config", &a.TLSConfig)...)
	}
	if c.HTTPHeaders != nil {
		for _, name := range slices.Sorted(maps.Keys(c.HTTPHeaders.Headers)) {
			for _, path := range c.HTTPHeaders.Headers[name].Files {
				files = append(files, File{"http_headers." + name + ".files", path})
			}
		}
	}
	return slices.DeleteFunc(files, func(f File) bool { return f.Path == "" })
}

func tlsFiles(key string, t *config.TLSConfig) []File {
	return []File{{key + ".ca_file", t.CAFile}, {key + ".cert_file", t.CertFile}, {key + ".key_file", t.KeyFile}}
}
