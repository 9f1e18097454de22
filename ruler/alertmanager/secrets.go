package alertmanager

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// secrets are the credentials and URLs of a configuration. Errors quote them, and all readers can see errors.
type secrets struct {
	written []string
	// files have more of them, and may change at any time.
	files []string
}

// findSecrets returns the secrets of a document in a directory.
func findSecrets(doc *yaml.Node, dir string) (s secrets) {
	eachText(doc, "", func(key string, value *yaml.Node) {
		if yamlfile.SecretKey(key) || strings.HasSuffix(key, "url") {
			s.written = append(s.written, value.Value)
		}
	})
	eachFile(doc, dir, func(f namedFile) {
		if secretfile.IsSecretFile(f.key) {
			s.files = append(s.files, f.path)
		}
	})
	slices.Sort(s.files)
	s.files = slices.Compact(s.files)
	return s
}

// inConfigError returns an error or a warning about the configuration without secrets. The path of any URL may be one.
func (s secrets) inConfigError(text string) string {
	return redact.Redactor{Secrets: s.written, HidePaths: true}.Text(text)
}

// inFailure is like inConfigError for the error of a notification, which may also quote the contents of files.
func (s secrets) inFailure(text string) string {
	all := slices.Clone(s.written)
	for _, path := range s.files {
		all = append(all, secretfile.Contents(path))
	}
	return redact.Redactor{Secrets: all, HidePaths: true}.Text(text)
}

// redactURLs hides the credentials and queries of the URLs in a configuration that the library has printed. That has hidden only the
// values of keys that are always secret.
func redactURLs(text string) string {
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(text), &doc); err != nil {
		return redact.Text(text)
	}
	eachText(&doc, "", func(key string, value *yaml.Node) {
		if isTemplate := strings.Contains(value.Value, "{{"); strings.HasSuffix(key, "url") && !isTemplate {
			text = strings.Replace(text, value.Value, redact.Text(value.Value), 1)
		}
	})
	return text
}
