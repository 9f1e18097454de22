package trust

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"time"
)

const (
	// maxNotice is the longest time before its end at which a certificate should be renewed.
	maxNotice = 14 * 24 * time.Hour
	// noticeDivisor shortens that time to a fifth of a certificate's lifetime. Tools renew short-lived certificates well before then.
	noticeDivisor = 5
	// criticalDivisor makes the last seventh of the notice critical, which is two days at most.
	criticalDivisor = 7
)

// Chain is a certificate, followed by those that it depends on.
type Chain []*x509.Certificate

// End returns when the first certificate of the chain expires. It is zero for an empty chain.
func (c Chain) End() time.Time {
	if len(c) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(c, compareEnds).NotAfter
}

func compareEnds(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// Due returns the first to expire of the certificates that should have been renewed by now, or nil if there is none.
func (c Chain) Due(now time.Time) *x509.Certificate {
	var due *x509.Certificate
	for _, cert := range c {
		if !now.Before(renewalTime(cert)) && (due == nil || cert.NotAfter.Before(due.NotAfter)) {
			due = cert
		}
	}
	return due
}

// Critical reports whether a certificate has expired, or is about to.
func Critical(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < notice(c)/criticalDivisor
}

func renewalTime(c *x509.Certificate) time.Time { return c.NotAfter.Add(-notice(c)) }

func notice(c *x509.Certificate) time.Duration {
	return min(maxNotice, c.NotAfter.Sub(c.NotBefore)/noticeDivisor)
}

// LongestLived returns the one of several verified chains that stays valid for the longest time. There must be at least one.
func LongestLived(chains [][]*x509.Certificate) Chain {
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return Chain(a).End().Compare(Chain(b).End()) })
}

// PresentedChain returns the chain that clients will build from a PEM file with a certificate and its issuers. It is verified
// with the system's CAs if that is possible. Otherwise it has the issuers that are in the file, or in the PEM text authorities.
func PresentedChain(file, authorities []byte, now time.Time) (Chain, error) {
	certs := parseCertificates(file)
	if len(certs) == 0 {
		return nil, errors.New("there is no certificate")
	}

	// A public chain may end with an expired cross-signature, which clients that know its root ignore.
	opts := x509.VerifyOptions{Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, c := range certs[1:] {
		opts.Intermediates.AddCert(c)
	}
	if chains, err := certs[0].Verify(opts); err == nil {
		return LongestLived(chains), nil
	}
	return followIssuers(certs[0], slices.Concat(certs[1:], parseCertificates(authorities))), nil
}

// followIssuers builds a chain regardless of the time. If an issuer has been renewed, it takes the certificate that ends last.
func followIssuers(leaf *x509.Certificate, candidates []*x509.Certificate) Chain {
	chain := Chain{leaf}
	slices.SortFunc(candidates, func(a, b *x509.Certificate) int { return compareEnds(b, a) })
	for {
		last := chain[len(chain)-1]
		i := slices.IndexFunc(candidates, func(c *x509.Certificate) bool { return hasSigned(c, last) })
		if i < 0 || hasSigned(last, last) {
			return chain
		}
		chain = append(chain, candidates[i])
		candidates = slices.Delete(candidates, i, i+1)
	}
}

func hasSigned(issuer, c *x509.Certificate) bool {
	return slices.Equal(issuer.RawSubject, c.RawIssuer) && c.CheckSignatureFrom(issuer) == nil
}

// parseCertificates returns the valid certificates in PEM text.
func parseCertificates(text []byte) (certs []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			certs = append(certs, c)
		}
	}
	return certs
}
