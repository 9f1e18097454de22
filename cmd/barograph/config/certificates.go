package config

import (
	"github.com/barograph-db/barograph/storage/secretfile"
	"github.com/barograph-db/barograph/storage/yamlfile"
)

// ClientCertificates returns the certificates that the node presents to targets and other servers. Some may occur several times.
func (f *File) ClientCertificates() []secretfile.ClientCertificate { return f.clientCertificates }

func (f *File) findClientCertificates() []secretfile.ClientCertificate {
	found := secretfile.FindClientCertificates(f.main.doc, f.main.dir)
	if f.own.path != f.main.path {
		found = append(found, secretfile.FindClientCertificates(f.own.doc, f.own.dir)...)
	}

	// The jobs have been parsed, so an error means that a file has just changed.
	for path := range f.jobFiles {
		jobs, _ := readSource(path, "scrape_config_files")
		if text, err := yamlfile.Parse(jobs.text); err == nil {
			doc, _ := text.Single()
			found = append(found, secretfile.FindClientCertificates(doc, jobs.dir)...)
		}
	}
	return found
}
