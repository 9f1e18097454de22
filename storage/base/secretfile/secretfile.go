package secretfile

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

// NewClient is like config.NewClientFromConfig. The configuration must have been validated.
func NewClient(c config.HTTPClientConfig, name string, opts ...config.HTTPClientOption) (*http.Client, error) {
	// The library has no hook for reading files, but it passes references to a secret manager.
	files := manager{}
	for _, f := range detach(&c) {
		files[*f.path] = true
		*f.ref, *f.path = *f.path, ""
	}
	if len(files) > 0 {
		opts = append(slices.Clip(opts), config.WithSecretManager(files))
	}
	headers := c.HTTPHeaders
	c.HTTPHeaders = nil
	client, err := config.NewClientFromConfig(c, name, opts...)
	if err == nil {
		client.Transport = &headerTransport{headers: headers, next: client.Transport}
	}
	return client, err
}

// Inline is for clients that a library builds itself. It returns a copy of the configuration with the contents of
// those files that the library would misread, and their paths. Later changes to these files have no effect.
func Inline(c config.HTTPClientConfig) (_ config.HTTPClientConfig, paths []string) {
	for _, f := range detach(&c) {
		if secret, converted, _ := read(*f.path); converted { // The library reports errors.
			paths = append(paths, *f.path)
			*f.value, *f.path = secret, ""
		}
	}
	if hasFiles(c.HTTPHeaders) {
		if headers, converted, _ := readHeaders(c.HTTPHeaders); len(converted) > 0 {
			c.HTTPHeaders, paths = headers, append(paths, converted...)
		}
	}
	return c, paths
}

// Read returns the secret in a file, without surrounding white space.
func Read(path string) (string, error) {
	secret, _, err := read(path)
	return secret, err
}

// read returns the secret in a file, without surrounding white space. converted is set unless the file is UTF-8 without
// a byte-order mark.
func read(path string) (secret string, converted bool, err error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", false, err
	}
	text, err := textfile.Decode(raw)
	if err == nil && bytes.IndexByte(text, 0) >= 0 { // Its first character need not be ASCII.
		err = textfile.ErrUnmarked
	}
	if err != nil {
		return "", false, fmt.Errorf("%s: %w", path, err)
	}
	return strings.TrimSpace(string(text)), !bytes.Equal(text, raw), nil
}

// field points to the three alternative keys of one secret.
type field struct{ value, path, ref *string }

// detach makes the credentials of c independent of the configuration that c was copied from, and returns those that are
// in files.
func detach(c *config.HTTPClientConfig) []field {
	var all []field
	if c.BasicAuth != nil {
		a := *c.BasicAuth
		c.BasicAuth = &a
		all = append(all, field{&a.Username, &a.UsernameFile, &a.UsernameRef}, field{(*string)(&a.Password), &a.PasswordFile, &a.PasswordRef})
	}
	if c.Authorization != nil {
		a := *c.Authorization
		c.Authorization = &a
		all = append(all, field{(*string)(&a.Credentials), &a.CredentialsFile, &a.CredentialsRef})
	}
	if c.OAuth2 != nil {
		a := *c.OAuth2
		c.OAuth2 = &a
		all = append(all, field{(*string)(&a.ClientSecret), &a.ClientSecretFile, &a.ClientSecretRef},
			field{(*string)(&a.ClientCertificateKey), &a.ClientCertificateKeyFile, &a.ClientCertificateKeyRef})
	}
	return slices.DeleteFunc(all, func(f field) bool { return *f.path == "" })
}

// manager is a config.SecretManager whose references are the paths of the configured files.
type manager map[string]bool

// Fetch implements config.SecretManager.
func (m manager) Fetch(_ context.Context, ref string) (string, error) {
	if !m[ref] {
		return "", fmt.Errorf("secret references such as %q are not supported", ref)
	}
	return Read(ref)
}
