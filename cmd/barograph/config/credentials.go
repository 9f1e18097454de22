package config

import (
	"errors"
	"iter"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// ClientCertificates returns the certificates that the node presents to targets and other servers. Some may occur several times.
func (f *File) ClientCertificates() []secretfile.ClientCertificate { return f.clientCertificates }

func (f *File) findClientCertificates() (found []secretfile.ClientCertificate) {
	for doc, dir := range f.documents() {
		found = append(found, secretfile.FindClientCertificates(doc, dir)...)
	}
	return found
}

// checkSecretFiles returns an error for each file with credentials that no client could use.
func (f *File) checkSecretFiles() (err error) {
	for doc, dir := range f.documents() {
		err = errors.Join(err, secretfile.CheckText(doc, dir))
	}
	return err
}

// documents returns each file that may configure HTTP clients, with the directory in which its relative paths begin.
func (f *File) documents() iter.Seq2[*yaml.Node, string] {
	return func(yield func(*yaml.Node, string) bool) {
		if !yield(f.main.doc, f.main.dir) || f.own.path != f.main.path && !yield(f.own.doc, f.own.dir) {
			return
		}

		// The jobs have been parsed, so an error means that a file has just changed.
		for path := range f.jobFiles {
			jobs, _ := readSource(path, "scrape_config_files")
			text, err := yamlfile.Parse(jobs.text)
			if err != nil {
				continue
			}
			if doc, _ := text.Single(); !yield(doc, jobs.dir) {
				return
			}
		}
	}
}
