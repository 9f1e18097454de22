package client

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/prometheus/common/config"
)

// CheckFiles returns an error for the first file with credentials, a header or TLS material that can't be read. The files of
// cloud providers are not checked; their libraries report them with the first request.
func (c *Config) CheckFiles() error {
	for _, f := range clientFiles(&c.entry.HTTPClient) {
		if f.path == "" {
			continue
		}
		if err := checkReadable(f.path); err != nil {
			return fmt.Errorf("%s: %w", f.key, err)
		}
	}
	return nil
}

func checkReadable(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	_, err = io.Copy(io.Discard, io.LimitReader(f, 1)) // A directory can be opened, but not read.
	return err
}

// namedFile is a key whose value is a path, which may be empty.
type namedFile struct{ key, path string }

func clientFiles(h *config.HTTPClientConfig) []namedFile {
	files := tlsFiles("tls_config", &h.TLSConfig)
	if a := h.Authorization; a != nil {
		files = append(files, namedFile{"authorization.credentials_file", a.CredentialsFile})
	}
	if a := h.BasicAuth; a != nil {
		files = append(files, namedFile{"basic_auth.username_file", a.UsernameFile}, namedFile{"basic_auth.password_file", a.PasswordFile})
	}
	if a := h.OAuth2; a != nil {
		files = append(files, namedFile{"oauth2.client_secret_file", a.ClientSecretFile},
			namedFile{"oauth2.client_certificate_key_file", a.ClientCertificateKeyFile})
		files = append(files, tlsFiles("oauth2.tls_config", &a.TLSConfig)...)
	}
	if h.HTTPHeaders != nil {
		for _, name := range slices.Sorted(maps.Keys(h.HTTPHeaders.Headers)) {
			for _, path := range h.HTTPHeaders.Headers[name].Files {
				files = append(files, namedFile{"http_headers." + printable(name) + ".files", path})
			}
		}
	}
	return files
}

func tlsFiles(key string, t *config.TLSConfig) []namedFile {
	return []namedFile{{key + ".ca_file", t.CAFile}, {key + ".cert_file", t.CertFile}, {key + ".key_file", t.KeyFile}}
}
