package client

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"go.yaml.in/yaml/v3"
	"golang.org/x/net/http/httpguts"

	"github.com/barograph-db/barograph/ingest/remotewrite"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// The values of protobuf_message.
const (
	messageV1 = "prometheus.WriteRequest"
	messageV2 = "io.prometheus.write.v2.Request"
)

const (
	// maxIDBytes bounds the ID of a destination, which is replicated by Raft and is a label of metrics.
	maxIDBytes = 512
	// minBatchSendDeadline replaces shorter deadlines, including 0, which Prometheus accepts.
	minBatchSendDeadline = model.Duration(10 * time.Millisecond)
)

// Config is one entry of remote_write. Only Parse returns a usable one.
type Config struct {
	Queue         QueueConfig
	Metadata      MetadataConfig
	SendExemplars bool
	// ExternalLabels are added to series that lack them. The caller sets them before it calls New.
	ExternalLabels labels.Labels

	id      string
	variant string
	entry   entry
	signer  signer // nil without sigv4, azuread and google_iam
	unused  []string
	origin  origin
}

// origin is everything that a Config was parsed from.
type origin struct {
	yaml, dir string
	names     model.ValidationScheme
}

// QueueConfig is the key queue_config.
type QueueConfig struct {
	// MaxShards limits the concurrent requests.
	MaxShards int `yaml:"max_shards"`
	// MaxSamplesPerSend limits the samples of a request.
	MaxSamplesPerSend int `yaml:"max_samples_per_send"`
	// BatchSendDeadline is how long a sample may wait before it is sent.
	BatchSendDeadline model.Duration `yaml:"batch_send_deadline"`
	// SampleAgeLimit is the age above which samples are dropped; 0 means no limit.
	SampleAgeLimit model.Duration `yaml:"sample_age_limit"`
	// MinBackoff is the delay before the first retry. It doubles up to MaxBackoff.
	MinBackoff model.Duration `yaml:"min_backoff"`
	MaxBackoff model.Duration `yaml:"max_backoff"`
	// RetryOnRateLimit retries requests that get status 429. The default is true.
	RetryOnRateLimit *bool `yaml:"retry_on_http_429"`

	// Capacity and MinShards have no effect.
	Capacity  int `yaml:"capacity"`
	MinShards int `yaml:"min_shards"`
}

// MetadataConfig is the key metadata_config. It only applies to protocol 1.0.
type MetadataConfig struct {
	Send         bool           `yaml:"send"`
	SendInterval model.Duration `yaml:"send_interval"`
	// MaxSamplesPerSend limits the metric families of a request.
	MaxSamplesPerSend int `yaml:"max_samples_per_send"`
}

// entry has the keys of an entry, except those of signers.
type entry struct {
	URL                  string                  `yaml:"url"`
	Name                 string                  `yaml:"name"`
	RemoteTimeout        model.Duration          `yaml:"remote_timeout"`
	Headers              map[string]string       `yaml:"headers"`
	WriteRelabelConfigs  []*relabel.Config       `yaml:"write_relabel_configs"`
	ProtobufMessage      string                  `yaml:"protobuf_message"`
	SendExemplars        bool                    `yaml:"send_exemplars"`
	SendNativeHistograms bool                    `yaml:"send_native_histograms"`
	ConvertNHCBToClassic bool                    `yaml:"convert_nhcb_to_classic"`
	RoundRobinDNS        bool                    `yaml:"round_robin_dns"`
	FailedRequestLogging bool                    `yaml:"failed_request_logging"`
	Queue                QueueConfig             `yaml:"queue_config"`
	Metadata             MetadataConfig          `yaml:"metadata_config"`
	HTTPClient           config.HTTPClientConfig `yaml:",inline"`
}

// defaultEntry returns Prometheus' defaults. HTTP/2 is off, so that concurrent requests use separate connections, which a
// load balancer can spread.
func defaultEntry() entry {
	return entry{
		RemoteTimeout:   model.Duration(30 * time.Second),
		ProtobufMessage: messageV1,
		Queue: QueueConfig{
			MaxShards:         50,
			MaxSamplesPerSend: 2000,
			BatchSendDeadline: model.Duration(5 * time.Second),
			MinBackoff:        model.Duration(30 * time.Millisecond),
			MaxBackoff:        model.Duration(5 * time.Second),
		},
		Metadata:   MetadataConfig{Send: true, SendInterval: model.Duration(time.Minute), MaxSamplesPerSend: 2000},
		HTTPClient: config.HTTPClientConfig{FollowRedirects: true},
	}
}

// ID returns the name of the destination, or else its RedactedURL. It is safe for logs and metric labels.
func (c *Config) ID() string { return c.id }

// Variant tells entries apart that have no name and the same ID. It is a short hash of their keys, whatever their order and
// layout, but without passwords and tokens. It is empty if the entry has a name.
func (c *Config) Variant() string { return c.variant }

// RedactedURL returns the URL without the user, the password and the query, where some services expect a token.
func (c *Config) RedactedURL() string { return baseURL(c.entry.URL) }

// Equal reports whether both were parsed from the same text, apart from comments and layout, and have the same external
// labels.
func (c *Config) Equal(o *Config) bool {
	if c == nil || o == nil {
		return c == o
	}
	return c.origin == o.origin && labels.Equal(c.ExternalLabels, o.ExternalLabels)
}

// SendsHistograms reports whether any native histograms are sent, as they are or converted.
func (c *Config) SendsHistograms() bool { return c.sendsNative() || c.entry.ConvertNHCBToClassic }

// InlineMetadata reports whether metadata is sent with each series, as in protocol 2.0, instead of by SendMetadata.
func (c *Config) InlineMetadata() bool { return c.v2() }

// Unused returns the keys of the entry that have no effect, such as "queue_config.capacity".
func (c *Config) Unused() []string { return c.unused }

func (c *Config) v2() bool { return c.entry.ProtobufMessage == messageV2 }

func (c *Config) sendsNative() bool { return c.entry.SendNativeHistograms || c.v2() }

// EntryError says why an entry of remote_write can't be used.
type EntryError struct {
	// ID is that of the destination; empty if the entry has neither a valid name nor a valid URL.
	ID string
	// Variant is as in Config.
	Variant string
	// Line is the first line of the entry.
	Line int
	// Err joins one or more *yamlfile.Error, each with its own line.
	Err error
}

// Error returns all errors of the entry in one line.
func (e *EntryError) Error() string {
	var texts []string
	for _, err := range yamlfile.Errors(e.Err) {
		texts = append(texts, fmt.Sprintf("line %d: %s", err.Line, err.Text))
	}
	return printable(strings.Join(texts, "; "))
}

// Unwrap returns Err.
func (e *EntryError) Unwrap() error { return e.Err }

// Parse reads the section remote_write, which may be nil. It returns the usable entries, and an error for each of the
// others. File names are relative to dir, and no file is read. names is global.metric_name_validation_scheme.
func Parse(section *yaml.Node, dir string, names model.ValidationScheme) (configs []*Config, invalid []*EntryError) {
	if section == nil || section.Kind == 0 {
		return nil, nil
	}
	list, err := yamlfile.Expand(section)
	switch {
	case err != nil:
		return nil, []*EntryError{{Line: section.Line, Err: err}}
	case list.Tag == "!!null":
		return nil, nil
	case list.Kind != yaml.SequenceNode:
		return nil, []*EntryError{{Line: list.Line, Err: yamlfile.At(list, "remote_write must be a list")}}
	}
	if names == model.UnsetValidation {
		names = model.UTF8Validation
	}
	lines := map[[2]string]int{}
	for _, n := range list.Content {
		id := entryID(n)
		c, err := parseEntry(n, dir, names)
		variant := entryVariant(n)
		if line, ok := lines[[2]string{id, variant}]; !ok {
			lines[[2]string{id, variant}] = n.Line
		} else if err == nil {
			err = yamlfile.At(n, "the entry in line %d is also identified by %q; give each entry its own name", line, id)
		}
		if err != nil {
			invalid = append(invalid, &EntryError{ID: id, Variant: variant, Line: n.Line, Err: withLine(err, n.Line)})
			continue
		}
		configs = append(configs, c)
	}
	return configs, invalid
}

// withLine gives a line to those of the joined errors that have none.
func withLine(err error, line int) error {
	var errs []error
	for _, e := range yamlfile.Errors(err) {
		if e.Line == 0 {
			e.Line = line
		}
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

// entryID returns the ID of an entry that may be invalid; "" if it has none.
func entryID(n *yaml.Node) string {
	id := scalar(lookup(n, "name"))
	if id == "" {
		id = baseURL(scalar(lookup(n, "url")))
	}
	if len(id) > maxIDBytes || printable(id) != id {
		return ""
	}
	return id
}

// entryVariant returns the variant of an entry that may be invalid.
func entryVariant(n *yaml.Node) string {
	if scalar(lookup(n, "name")) != "" {
		return ""
	}
	var keys map[string]any
	if n.Decode(&keys) != nil {
		return ""
	}
	for _, secret := range [][2]string{{"basic_auth", "password"}, {"authorization", "credentials"}, {"oauth2", "client_secret"}} {
		if section, ok := keys[secret[0]].(map[string]any); ok {
			delete(section, secret[1])
		}
	}
	delete(keys, "bearer_token")
	return fmt.Sprintf("%08x", uint32(xxhash.Sum64String(fmt.Sprint(keys)))) // Maps are printed in the order of their keys.
}

// lookup returns the value at a path of keys, or nil if it is missing or null.
func lookup(n *yaml.Node, keys ...string) *yaml.Node {
	if len(keys) == 0 {
		return n
	}
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		if value := n.Content[i+1]; n.Content[i].Value == keys[0] && value.Tag != "!!null" {
			return lookup(value, keys[1:]...)
		}
	}
	return nil
}

func scalar(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	return n.Value
}

// baseURL returns the scheme, the host and the path of a valid HTTP or HTTPS URL, and otherwise "".
func baseURL(s string) string {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return ""
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String()
}

func parseEntry(n *yaml.Node, dir string, names model.ValidationScheme) (*Config, error) {
	if n.Kind != yaml.MappingNode {
		return nil, yamlfile.At(n, "each entry of remote_write must be a mapping (key: value)")
	}
	text, err := yaml.Marshal(n)
	if err != nil {
		return nil, err
	}
	c := &Config{id: entryID(n), variant: entryVariant(n), entry: defaultEntry(), origin: origin{yaml: string(text), dir: dir, names: names}}
	e := &c.entry
	if err := yamlfile.Strict(withoutSigners(n), e); err != nil {
		return nil, err
	}
	if err := c.validate(n); err != nil {
		return nil, err
	}
	if c.signer, err = parseSigner(n, &e.HTTPClient); err != nil {
		return nil, err
	}
	e.HTTPClient.SetDirectory(dir)
	c.Queue, c.Metadata, c.SendExemplars = e.Queue, e.Metadata, e.SendExemplars
	c.Queue.BatchSendDeadline = max(c.Queue.BatchSendDeadline, minBatchSendDeadline)
	if c.v2() {
		c.Metadata = defaultEntry().Metadata
	}
	c.unused = c.unusedKeys(n)
	return c, nil
}

// validate returns the errors in the values of the entry n, each with the line of its key.
func (c *Config) validate(n *yaml.Node) error {
	var errs []error
	check := func(ok bool, key, format string, args ...any) {
		if ok {
			return
		}
		at := yamlfile.Find(n, strings.Split(key, ".")...)
		if at == nil {
			at = n
		}
		errs = append(errs, yamlfile.At(at, "%s %s", key, fmt.Sprintf(format, args...)))
	}
	e := &c.entry
	// The URL is not quoted, since it may contain a password.
	check(e.URL != "", "url", "is missing")
	check(e.URL == "" || c.RedactedURL() != "", "url", "must be a valid URL that begins with http:// or https://")
	check(c.id != "" || e.Name == "", "name", "must be printable text of at most %d bytes", maxIDBytes)
	check(c.id != "" || e.Name != "" || c.RedactedURL() == "", "url", "is too long to identify the destination; give the entry a name")
	check(e.RemoteTimeout > 0, "remote_timeout", "must be greater than 0")
	check(e.ProtobufMessage == messageV1 || c.v2(), "protobuf_message", "must be %s or %s", messageV1, messageV2)
	check(e.Queue.MaxShards > 0, "queue_config.max_shards", "must be greater than 0")
	check(e.Queue.MaxSamplesPerSend > 0, "queue_config.max_samples_per_send", "must be greater than 0")
	check(e.Queue.MaxBackoff >= e.Queue.MinBackoff, "queue_config.max_backoff", "must not be less than min_backoff")
	if e.Metadata.Send && !c.v2() {
		check(e.Metadata.SendInterval > 0, "metadata_config.send_interval", "must be greater than 0")
		check(e.Metadata.MaxSamplesPerSend > 0, "metadata_config.max_samples_per_send", "must be greater than 0")
	}
	for _, name := range slices.Sorted(maps.Keys(e.Headers)) {
		check(httpguts.ValidHeaderFieldName(name), "headers", "has an invalid name: %q", name)
		check(httpguts.ValidHeaderFieldValue(e.Headers[name]), "headers", "has an invalid value for %q", name)
		check(!reservedHeader(name), "headers", "must not set %q, which is reserved", name)
		check(!strings.EqualFold(name, "Authorization"), "headers", "must not set %q; use one of %s", name, authKeys)
	}
	if h := e.HTTPClient.HTTPHeaders; h != nil {
		for name := range h.Headers {
			check(!strings.EqualFold(name, remotewrite.ClusterHeader), "http_headers", "must not set %q, which is reserved", name)
		}
	}
	for i, rc := range e.WriteRelabelConfigs {
		err := errors.New("it is empty")
		if rc != nil {
			err = rc.Validate(c.origin.names)
		}
		check(err == nil, "write_relabel_configs", "has an error in entry %d: %v", i+1, err)
	}
	return errors.Join(append(errs, e.HTTPClient.Validate())...)
}

// reservedHeader reports whether a header belongs to HTTP, the protocol or a signature.
func reservedHeader(name string) bool {
	switch http.CanonicalHeaderKey(name) {
	case "Host", "Connection", "Keep-Alive", "User-Agent", "Accept-Encoding",
		"Content-Encoding", "Content-Length", "Content-Type",
		"Proxy-Authenticate", "Proxy-Authorization", "Www-Authenticate",
		versionHeader, "X-Prometheus-Remote-Read-Version", remotewrite.ClusterHeader,
		"X-Amz-Date", "X-Amz-Security-Token", "X-Amz-Content-Sha256":
		return true
	}
	return false
}

func (c *Config) unusedKeys(n *yaml.Node) []string {
	keys := []string{"failed_request_logging", "queue_config.capacity", "queue_config.min_shards"}
	if c.v2() {
		keys = append(keys, "metadata_config")
		if !c.entry.SendNativeHistograms {
			keys = append(keys, "send_native_histograms")
		}
	}
	slices.Sort(keys)
	return slices.DeleteFunc(keys, func(key string) bool { return lookup(n, strings.Split(key, ".")...) == nil })
}

// RelabelConfigs returns write_relabel_configs.
func (c *Config) RelabelConfigs() []*relabel.Config { return c.entry.WriteRelabelConfigs }
