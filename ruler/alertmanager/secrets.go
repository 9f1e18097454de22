package alertmanager

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/yamlfile"
)

// secrets are the credentials and URLs of a configuration file. Errors quote them, and all readers can see errors.
type secrets []string

// minSecret is the length below which a text is too common to be hidden.
const minSecret = 8

func findSecrets(doc *yaml.Node) (all secrets) {
	eachText(doc, "", func(key string, value *yaml.Node) {
		if (yamlfile.SecretKey(key) || strings.HasSuffix(key, "url")) && len(value.Value) >= minSecret {
			all = append(all, value.Value)
		}
	})
	slices.SortFunc(all, func(a, b string) int { return len(b) - len(a) }) // One may begin with another.
	return all
}

func (s secrets) inConfigError(text string) string {
	if s == nil { // The file may not have been parsed.
		return urlInText.ReplaceAllString(text, "$1$2/…")
	}
	for _, secret := range s {
		quoted := strconv.Quote(secret)
		text = strings.NewReplacer(secret, yamlfile.Redacted, quoted[1:len(quoted)-1], yamlfile.Redacted).Replace(text)
	}
	return text
}

var (
	urlInText = regexp.MustCompile(`(?i)(\b[a-z]+://)(?:[^/\s"]*@)?([^/\s"?#]*)[/?#][^\s"]*`)
	urlHost   = regexp.MustCompile(`(?i)^[a-z]+://[^/?#@]*([/?#]|$)`)
)

// inFailure shortens URLs to their hosts. It also hides the parts of secrets that look like tokens, since receivers echo paths.
func (s secrets) inFailure(text string) string {
	text = urlInText.ReplaceAllString(text, "$1$2/…")
	for _, secret := range s {
		for part := range strings.FieldsFuncSeq(urlHost.ReplaceAllString(secret, ""), func(r rune) bool { return strings.ContainsRune("/?&=#@", r) }) {
			if isWord := strings.Trim(part, "abcdefghijklmnopqrstuvwxyz") == ""; len(part) >= 2*minSecret || len(part) >= minSecret && !isWord {
				text = strings.ReplaceAll(text, part, yamlfile.Redacted)
			}
		}
	}
	return text
}
