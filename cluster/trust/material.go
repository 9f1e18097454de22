package trust

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

// maxFile is the maximum size of a file in bytes.
const maxFile = 1 << 20

// material has the contents of the files. It is immutable.
type material struct {
	cert *tls.Certificate // nil without TLS
	pool *x509.CertPool
	cas  []*x509.Certificate
	// chain is the longest-lived one by which cert is trusted.
	chain Chain
	keys  [][]byte // for gossip
	// identities are those of the cluster keys, in their order. They replace pool, cas and chain.
	identities []identity
	tenures    map[identity]tenure
}

// load reads the files, and checks that they match and are valid now. If the certificates or the gossip keys are invalid, it
// returns an error together with material that has the previous ones in their place.
func load(o *Options, previous material, now time.Time) (*material, error) {
	if o.ClusterKeyFile != "" {
		m, err := loadClusterKeys(o.ClusterKeyFile)
		if err != nil {
			return &previous, err
		}
		m.succeed(&previous)
		return m, nil
	}

	m, certErr := loadTLS(o, now)
	if certErr != nil {
		m = previous
	}

	keys, keysErr := loadGossipKeys(o)
	if keysErr != nil {
		keys = previous.keys
	}
	m.keys = keys
	return &m, errors.Join(certErr, keysErr)
}

func loadTLS(o *Options, now time.Time) (material, error) {
	var m material
	if !o.hasCertificates() {
		return m, nil
	}
	if err := m.loadCertificates(o); err != nil {
		return m, err
	}
	err := m.check(o, now)
	return m, err
}

func loadGossipKeys(o *Options) ([][]byte, error) {
	if o.GossipKeyFile == "" {
		return nil, nil
	}
	text, err := read("gossip keys", o.GossipKeyFile)
	if err != nil {
		return nil, err
	}
	keys, err := parseKeys(text, 16, 24, 32)
	if err != nil {
		return nil, fmt.Errorf("gossip keys %s: %w", o.GossipKeyFile, err)
	}
	return keys, nil
}

func (m *material) sameCertificates(other *material) bool {
	return slices.EqualFunc(m.cert.Certificate, other.cert.Certificate, bytes.Equal) && slices.EqualFunc(m.cas, other.cas, (*x509.Certificate).Equal) &&
		slices.Equal(m.identities, other.identities)
}

func read(what, path string) ([]byte, error) {
	text, err := textfile.Read(path, maxFile)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err) // The error has the path.
	}
	return text, nil
}

func (m *material) loadCertificates(o *Options) error {
	cert, err := read("certificate", o.CertFile)
	if err != nil {
		return err
	}
	key, err := read("private key", o.KeyFile)
	if err != nil {
		return err
	}
	ca, err := read("certificates of the authority", o.CAFile)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return fmt.Errorf("certificate %s with private key %s: %w", o.CertFile, o.KeyFile, err)
	}
	m.cert, m.pool = &pair, x509.NewCertPool()
	for rest := ca; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return fmt.Errorf("certificates of the authority %s: %w", o.CAFile, err)
		}
		m.pool.AddCert(c)
		m.cas = append(m.cas, c)
	}
	if len(m.cas) == 0 {
		return fmt.Errorf("CA file %s has no certificates", o.CAFile)
	}
	return nil
}

// check checks this node's certificate as the other nodes will, and sets its chain.
func (m *material) check(o *Options, now time.Time) error {
	chain := []*x509.Certificate{m.cert.Leaf}
	for _, der := range m.cert.Certificate[1:] {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("certificate %s: its chain: %w", o.CertFile, err)
		}
		chain = append(chain, c)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		verified, err := m.verify(chain, o.ServerName, usage, now)
		if err != nil {
			return fmt.Errorf("certificate %s: %w", o.CertFile, err)
		}
		m.chain = verified
	}
	return nil
}

var usageNames = map[x509.ExtKeyUsage]string{
	x509.ExtKeyUsageServerAuth: "server", x509.ExtKeyUsageClientAuth: "client",
}

// verify returns the longest-lived chain by which a certificate is trusted, or explains why there is none.
func (m *material) verify(chain []*x509.Certificate, name string, usage x509.ExtKeyUsage, now time.Time) (Chain, error) {
	if len(chain) == 0 {
		return nil, errors.New("there is no certificate")
	}
	leaf, between := chain[0], x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	if err := inTime(chain, now); err != nil {
		return nil, err
	}
	verified, err := leaf.Verify(x509.VerifyOptions{
		Roots: m.pool, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	var unknown x509.UnknownAuthorityError
	var invalid x509.CertificateInvalidError
	switch {
	case err == nil:
	case errors.As(err, &unknown):
		return nil, fmt.Errorf("%s was signed by %q, not by this cluster's CA", describe(leaf), leaf.Issuer)
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return nil, fmt.Errorf("%s may not be used by a %s: nodes are both server and client", describe(leaf), usageNames[usage])
	default:
		return nil, fmt.Errorf("%s: %w", describe(leaf), err)
	}
	if name != "" {
		if err := leaf.VerifyHostname(name); err != nil {
			return nil, fmt.Errorf("%s was not issued for %q, the server name of this cluster", describe(leaf), name)
		}
	}
	return LongestLived(verified), nil
}

// inTime returns an error that names the certificate that is not valid yet, or has expired.
func inTime(chain []*x509.Certificate, now time.Time) error {
	for _, c := range chain {
		switch {
		case now.After(c.NotAfter):
			return fmt.Errorf("%s expired at %s", describe(c), c.NotAfter.UTC().Format(time.RFC3339))
		case now.Before(c.NotBefore):
			return fmt.Errorf("%s is not valid before %s, and it is %s now", describe(c),
				c.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
		}
	}
	return nil
}

// describe returns the name of a certificate for error messages.
func describe(c *x509.Certificate) string {
	return fmt.Sprintf("the certificate of %q (number %x)", c.Subject, c.SerialNumber)
}

// ends returns when this node's certificate expires, and when the first of its issuers does.
func (m *material) ends() (own, authority time.Time) {
	issuers := m.chain[min(1, len(m.chain)-1):] // A self-signed certificate is its own issuer.
	return m.cert.Leaf.NotAfter, issuers.End()
}
