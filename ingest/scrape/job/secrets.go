package job

import (
	"log/slog"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/yamlfile"
)

// publicParams are the parameters with which common exporters and /federate select what to scrape. Users need them to
// tell targets apart.
var publicParams = []string{"collect[]", "exclude[]", "format", "match[]", "module", "name[]", "target"}

// secretParam reports whether the value of a URL parameter must not be shown. Any name in params may hold a token. Other
// parameters come from __param_ labels, and are judged by their names. c is nil for a job that this node does not know.
func (c *Config) secretParam(name string) bool {
	if slices.Contains(publicParams, name) {
		return false
	}
	return c == nil || c.Params.Has(name) || yamlfile.SecretKey(name)
}

// queryParam matches a parameter of an encoded URL, also within the quotes of an error message.
var queryParam = regexp.MustCompile(`[?&][^?&=\s"]+=[^&\s"]+`)

// Redact hides the values of secret parameters in a URL, or in a text that has URLs. c may be nil.
func (c *Config) Redact(text string) string {
	if !strings.Contains(text, "?") {
		return text
	}
	return queryParam.ReplaceAllStringFunc(text, func(param string) string {
		key, _, _ := strings.Cut(param, "=")
		if name, err := url.QueryUnescape(key[1:]); err == nil && !c.secretParam(name) {
			return param
		}
		return key + "=" + yamlfile.Redacted
	})
}

// RedactLabels hides the values of the __param_ labels of secret parameters. c may be nil.
func (c *Config) RedactLabels(ls labels.Labels) labels.Labels {
	var b *labels.Builder
	ls.Range(func(l labels.Label) {
		if name, ok := strings.CutPrefix(l.Name, model.ParamLabelPrefix); ok && c.secretParam(name) {
			if b == nil {
				b = labels.NewBuilder(ls)
			}
			b.Set(l.Name, yamlfile.Redacted)
		}
	})
	if b == nil {
		return ls
	}
	return b.Labels()
}

// RedactError hides secret parameters in an error of an HTTP client, which quotes the URL. err may be nil.
func (c *Config) RedactError(err error) error {
	if err == nil {
		return nil
	}
	return &redactedError{text: c.Redact(err.Error()), err: err}
}

type redactedError struct {
	text string
	err  error
}

func (e *redactedError) Error() string { return e.text }

func (e *redactedError) Unwrap() error { return e.err }

// String returns the URL without secrets.
func (t *Target) String() string { return t.Config.Redact(t.URL) }

// LogValue implements slog.LogValuer. Without it a JSON log would have all fields, including the job's configuration.
func (t *Target) LogValue() slog.Value { return slog.StringValue(t.String()) }
