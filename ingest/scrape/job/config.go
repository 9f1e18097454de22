package job

import (
	"net/url"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/model/relabel"
	yamlv2 "go.yaml.in/yaml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/discover/kinds"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Config is an entry of scrape_configs, with inherited values filled in. It is immutable once Parse has returned it.
type Config struct {
	// JobName is the label job of all series, unless a target has its own.
	JobName string `yaml:"job_name"`
	// HonorLabels keeps exposed labels that conflict with those of the target.
	HonorLabels bool `yaml:"honor_labels,omitempty"`
	// HonorTimestamps uses exposed timestamps.
	HonorTimestamps bool `yaml:"honor_timestamps"`
	// TrackTimestampsStaleness also writes stale markers for series with exposed timestamps.
	TrackTimestampsStaleness bool `yaml:"track_timestamps_staleness"`
	// Params are the URL's query parameters.
	Params url.Values `yaml:"params,omitempty"`
	// ScrapeInterval and ScrapeTimeout apply to targets whose labels don't override them.
	ScrapeInterval model.Duration `yaml:"scrape_interval,omitempty"`
	ScrapeTimeout  model.Duration `yaml:"scrape_timeout,omitempty"`
	// ScrapeProtocols are requested from targets, in the order of preference.
	ScrapeProtocols []Protocol `yaml:"scrape_protocols,omitempty"`
	// ScrapeFallbackProtocol is used for responses with a missing or unknown Content-Type; without it such scrapes fail.
	ScrapeFallbackProtocol Protocol `yaml:"fallback_scrape_protocol,omitempty"`
	// These are not nil after Parse. Labels of a target may override them: see Target.
	ScrapeNativeHistograms         *bool `yaml:"scrape_native_histograms,omitempty"`
	AlwaysScrapeClassicHistograms  *bool `yaml:"always_scrape_classic_histograms,omitempty"`
	ConvertClassicHistogramsToNHCB *bool `yaml:"convert_classic_histograms_to_nhcb,omitempty"`
	// ScrapeFailureLogFile is a log file for failed scrapes; empty means none.
	ScrapeFailureLogFile string `yaml:"scrape_failure_log_file,omitempty"`
	MetricsPath          string `yaml:"metrics_path,omitempty"`
	Scheme               string `yaml:"scheme,omitempty"`
	// EnableCompression requests compressed responses.
	EnableCompression bool `yaml:"enable_compression"`
	// Limits: a scrape that exceeds one fails; 0 means none.
	BodySizeLimit         Size `yaml:"body_size_limit,omitempty"`
	SampleLimit           uint `yaml:"sample_limit,omitempty"`
	TargetLimit           uint `yaml:"target_limit,omitempty"`
	LabelLimit            uint `yaml:"label_limit,omitempty"`
	LabelNameLengthLimit  uint `yaml:"label_name_length_limit,omitempty"`
	LabelValueLengthLimit uint `yaml:"label_value_length_limit,omitempty"`
	// NativeHistogramBucketLimit and NativeHistogramMinBucketFactor reduce the resolution of histograms that exceed them; 0
	// means none.
	NativeHistogramBucketLimit     uint    `yaml:"native_histogram_bucket_limit,omitempty"`
	NativeHistogramMinBucketFactor float64 `yaml:"native_histogram_min_bucket_factor,omitempty"`
	// KeepDroppedTargets is the number of targets dropped by relabelling that are shown; 0 means all.
	KeepDroppedTargets uint `yaml:"keep_dropped_targets,omitempty"`
	// MetricNameValidationScheme and MetricNameEscapingScheme determine valid names, and how targets should escape others.
	MetricNameValidationScheme model.ValidationScheme `yaml:"metric_name_validation_scheme,omitempty"`
	MetricNameEscapingScheme   string                 `yaml:"metric_name_escaping_scheme,omitempty"`
	// ExtraScrapeMetrics also stores scrape_timeout_seconds, scrape_sample_limit and scrape_body_size_bytes. It is not nil
	// after Parse.
	ExtraScrapeMetrics *bool `yaml:"extra_scrape_metrics,omitempty"`

	// Discovery finds the targets; static_configs is a discovery.StaticConfig.
	Discovery discovery.Configs `yaml:"-"`
	// HTTPClient configures the HTTP client for scrapes.
	HTTPClient config.HTTPClientConfig `yaml:",inline"`

	// RelabelConfigs change or drop targets, MetricRelabelConfigs change or drop series.
	RelabelConfigs       []*relabel.Config `yaml:"relabel_configs,omitempty"`
	MetricRelabelConfigs []*relabel.Config `yaml:"metric_relabel_configs,omitempty"`

	node    string // see Defaults.Node
	missing []kinds.Missing
}

// Missing returns the job's kinds of service discovery that this build lacks. Such a job must not be scraped, since it
// would seem to work with a part of its targets.
func (c *Config) Missing() []kinds.Missing { return c.missing }

// UnmarshalYAML is called by the YAML library. Validation follows later, when inherited values are known.
func (c *Config) UnmarshalYAML(unmarshal func(any) error) error {
	*c = Config{
		MetricsPath: "/metrics", Scheme: "http", HonorTimestamps: true, EnableCompression: true,
		HTTPClient: config.DefaultHTTPClientConfig,
	}
	return discovery.UnmarshalYAMLWithInlineConfigs(c, unmarshal)
}

// MarshalYAML is called by the YAML library.
func (c *Config) MarshalYAML() (any, error) { return discovery.MarshalYAMLWithInlineConfigs(c) }

// setDirectory makes relative file names relative to dir.
func (c *Config) setDirectory(dir string) {
	c.Discovery.SetDirectory(dir)
	c.HTTPClient.SetDirectory(dir)
	c.ScrapeFailureLogFile = config.JoinDir(dir, c.ScrapeFailureLogFile)
}

// String returns the configuration as YAML, without secrets.
func (c *Config) String() string {
	shown := *c
	shown.RelabelConfigs = c.RedactedRules()
	return shown.format(c.secretLabels().show) // Static targets have the names of their labels as keys.
}

// Digest returns a hash that nodes compare before they share targets. It leaves out credentials, but covers the queries of URLs,
// which may select the targets of a discovery.
func (c *Config) Digest() uint64 {
	return xxhash.Sum64String(c.format(func(_, value string) string { return redact.Credentials(value) }))
}

// format returns the configuration as YAML. It hides the values of secret keys, and passes all others through show.
func (c *Config) format(show func(key, value string) string) string {
	text, err := yamlv2.Marshal(c)
	if err != nil {
		return "" // All known kinds of discovery can be marshalled.
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil || len(doc.Content) != 1 {
		return ""
	}
	// Marshalling hides known secrets. URLs, headers and parameters may have others.
	shown := yamlfile.RedactWith(doc.Content[0], show)
	for i := 0; i+1 < len(shown.Content); i += 2 {
		if shown.Content[i].Value != "params" {
			continue
		}
		params, given := shown.Content[i+1].Content, doc.Content[0].Content[i+1].Content
		for k := 0; k+1 < len(params); k += 2 {
			if c.publicParam(params[k].Value) {
				params[k+1] = yamlfile.RedactWith(given[k+1], show)
			}
		}
	}
	var b strings.Builder
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := enc.Encode(shown); err != nil {
		return ""
	}
	return b.String()
}
