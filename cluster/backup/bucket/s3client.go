package bucket

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

const (
	connectTimeout     = 10 * time.Second
	maxIdleConnections = 16
	// maxFileBytes bounds the files of certificates and keys.
	maxFileBytes = 4 << 20
)

// client returns the library's client. It creates a new one whenever the CA file has changed. While that file is unreadable or
// invalid, as during its replacement, an earlier client stays in use.
func (s *s3) client() (*minio.Core, error) {
	authorities, err := s.readAuthorities()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.client != nil && (err != nil || bytes.Equal(authorities, s.mu.authorities)) {
		return s.mu.client, nil
	}
	if err != nil {
		return nil, err
	}

	client, transport, err := s.newClient(authorities)
	if err != nil {
		return nil, err
	}
	if s.mu.transport != nil {
		s.mu.transport.CloseIdleConnections()
	}
	s.mu.client, s.mu.transport, s.mu.authorities = client, transport, authorities
	return client, nil
}

// readAuthorities returns the contents of the CA file, or nil if there is none.
func (s *s3) readAuthorities() ([]byte, error) {
	if s.config.CAFile == "" {
		return nil, nil
	}
	text, err := textfile.Read(s.config.CAFile, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("read the CA certificates: %w", err)
	}
	if block, _ := pem.Decode(text); block == nil {
		return nil, fmt.Errorf("%s contains no PEM certificate", s.config.CAFile)
	}
	return text, nil
}

func (s *s3) newClient(authorities []byte) (*minio.Core, *http.Transport, error) {
	endpoint, err := parseEndpoint(s.config.Endpoint)
	if err != nil {
		return nil, nil, err
	}
	transport, err := s.newTransport(authorities)
	if err != nil {
		return nil, nil, err
	}
	opts := &minio.Options{
		Creds: credentials.New(s.credentials(transport.TLSClientConfig)), Secure: endpoint.Scheme == "https", Transport: notFoundCheck{transport}, Region: s.config.Region,
		MaxRetries: 1, // The library's retries would cover neither the lookup of the region nor the body of a response.
	}
	switch s.config.BucketLookup {
	case LookupPath:
		opts.BucketLookup = minio.BucketLookupPath
	case LookupDNS:
		opts.BucketLookup = minio.BucketLookupDNS
	default:
		if strings.HasSuffix(endpoint.Hostname(), ".myqcloud.com") { // Tencent COS refuses a bucket in the path.
			opts.BucketLookup = minio.BucketLookupDNS
		}
	}
	client, err := minio.NewCore(endpoint.Host, opts)
	if err != nil {
		return nil, nil, err
	}
	client.SetS3EnableDualstack(!s.config.NoDualStack || strings.Contains(endpoint.Host, ".dualstack."))
	return client, transport, nil
}

func (s *s3) newTransport(authorities []byte) (*http.Transport, error) {
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, cmp.Or(s.server, address))
			if err != nil {
				return nil, err
			}
			return &watchedConn{Conn: conn, timeout: s.limits.stallTimeout}, nil
		},
		TLSHandshakeTimeout: connectTimeout, MaxIdleConnsPerHost: maxIdleConnections, IdleConnTimeout: s.limits.stallTimeout / 2,
		DisableCompression: true,
	}
	if s.server != "" {
		t.Proxy = nil
	}
	if authorities == nil {
		return t, nil
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("%s contains no PEM certificate", s.config.CAFile)
	}
	t.TLSClientConfig = &tls.Config{RootCAs: roots}
	return t, nil
}

// watchedConn fails when no data has moved in either direction for a while. Unlike a deadline for the whole request, this
// detects a dead server quickly and still allows large objects on slow links.
type watchedConn struct {
	net.Conn
	timeout time.Duration
}

// Read implements net.Conn.
func (c *watchedConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write implements net.Conn. It also extends the deadline of the Read that waits for the response.
func (c *watchedConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

func (s *s3) credentials(trust *tls.Config) credentials.Provider {
	if !s.config.IAMRole {
		return keys{&s.config}
	}
	// The metadata service is local to the machine, so it must not be reached through a proxy. STS uses HTTPS.
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: trust.Clone(), Proxy: func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme != "https" {
			return nil, nil
		}
		return http.ProxyFromEnvironment(r)
	}}
	return role{&credentials.IAM{
		Client: &http.Client{Transport: transport, Timeout: connectTimeout}, Endpoint: s.iamEndpoint, Region: s.config.Region,
	}}
}

// role provides the temporary keys of an IAM role.
type role struct{ *credentials.IAM }

// RetrieveWithCredContext implements credentials.Provider.
func (r role) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := r.IAM.RetrieveWithCredContext(cc)
	if err != nil {
		return v, fmt.Errorf("get the credentials of the IAM role: %w", err)
	}
	return v, nil
}

// errKeyFile marks the errors of the files that hold keys.
var errKeyFile = errors.New("read the access key")

// keys provides the keys of a Config.
type keys struct{ *Config }

// Retrieve implements credentials.Provider.
func (k keys) Retrieve() (credentials.Value, error) {
	if !k.hasKeys() {
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	id, err := valueOrFile(k.AccessKeyID, k.AccessKeyIDFile)
	if err != nil {
		return credentials.Value{}, err
	}
	secret, err := valueOrFile(k.SecretAccessKey, k.SecretAccessKeyFile)
	if err != nil {
		return credentials.Value{}, err
	}
	token, err := valueOrFile(k.SessionToken, k.SessionTokenFile)
	return credentials.Value{AccessKeyID: id, SecretAccessKey: secret, SessionToken: token, SignerType: credentials.SignatureV4}, err
}

// RetrieveWithCredContext implements credentials.Provider.
func (k keys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

// IsExpired implements credentials.Provider.
func (k keys) IsExpired() bool {
	return cmp.Or(k.AccessKeyIDFile, k.SecretAccessKeyFile, k.SessionTokenFile) != ""
}

func valueOrFile(value, file string) (string, error) {
	if file == "" {
		return strings.TrimSpace(value), nil
	}
	text, err := textfile.Read(file, maxFileBytes)
	if err != nil {
		return "", fmt.Errorf("%w: %w", errKeyFile, err)
	}
	if value = strings.TrimSpace(string(text)); value == "" {
		return "", fmt.Errorf("%w: %s is empty", errKeyFile, file)
	}
	return value, nil
}
