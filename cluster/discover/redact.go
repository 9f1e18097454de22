package discover

import (
	"reflect"
	"regexp"
	"strings"

	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/discovery"

	"github.com/barograph-db/barograph/storage/excerpt"
	"github.com/barograph-db/barograph/storage/yamlfile"
)

// maxReasonBytes limits an error, which may quote a whole response.
const maxReasonBytes = 1 << 10

// secretPatterns match what may be a secret between their first and, if there is one, their second group.
var secretPatterns = []*regexp.Regexp{
	regexp.MustCompile(`(://)[^/\s"]+(@)`),               // the user and password of a URL
	regexp.MustCompile(`([?&][^?&=\s"]+=)[^&\s"]+`),      // a parameter of a URL
	regexp.MustCompile(`((?:Bearer|Basic) )[\w.~+/=-]+`), // a header that the server has quoted
}

// redactor hides the secrets in the errors of a discovery, which are shown to users who may not read the configuration.
type redactor struct{ secrets []string }

func newRedactor(c discovery.Config) redactor {
	return redactor{appendSecrets(nil, reflect.ValueOf(c))}
}

// appendSecrets appends the secrets that are written in a part of a configuration.
func appendSecrets(secrets []string, v reflect.Value) []string {
	switch v.Kind() {
	case reflect.String:
		if v.Type() == reflect.TypeFor[config.Secret]() && v.Len() > 0 {
			secrets = append(secrets, v.String())
		}
	case reflect.Pointer:
		secrets = appendSecrets(secrets, v.Elem())
	case reflect.Slice, reflect.Map:
		for _, item := range v.Seq2() {
			secrets = appendSecrets(secrets, item)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				secrets = appendSecrets(secrets, v.Field(i))
			}
		}
	}
	return secrets
}

// redact returns an error's text without secrets, as one line of limited length.
func (r redactor) redact(text string) string {
	for _, secret := range r.secrets {
		text = strings.ReplaceAll(text, secret, yamlfile.Redacted)
	}
	for _, pattern := range secretPatterns {
		text = pattern.ReplaceAllString(text, "${1}"+yamlfile.Redacted+"${2}")
	}
	return excerpt.Within(strings.Join(strings.Fields(text), " "), maxReasonBytes, "…")
}
