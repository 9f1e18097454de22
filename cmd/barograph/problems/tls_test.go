package problems

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

func TestCertificateEnds(t *testing.T) {
	const day = 24 * time.Hour
	ending := func(in time.Duration) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: "a\nb"}, NotBefore: now.Add(-365 * day), NotAfter: now.Add(in)}
	}
	describeCondition := func(c Condition) Problem {
		k := three()
		k.Now, k.Status.Nodes[1].Conditions = now, []Condition{c}
		list := List(k)
		require.Len(t, list, 1)
		return list[0]
	}
	describe := func(all []endingCertificate) Problem {
		require.Len(t, all, 1)
		return describeCondition(all[0].layout().encode(certificateEnds.id))
	}

	p := describe(appendExpiry(nil, webUse, "", ending(3*day), now))
	require.Equal(t, Warning, p.Severity)
	require.Contains(t, p.Text, `The certificate "CN=a\nb", which n2 needs for HTTPS, expires on 2026-01-05`)
	require.Equal(t, Critical, describe(appendExpiry(nil, clusterUse, "", ending(day), now)).Severity)

	file, due := firstDue(map[secretfile.ClientCertificate]clientChain{
		{CertFile: "valid.crt"}:      {chain: trust.Chain{ending(100 * day)}},
		{CertFile: "soon.crt"}:       {chain: trust.Chain{ending(day)}},
		{CertFile: "expired.crt"}:    {chain: trust.Chain{ending(-day)}},
		{CertFile: "unreadable.crt"}: {},
	}, now)
	p = describe(appendExpiry(nil, clientUse, file, due, now))
	require.Equal(t, Critical, p.Severity)
	require.Contains(t, p.Text, "as a client, with expired.crt, expired on 2026-01-01")

	ofRelease070 := Condition{ID: certificateEnds.id, Text: "authority", Count: now.Add(-day).Unix()}
	p = describeCondition(ofRelease070)
	require.Equal(t, Critical, p.Severity)
	require.Contains(t, p.Text, "The certificate (authority), which n2 needs for connections between nodes, expired")
}
