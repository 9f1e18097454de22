package secretfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/secretfile"
)

func TestFindClientCertificates(t *testing.T) {
	var doc yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte(`
shared: &shared {cert_file: shared.crt, key_file: shared.key}
jobs:
- tls_config: {ca_file: no-certificate.crt}
- tls_config: {<<: *shared, ca_file: /ca.crt}
  oauth2: {tls_config: *shared}
  http_sd_configs: [{tls_config: {cert: inline, ca: issuer}}]
  labels: {cert_file: not-a-certificate, tls_config: text}
`), &doc))
	require.Equal(t, []secretfile.ClientCertificate{
		{CertFile: "/etc/shared.crt", CAFile: "/ca.crt"}, {CertFile: "/etc/shared.crt"}, {Cert: "inline", CA: "issuer"},
	}, secretfile.FindClientCertificates(&doc, "/etc"))
}
