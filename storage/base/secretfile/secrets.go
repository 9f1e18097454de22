package secretfile

import (
	"net/url"
	"os"
	"reflect"
	"strings"

	"github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Secrets returns the secrets in a decoded configuration, for a redact.Redactor: its values of type config.Secret, the passwords and
// queries of its URLs, and the present contents of its files with credentials.
func Secrets(settings any) []string { return appendSecrets(nil, "", reflect.ValueOf(settings)) }

// appendSecrets appends the secrets in the value of a key.
func appendSecrets(secrets []string, key string, v reflect.Value) []string {
	switch v.Kind() {
	case reflect.String:
		switch {
		case v.Type() == reflect.TypeFor[config.Secret]():
			secrets = append(secrets, v.String())
		case IsSecretFile(key):
			secrets = append(secrets, Contents(v.String()))
		case strings.HasSuffix(key, "url"):
			if u, err := url.Parse(v.String()); err == nil {
				password, _ := u.User.Password()
				secrets = append(secrets, password, u.RawQuery)
			}
		}
	case reflect.Pointer:
		secrets = appendSecrets(secrets, key, v.Elem())
	case reflect.Slice, reflect.Map:
		for _, item := range v.Seq2() {
			secrets = appendSecrets(secrets, key, item)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
				secrets = appendSecrets(secrets, name, value)
			}
		}
	}
	return secrets
}

// IsSecretFile reports whether a key names a file with a password, a token, a header or the URL of a webhook.
func IsSecretFile(key string) bool {
	subject, isFile := strings.CutSuffix(key, "_file")
	return key == "files" || isFile && (yamlfile.SecretKey(subject) || strings.HasSuffix(subject, "url"))
}

// Contents returns the secret in a file, or "" if it can't be read. It leaves a pipe alone, which would block.
func Contents(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	secret, _ := Read(path)
	return secret
}
