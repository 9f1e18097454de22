package bucket

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/barograph-db/barograph/storage/textfile"
)

const (
	connectTimeout     = 10 * time.Second
	maxIdleConnections = 16
	// maxFileBytes bounds the files of certificates and keys.
	maxFileBytes = 4 << 20
)

// client returns the library's client, which the first successful call creates.
func (s *s3) client() (*minio.Core, error) {
	s.mu.Lock()
	client := s.mu.client
	s.mu.Unlock()
	if client != nil {
		return client, nil
	}
	client, transport, err := s.newClient()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.client == nil {
		s.mu.client, s.mu.transport = client, transport
	}
	return s.mu.client, nil
}

func (s *s3) newClient() (*minio.Core, *http.Transport, error) {
	endpoint, err := parseEndpoint(s.config.Endpoint)
	if err != nil {
		return nil, nil, err
	}
	transport, err := s.newTransport()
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

func (s *s3) newTransport() (*http.Transport, error) {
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
	if s.config.CAFile == "" {
		return t, nil
	}
	pem, err := textfile.Read(s.config.CAFile, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("read the CA certificates: %w", err)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(pem) {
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
