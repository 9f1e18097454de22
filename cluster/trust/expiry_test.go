package trust_test

import (
	"crypto/x509"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
)

const day = 24 * time.Hour

func TestNoticeDependsOnTheLifetime(t *testing.T) {
	end := time.Unix(2e9, 0)
	for _, tc := range []struct{ lifetime, notice, critical time.Duration }{
		{365 * day, 14 * day, 2 * day},
		{70 * day, 14 * day, 2 * day},
		{35 * time.Hour, 7 * time.Hour, time.Hour},
	} {
		cert := &x509.Certificate{NotBefore: end.Add(-tc.lifetime), NotAfter: end}
		require.Nil(t, trust.Chain{cert}.Due(end.Add(-tc.notice-time.Second)), tc.lifetime)
		require.Same(t, cert, trust.Chain{cert}.Due(end.Add(-tc.notice)), tc.lifetime)
		require.False(t, trust.Critical(cert, end.Add(-tc.critical)), tc.lifetime)
		require.True(t, trust.Critical(cert, end.Add(-tc.critical+time.Second)), tc.lifetime)
		require.True(t, trust.Critical(cert, end.Add(day)), tc.lifetime)
	}
}

func TestIssuerIsDueBeforeAFreshShortLivedCertificate(t *testing.T) {
	now := time.Unix(2e9, 0)
	leaf := &x509.Certificate{NotBefore: now, NotAfter: now.Add(3 * day)}
	issuer := &x509.Certificate{NotBefore: now.Add(-365 * day), NotAfter: now.Add(10 * day)}
	require.Same(t, issuer, trust.Chain{leaf, issuer}.Due(now))
}

func TestChainEndsWithItsIntermediate(t *testing.T) {
	root := trusttest.NewCA(t, "root")
	issuing, unrelated := root.Intermediate("issuing", 3*day), root.Intermediate("unrelated", time.Hour)
	for name, extra := range map[string]struct{ cert, ca []byte }{
		"in the certificate's file": {cert: slices.Concat(unrelated.PEM, issuing.PEM), ca: root.PEM},
		"in the CA file":            {ca: slices.Concat(issuing.PEM, root.PEM, unrelated.PEM)},
	} {
		files := trusttest.FilesIn(t.TempDir())
		issuing.Issue(files, "node")
		cert, err := os.ReadFile(files.Cert)
		require.NoError(t, err)
		cert = append(cert, extra.cert...)
		require.NoError(t, os.WriteFile(files.Cert, cert, 0o600))
		require.NoError(t, os.WriteFile(files.CA, extra.ca, 0o600))

		store, err := trust.Open(options(files))
		require.NoError(t, err, name)
		require.WithinDuration(t, time.Now().Add(3*day), store.Chain().End(), time.Minute, name)

		for _, now := range []time.Time{time.Now(), time.Now().Add(4 * day)} {
			presented, err := trust.PresentedChain(cert, extra.ca, now)
			require.NoError(t, err, name)
			require.Equal(t, store.Chain().End(), presented.End(), name)
		}
	}
}

func TestLongestLivedChain(t *testing.T) {
	ending := func(days int) *x509.Certificate {
		return &x509.Certificate{NotAfter: time.Unix(0, 0).AddDate(0, 0, days)}
	}
	leaf := ending(300)
	renewed := []*x509.Certificate{leaf, ending(200), ending(900)}
	chain := trust.LongestLived([][]*x509.Certificate{{leaf, ending(3), ending(900)}, renewed, {leaf, ending(250), ending(5)}})
	require.Equal(t, trust.Chain(renewed), chain)
}
