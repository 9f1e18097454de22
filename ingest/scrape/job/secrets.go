package job

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// publicParams are the parameters with which common exporters and /federate select what to scrape. Users need them to
// tell targets apart.
var publicParams = []string{"collect[]", "exclude[]", "format", "match[]", "module", "name[]", "target"}

// publicParam reports whether the value of a URL parameter may be shown. Any name in params may hold a token. Other
// parameters come from __param_ labels, and are judged by their names. c is nil for a job that this node does not know.
func (c *Config) publicParam(name string) bool {
	return slices.Contains(publicParams, name) || c != nil && !c.Params.Has(name) && !yamlfile.SecretKey(name)
}

// Redactor returns the redactor for the URLs and the errors of the job's scrapes. c may be nil.
func (c *Config) Redactor() redact.Redactor { return redact.Redactor{PublicParam: c.publicParam} }

// secretLabels are those of a job's secret parameters, and the sources that relabelling copies into them, also through other labels.
type secretLabels struct {
	job     *Config
	sources []string
}

func (c *Config) secretLabels() secretLabels {
	s := secretLabels{job: c}
	if c == nil {
		return s
	}
	for _, rule := range slices.Backward(c.RelabelConfigs) {
		if s.has(rule.TargetLabel) {
			for _, source := range rule.SourceLabels {
				s.sources = append(s.sources, string(source))
			}
		}
	}
	return s
}

// has reports whether a label holds a secret. One that is stored does not.
func (s secretLabels) has(label string) bool {
	if !strings.HasPrefix(label, model.ReservedLabelPrefix) {
		return false
	}

	// This also finds those that labelmap usually renames, such as __meta_kubernetes_pod_annotation_prometheus_io_param_token.
	_, param, isParam := strings.Cut(label, "_param_")
	return isParam && !s.job.publicParam(param) || slices.Contains(s.sources, label)
}

// show returns the value of a label without secrets.
func (s secretLabels) show(name, value string) string {
	if s.has(name) {
		return redact.Mark
	}
	return redact.Text(value)
}

// RedactLabels returns the discovered labels of a target without secrets. c may be nil.
func (c *Config) RedactLabels(ls labels.Labels) labels.Labels {
	secret := c.secretLabels()
	var b *labels.Builder
	ls.Range(func(l labels.Label) {
		if shown := secret.show(l.Name, l.Value); shown != l.Value {
			if b == nil {
				b = labels.NewBuilder(ls)
			}
			b.Set(l.Name, shown)
		}
	})
	if b == nil {
		return ls
	}
	return b.Labels()
}

// RedactedRules returns relabel_configs without secrets. They can be applied to any labels without revealing one.
func (c *Config) RedactedRules() []*relabel.Config {
	secret := c.secretLabels()
	var shown []*relabel.Config
	for _, original := range c.RelabelConfigs {
		rule := *original
		rule.Replacement = secret.show(rule.TargetLabel, rule.Replacement)

		// What has a capture group is a pattern for credentials, as in redis://(.*)@(.*), and the rule needs it.
		if text := redact.Text(rule.Regex.String()); text != rule.Regex.String() {
			if regex, err := relabel.NewRegexp(text); err == nil && regex.NumSubexp() == rule.Regex.NumSubexp() {
				rule.Regex = regex
			}
		}
		shown = append(shown, &rule)
	}
	return shown
}

// String returns the URL without secrets.
func (t *Target) String() string { return t.Config.Redactor().Text(t.URL) }

// LogValue implements slog.LogValuer. Without it a JSON log would have all fields, including the job's configuration.
func (t *Target) LogValue() slog.Value { return slog.StringValue(t.String()) }
