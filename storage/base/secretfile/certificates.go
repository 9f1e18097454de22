package secretfile

import (
	"github.com/prometheus/common/config"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// maxCertificateBytes is far more than a chain or a bundle of CAs takes.
const maxCertificateBytes = 4 << 20

// ClientCertificate is the part of a tls_config that says what a client presents, and who may have issued it.
type ClientCertificate struct {
	Cert     string `yaml:"cert"`
	CertFile string `yaml:"cert_file"`
	CA       string `yaml:"ca"`
	CAFile   string `yaml:"ca_file"`
}

// FindClientCertificates returns the certificate of each tls_config in a valid document, at any depth. Relative paths begin in dir.
func FindClientCertificates(doc *yaml.Node, dir string) (found []ClientCertificate) {
	if doc == nil {
		return nil
	}

	// An alias is followed only within a tls_config. Elsewhere, its anchor is visited anyway.
	for i, child := range doc.Content {
		isTLSConfig := doc.Kind == yaml.MappingNode && i%2 == 1 && doc.Content[i-1].Value == "tls_config"
		if !isTLSConfig {
			found = append(found, FindClientCertificates(child, dir)...)
			continue
		}
		var c ClientCertificate
		if expanded, err := yamlfile.Expand(child); err == nil && expanded.Decode(&c) == nil && c.Cert+c.CertFile != "" {
			c.CertFile, c.CAFile = config.JoinDir(dir, c.CertFile), config.JoinDir(dir, c.CAFile)
			found = append(found, c)
		}
	}
	return found
}

// Read returns the certificate and the CAs in PEM. Either is empty if its file is unreadable, which the client itself reports.
func (c ClientCertificate) Read() (cert, authorities []byte) {
	return textOrFile(c.Cert, c.CertFile), textOrFile(c.CA, c.CAFile)
}

func textOrFile(text, path string) []byte {
	if path == "" {
		return []byte(text)
	}
	data, _ := textfile.Read(path, maxCertificateBytes)
	return data
}
