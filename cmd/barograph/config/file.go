package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/discover/kinds"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest/otlp"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
	"github.com/barograph-db/barograph/storage/expiry"
)

// maxFileBytes bounds a configuration file.
const maxFileBytes = 16 << 20

// File is the configuration file: prometheus.yml's own syntax, and everything of Barograph's own
// under one key. It is immutable once loaded. docs/reference/configuration.md explains each key.
type File struct {
	Global            Global    `yaml:"global"`
	Runtime           Runtime   `yaml:"runtime,omitempty"`
	Alerting          Section   `yaml:"alerting,omitempty"`
	RuleFiles         []string  `yaml:"rule_files,omitempty"`
	ScrapeConfigFiles []string  `yaml:"scrape_config_files,omitempty"`
	ScrapeConfigs     Section   `yaml:"scrape_configs,omitempty"`
	Storage           Section   `yaml:"storage,omitempty"`
	Tracing           Section   `yaml:"tracing,omitempty"`
	RemoteWrite       Section   `yaml:"remote_write,omitempty"`
	RemoteRead        Section   `yaml:"remote_read,omitempty"`
	OTLP              Section   `yaml:"otlp,omitempty"`
	Receive           Section   `yaml:"receive_relabel_configs,omitempty"`
	Barograph         Barograph `yaml:"barograph"`

	unused []string
	// noName says that rule_files has an entry without a name, as templates leave it. Like Prometheus, a node starts with it.
	noName bool
	dir    string // that names of files are relative to

	// main is the file of --config.file, and own the one that has the section barograph, or would have it.
	main, own          source
	clientCertificates []secretfile.ClientCertificate
	// watched has the names and patterns of the files that the configuration was read from.
	watched []string

	written        writtenRetention
	tsdb           tsdbSection
	retentionRules expiry.Rules
	receive        []*relabel.Config
	// emptyRetentionRules are the numbers of the null entries in barograph.retention.rules, from 1. A node skips them, because
	// release 0.4.0 has loaded such files, but the check refuses them.
	emptyRetentionRules []int
	// hasBackup is set if barograph.backup is given, even without any keys.
	hasBackup bool

	// What load has read.
	jobFiles    map[string]bool // see findJobFiles
	missing     []kinds.Missing // kinds of service discovery that the file uses and this build lacks
	jobs        []*job.Config   // without those that use such a kind
	otlp        otlp.Settings
	ruleOptions rules.Options
	rules       []rules.Source
	alerting    *notify.Config
	regions     []*Region
	follow      *Follow       // nil unless the node belongs to a copy
	users       *access.Users // nil without barograph.access

	// The entries of remote_write.
	destinations        []*client.Config
	invalidDestinations []*client.EntryError
}

// Global are the settings that Prometheus keeps under global. Those that jobs inherit are explained at job.Config.
type Global struct {
	// ScrapeInterval is the default time between scrapes; default 1m, as Prometheus'.
	ScrapeInterval Duration `yaml:"scrape_interval,omitempty"`
	// ScrapeTimeout is the default bound of a scrape; default 10s, at most ScrapeInterval.
	ScrapeTimeout Duration `yaml:"scrape_timeout,omitempty"`
	// ScrapeProtocols are proposed to targets in this order.
	ScrapeProtocols []job.Protocol `yaml:"scrape_protocols,omitempty"`
	// EvaluationInterval is the default time between evaluations of a rule group, and the step of
	// subqueries that name none; default 1m.
	EvaluationInterval Duration `yaml:"evaluation_interval,omitempty"`
	// RuleQueryOffset is how far into the past rules look, of groups that do not say; default 0.
	RuleQueryOffset Duration `yaml:"rule_query_offset,omitempty"`
	// ExternalLabels are put on what leaves this node: federation, remote read, remote write and alerts.
	// ${NAME} in a value is replaced by the environment's variable.
	ExternalLabels map[string]string `yaml:"external_labels,omitempty"`

	QueryLogFile                   string   `yaml:"query_log_file,omitempty"`
	QueryMaxSeries                 uint64   `yaml:"query_max_series,omitempty"`
	QueryMaxSamplesRead            uint64   `yaml:"query_max_samples_read,omitempty"`
	QueryMaxDuration               Duration `yaml:"query_max_duration,omitempty"`
	ScrapeFailureLogFile           string   `yaml:"scrape_failure_log_file,omitempty"`
	BodySizeLimit                  Bytes    `yaml:"body_size_limit,omitempty"`
	SampleLimit                    uint     `yaml:"sample_limit,omitempty"`
	TargetLimit                    uint     `yaml:"target_limit,omitempty"`
	LabelLimit                     uint     `yaml:"label_limit,omitempty"`
	LabelNameLengthLimit           uint     `yaml:"label_name_length_limit,omitempty"`
	LabelValueLengthLimit          uint     `yaml:"label_value_length_limit,omitempty"`
	KeepDroppedTargets             uint     `yaml:"keep_dropped_targets,omitempty"`
	MetricNameValidationScheme     string   `yaml:"metric_name_validation_scheme,omitempty"`
	MetricNameEscapingScheme       string   `yaml:"metric_name_escaping_scheme,omitempty"`
	ScrapeNativeHistograms         *bool    `yaml:"scrape_native_histograms,omitempty"`
	ConvertClassicHistogramsToNHCB bool     `yaml:"convert_classic_histograms_to_nhcb,omitempty"`
	AlwaysScrapeClassicHistograms  bool     `yaml:"always_scrape_classic_histograms,omitempty"`
	ExtraScrapeMetrics             *bool    `yaml:"extra_scrape_metrics,omitempty"`
}

// Runtime are the settings of the process itself that Prometheus keeps under runtime.
type Runtime struct {
	// GoGC is the garbage collector's target percentage; without it the variable GOGC, and without that
	// it follows the heap.
	GoGC int `yaml:"gogc,omitempty"`
	// LogLevel overrides --log.level.
	LogLevel string `yaml:"log_level,omitempty"`
}

// LoadFile reads and checks a configuration file; an empty path is the default configuration. The
// error is a *FileError when the file could be read.
func LoadFile(path string) (*File, error) { return loadFiles(path, "") }

// loadFiles is LoadFile, but takes the section barograph from the file at ownPath, unless that is empty.
func loadFiles(path, ownPath string) (*File, error) {
	main, err := readSource(path, "--config.file")
	if err != nil {
		return nil, err
	}
	own, err := readSource(ownPath, "--config.barograph-file")
	if err != nil {
		return nil, err
	}
	return parseSources(main, own)
}

func parseSources(main, own source) (*File, error) {
	f := &File{dir: main.dir}
	if err := main.parseInto(f); err != nil {
		return nil, err
	}
	f.main, f.own, f.unused, f.watched = main, main, unusedKeys(main.doc), main.namedFiles()
	if own.path != "" {
		if err := f.addOwn(main, own); err != nil {
			return nil, err
		}
	}
	f.ensureDefaults()
	if err := errors.Join(main.locate(f.validate()), f.own.locate(f.validateOwn())); err != nil {
		return nil, fileError(main.path, err)
	}
	if !f.Storage.IsZero() {
		f.tsdb.read("storage", f.Storage.node)
	}
	f.unused = slices.Sorted(slices.Values(append(f.unused, f.tsdb.unused...)))
	f.readRemoteWrite()
	return f, nil
}

// parse returns the document that it has read f from; nil if there is nothing in the file.
func (f *File) parse(data []byte) (*yaml.Node, error) {
	text, err := yamlfile.Parse(data)
	if err != nil {
		return nil, err
	}
	doc, err := text.Single()
	if err != nil || doc == nil {
		return nil, err
	}
	if err := text.Decode(doc, f); err != nil {
		return nil, err
	}
	var names struct {
		RuleFiles []yaml.Node `yaml:"rule_files"`
		Barograph struct {
			Retention struct {
				Time  *Duration
				Size  string
				Rules []yaml.Node
			}
			Backup *struct{}
			Access yaml.Node
		}
	}
	_ = doc.Decode(&names) // It was decoded before.
	f.written = writtenRetention{time: f.Barograph.Retention.Time, size: names.Barograph.Retention.Size}
	f.written.zeroTime = names.Barograph.Retention.Time != nil && f.written.time == 0
	f.emptyRetentionRules = nullEntries(names.Barograph.Retention.Rules)
	f.hasBackup = names.Barograph.Backup != nil
	f.Barograph.Access = access.Complete(f.Barograph.Access, &names.Barograph.Access)
	f.RuleFiles = slices.DeleteFunc(f.RuleFiles, func(name string) bool { return name == "" })
	f.noName = len(f.RuleFiles) < len(names.RuleFiles) // The library leaves out those that are null.
	return doc, nil
}

// keyPath is what errors of validate begin with.
var keyPath = regexp.MustCompile(`^[a-z_]+(\.[a-z_]+)*`)

// located gives errors that begin with a key the line in which it stands.
func located(doc *yaml.Node, err error) error {
	var errs []error
	for _, e := range yamlfile.Errors(err) {
		if key := yamlfile.Find(doc, strings.Split(keyPath.FindString(e.Text), ".")...); e.Line == 0 && key != nil {
			e.Line = key.Line
		}
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

func (f *File) ensureDefaults() {
	g := &f.Global
	if g.ScrapeTimeout == 0 {
		g.ScrapeTimeout = Duration(10 * time.Second)
		if g.ScrapeInterval > 0 {
			g.ScrapeTimeout = min(g.ScrapeTimeout, g.ScrapeInterval)
		}
	}
	f.Barograph.ensureDefaults(g.ScrapeInterval)
	if g.ScrapeInterval == 0 {
		g.ScrapeInterval = Duration(time.Minute)
	}
	if g.EvaluationInterval == 0 {
		g.EvaluationInterval = Duration(time.Minute)
	}
	for name, value := range g.ExternalLabels {
		g.ExternalLabels[name] = os.Expand(value, func(s string) string {
			if s == "$" {
				return "$"
			}
			return os.Getenv(s)
		})
	}
}

func (f *File) validate() error {
	errs := []error{f.Global.validate(), f.Runtime.validate(), f.readReceive()}
	for _, pattern := range f.ScrapeConfigFiles {
		if err := job.CheckPattern(pattern); err != nil {
			errs = append(errs, fmt.Errorf("scrape_config_files: %w", err))
		}
	}
	for _, s := range f.sections() {
		errs = append(errs, s.section.wellFormed(s.key, s.kind))
	}
	return errors.Join(errs...)
}

// validateOwn validates the section barograph.
func (f *File) validateOwn() error {
	return errors.Join(f.Barograph.Validate(), f.readRegions(), f.readFollow(), f.readBackup(), f.readRetentionRules())
}

func (g *Global) validate() error {
	if g.ScrapeTimeout > g.ScrapeInterval {
		return errors.New("global.scrape_timeout is greater than global.scrape_interval")
	}
	if g.ScrapeProtocols != nil {
		if err := job.CheckProtocols(g.ScrapeProtocols); err != nil {
			return fmt.Errorf("global.scrape_protocols: %w", err)
		}
	}
	for name, value := range g.ExternalLabels {
		if name == "" || name == model.MetricNameLabel || !utf8.ValidString(name) || !utf8.ValidString(value) {
			return fmt.Errorf("global.external_labels: %q is not a valid label", name)
		}
	}
	if s := g.MetricNameValidationScheme; s != "" && s != "utf8" && s != "legacy" {
		return fmt.Errorf("global.metric_name_validation_scheme: %q is neither utf8 nor legacy", s)
	}
	if s := g.MetricNameEscapingScheme; s != "" {
		if err := job.CheckEscaping(s, g.nameValidation()); err != nil {
			return fmt.Errorf("global.metric_name_escaping_scheme: %w", err)
		}
	}
	return nil
}

func (r *Runtime) validate() error {
	if r.LogLevel != "" {
		if err := promslog.NewLevel().Set(r.LogLevel); err != nil {
			return fmt.Errorf("runtime.log_level: %w", err)
		}
	}
	return nil
}

// ExternalLabels returns global.external_labels.
func (f *File) ExternalLabels() labels.Labels { return labels.FromMap(f.Global.ExternalLabels) }

// sections are the top-level keys kept as written, with the shape each must have.
func (f *File) sections() []struct {
	key     string
	kind    yaml.Kind
	section Section
} {
	return []struct {
		key     string
		kind    yaml.Kind
		section Section
	}{
		{"alerting", yaml.MappingNode, f.Alerting},
		{"scrape_configs", yaml.SequenceNode, f.ScrapeConfigs},
		{"storage", yaml.MappingNode, f.Storage},
		{"tracing", yaml.MappingNode, f.Tracing},
		{"remote_read", yaml.SequenceNode, f.RemoteRead},
		{"otlp", yaml.MappingNode, f.OTLP},
	}
}

// withoutEffect are the keys that have none in this version: top-level ones, and those of global.
var withoutEffect = []string{
	"tracing", "remote_read",
	"global.query_max_series", "global.query_max_samples_read", "global.query_max_duration",
}

// unusedKeys lists the keys that are accepted and kept but have no effect in this version.
func unusedKeys(file *yaml.Node) []string {
	var doc map[string]yaml.Node
	if file == nil || file.Decode(&doc) != nil {
		return nil // The typed decoding has told.
	}
	var keys []string
	for key, node := range doc {
		if node.Tag == "!!null" || len(node.Content) == 0 {
			continue
		}
		if slices.Contains(withoutEffect, key) {
			keys = append(keys, key)
		}
		if key != "global" {
			continue
		}
		for i := 0; i < len(node.Content); i += 2 {
			if k := key + "." + node.Content[i].Value; slices.Contains(withoutEffect, k) {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// rulePatterns are the names and patterns under rule_files, relative to the folder that the node runs in.
func (f *File) rulePatterns() []string {
	patterns := make([]string, len(f.RuleFiles))
	for i, p := range f.RuleFiles {
		if patterns[i] = p; !filepath.IsAbs(p) {
			patterns[i] = filepath.Join(f.dir, p)
		}
	}
	return patterns
}

// CheckNamed looks at the files that the configuration names and that a node starts without, since they may come or
// change while it runs. What is wrong with them is an error; that there is none yet for a pattern is a warning. A kind of
// service discovery that this build lacks is an error too, although a node starts with it.
func (f *File) CheckNamed() (warnings []string, err error) {
	var errs []error
	if f.noName {
		errs = append(errs, errors.New("rule_files: an entry is empty"))
	}
	errs = append(errs, f.checkEmptyRetentionRules(), f.checkSecretFiles())
	for _, m := range f.missing {
		errs = append(errs, m.Err())
	}
	for _, name := range rules.Missing(f.rulePatterns()) {
		errs = append(errs, fmt.Errorf("rule_files: %q does not exist", name))
	}
	for _, name := range f.missingGlobalRules() {
		errs = append(errs, fmt.Errorf("%s: %q does not exist", globalRulesKey, name))
	}
	warnings, err = f.alerting.CheckFiles()
	errs = append(errs, err)
	sending, err := f.checkRemoteWrite()
	errs = append(errs, err)
	warnings = slices.Concat(warnings, f.warnings(), f.checkRegions(), f.checkBackup(), f.checkAccess(), sending)
	lookback := f.Barograph.Query.lookbackDelta()
	for _, c := range f.jobs {
		w, err := c.CheckFiles()
		if time.Duration(c.ScrapeInterval) >= lookback {
			w = append(w, fmt.Sprintf("queries look back %s for a sample, and the scrape_interval is %s: graphs have gaps", Duration(lookback), c.ScrapeInterval))
		}
		for _, text := range w {
			warnings = append(warnings, fmt.Sprintf("job %q: %s", c.JobName, text))
		}
		for _, e := range yamlfile.List(err) {
			if !yamlfile.HasPath(e) {
				e = fmt.Errorf("job %q: %w", c.JobName, e)
			}
			errs = append(errs, e)
		}
	}
	return warnings, errors.Join(errs...)
}

// Unused names the keys of the file that are accepted and kept, but that this version does not act
// upon.
func (f *File) Unused() []string { return f.unused }

// String is the configuration in force as YAML, without secrets.
func (f *File) String() string {
	var b strings.Builder
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := enc.Encode(f); err != nil {
		return "" // Every type above marshals; there is no other error to a strings.Builder.
	}
	return b.String()
}

// WithRetention returns a copy of the file that shows another retention in barograph.retention.
func (f *File) WithRetention(r Retention) *File {
	shown := *f
	shown.Barograph.Retention.Retention = r
	return &shown
}

// RestartRequired returns the changed keys that need a restart.
func RestartRequired(before, after *File) []string {
	var keys []string
	b, a := before.Barograph, after.Barograph
	for _, c := range []struct {
		key    string
		differ bool
	}{
		{"barograph.ha", b.HA.fixed() != a.HA.fixed()},
		{"barograph.follow, which makes a cluster a standby", b.Follow.IsZero() != a.Follow.IsZero()},
		{"barograph.follow.mode", before.follow != nil && after.follow != nil && before.follow.IsActive() != after.follow.IsActive()},
		{"barograph.query", b.Query != a.Query},
		{"barograph.web", b.Web != a.Web},
		{"barograph.limits.future_tolerance", b.Limits.FutureTolerance != a.Limits.FutureTolerance},
		{"barograph.self_scrape.enabled", !reflect.DeepEqual(b.SelfScrape.Enabled, a.SelfScrape.Enabled)},
	} {
		if c.differ {
			keys = append(keys, c.key)
		}
	}
	return keys
}
