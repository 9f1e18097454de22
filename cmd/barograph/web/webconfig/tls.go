package webconfig

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/exporter-toolkit/web"

	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

// tlsSettings is a valid tls_server_config with the contents of its files. It is immutable. Its predicates accept nil.
type tlsSettings struct {
	config *tls.Config
	chain  trust.Chain
	// incomplete is set if the certificate's file or that of the client CAs has a certificate that can't be parsed.
	incomplete bool
	// checkNames checks a client's certificate against client_allowed_sans. It is nil if there are none.
	checkNames func(raw [][]byte, _ [][]*x509.Certificate) error
}

func loadTLS(c web.TLSConfig, http2 bool, from *sources, now time.Time) (*tlsSettings, error) {
	if err := inlineFiles(&c, from); err != nil {
		return nil, err
	}
	conf, err := web.ConfigToTLSConfig(&c)
	if err != nil {
		return nil, err
	}

	// The toolkit would parse the key again for each handshake.
	cert, err := conf.GetCertificate(nil)
	if err != nil {
		return nil, err
	}
	conf.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return cert, nil }

	conf.NextProtos = []string{"http/1.1"}
	if http2 {
		conf.NextProtos = []string{"h2", "http/1.1"}
	}

	// A session can only be resumed with the settings that it began with, since each has its own keys for tickets.
	conf.WrapSession, conf.UnwrapSession = conf.EncryptTicket, conf.DecryptTicket

	// As a callback of the handshake, the check of names would panic for a client without a certificate, and miss resumed sessions.
	t := &tlsSettings{config: conf, checkNames: conf.VerifyPeerCertificate}
	conf.VerifyPeerCertificate = nil

	t.incomplete = hasBrokenCertificate(c.TLSCert) || hasBrokenCertificate(c.ClientCAsText)
	t.chain, err = trust.PresentedChain([]byte(c.TLSCert), []byte(c.ClientCAsText), now)
	return t, err
}

// inlineFiles replaces the names of files with their contents, so that the toolkit validates exactly what will be served.
func inlineFiles(c *web.TLSConfig, from *sources) error {
	key := string(c.TLSKey)
	for _, f := range []struct {
		name       string
		path, text *string
	}{{"cert_file", &c.TLSCertPath, &c.TLSCert}, {"key_file", &c.TLSKeyPath, &key}, {"client_ca_file", &c.ClientCAs, &c.ClientCAsText}} {
		if *f.path == "" {
			continue
		}
		data, err := from.read(*f.path)
		if err == nil {
			data, err = textfile.Decode(data) // A byte-order mark would hide the first certificate.
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		// The line feed keeps an empty file from counting as a missing setting. Without CAs, clients would be verified with the system's.
		*f.path, *f.text = "", string(data)+"\n"
	}
	c.TLSKey = config.Secret(key)
	return nil
}

// hasBrokenCertificate reports whether a certificate in PEM text is cut off or corrupt. Libraries skip such a one in silence.
func hasBrokenCertificate(text string) bool {
	valid := 0
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil {
			valid++
		}
	}
	return valid < strings.Count(text, "-----BEGIN CERTIFICATE-----")
}

var errNotYetValid = errors.New("the new certificate is not valid yet")

// checkSuccessor returns an error if next would lock out clients that t admits, although the toolkit accepts it.
func (t *tlsSettings) checkSuccessor(next *tlsSettings, now time.Time) error {
	switch {
	case t == nil || next == nil:
	case next.incomplete && !t.incomplete:
		return errors.New("tls_server_config: a certificate in cert_file or client_ca_file is cut off or corrupt")
	case now.Before(next.chain[0].NotBefore) && !now.Before(t.chain[0].NotBefore) && now.Before(t.chain.End()):
		return fmt.Errorf("%w, and will be used from %s on", errNotYetValid, next.chain[0].NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

func (t *tlsSettings) requiresCertificates() bool {
	return t != nil && t.config.ClientAuth == tls.RequireAndVerifyClientCert
}

func (t *tlsSettings) verifiesClients() bool {
	return t != nil && t.config.ClientAuth >= tls.VerifyClientCertIfGiven
}

func (t *tlsSettings) hasClientCAs() bool {
	return t != nil && t.config.ClientCAs != nil && !t.config.ClientCAs.Equal(x509.NewCertPool())
}

func (t *tlsSettings) restrictsNames() bool {
	return t != nil && t.checkNames != nil && t.config.ClientAuth != tls.NoClientCert
}

// checkName checks the names in a client's certificate, if it has one.
func (t *tlsSettings) checkName(certs []*x509.Certificate) error {
	if len(certs) == 0 || !t.restrictsNames() || t.checkNames([][]byte{certs[0].Raw}, nil) == nil {
		return nil
	}
	return fmt.Errorf("the certificate of %.100q has no name that is in client_allowed_sans", certs[0].Subject)
}

var errOtherClientAuth = errors.New("client_auth_type has changed")

// reverify checks whether a client that has connected under the settings before would be accepted now. If so, it returns when its
// chain expires, or zero if that does not matter.
func (t *tlsSettings) reverify(certs []*x509.Certificate, before *tlsSettings, now time.Time) (time.Time, error) {
	if t.config.ClientAuth != before.config.ClientAuth { // The client may have a certificate that it was not asked for.
		return time.Time{}, errOtherClientAuth
	}
	if err := t.checkName(certs); err != nil || len(certs) == 0 || !t.verifiesClients() {
		return time.Time{}, err
	}

	opts := x509.VerifyOptions{
		Roots: t.config.ClientCAs, Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, c := range certs[1:] {
		opts.Intermediates.AddCert(c)
	}
	chains, err := certs[0].Verify(opts)
	if err != nil {
		return time.Time{}, fmt.Errorf("the certificate of %.100q: %w", certs[0].Subject, err)
	}
	return trust.LongestLived(chains).End(), nil
}
