package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/discover/kinds"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest/otlp"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// CheckFile reads a configuration file and the files that it names, as a node with these features does.
// ownPath is the file with the section barograph, and may be empty.
func CheckFile(path, ownPath string, features []string) (*File, error) {
	return fileReader{features: features, ownPath: ownPath}.read(path)
}

// fileReader reads configuration files. It has the flags that affect them.
type fileReader struct {
	features []string
	ownPath  string         // --config.barograph-file
	node     string         // the node's name in a cluster; empty on a single node
	scopes   *access.Scopes // nil without a data directory
}

// read returns a *FileError with all errors of the file or, if it has none, with all errors of the files that it names.
func (r fileReader) read(path string) (*File, error) {
	f, err := loadFiles(path, r.ownPath)
	if err != nil {
		return nil, err
	}
	all := &FileError{}
	for _, err := range []error{r.rules(f), r.alerting(f, path), r.jobs(f, path), r.otlp(f, path), r.access(f)} {
		all.errs = append(all.errs, yamlfile.List(err)...)
	}
	if len(all.errs) > 0 {
		return nil, all
	}
	return f, nil
}

func (r fileReader) rules(f *File) (err error) {
	f.ruleOptions = rules.Options{
		Parser:   querier.NewParser(r.features),
		Interval: time.Duration(f.Global.EvaluationInterval), QueryOffset: time.Duration(f.Global.RuleQueryOffset),
	}
	lists := append([]rules.List{{Key: "rule_files", Patterns: f.rulePatterns()}}, f.globalRuleLists()...)
	if f.rules, err = rules.Load(lists, f.ruleOptions); err != nil {
		return err
	}
	if err := f.RuleSettings().Validate(); err != nil {
		return fmt.Errorf("rule_files: %w", err)
	}
	return nil
}

func (r fileReader) alerting(f *File, path string) (err error) {
	if f.alerting, err = notify.Parse(f.Alerting.node, f.dir); err != nil {
		return fileError(path, err)
	}
	f.missing = append(f.missing, f.alerting.Missing...)
	return nil
}

func (r fileReader) jobs(f *File, path string) (err error) {
	if f.jobs, err = job.Parse(f.ScrapeConfigs.node, f.ScrapeConfigFiles, f.dir, r.jobDefaults(f)); err != nil {
		return fileError(path, err)
	}
	f.jobFiles = f.findJobFiles()
	f.clientCertificates = f.findClientCertificates()
	for _, c := range f.jobs {
		f.missing = append(f.missing, c.Missing()...)
	}
	f.jobs = slices.DeleteFunc(f.jobs, func(c *job.Config) bool { return len(c.Missing()) > 0 })
	return nil
}

func (r fileReader) otlp(f *File, path string) (err error) {
	if f.otlp, err = otlp.Parse(f.OTLP.node, f.Global.nameValidation() == model.LegacyValidation); err != nil {
		return fileError(path, err)
	}
	return nil
}

// jobDefaults returns the defaults for scrape jobs from the section global. Some of Prometheus' features change them.
func (r fileReader) jobDefaults(f *File) job.Defaults {
	g := &f.Global
	d := job.Defaults{
		ScrapeInterval: time.Duration(g.ScrapeInterval), ScrapeTimeout: time.Duration(g.ScrapeTimeout),
		ScrapeProtocols: g.ScrapeProtocols, BodySizeLimit: job.Size(g.BodySizeLimit),
		SampleLimit: g.SampleLimit, TargetLimit: g.TargetLimit, LabelLimit: g.LabelLimit,
		LabelNameLengthLimit: g.LabelNameLengthLimit, LabelValueLengthLimit: g.LabelValueLengthLimit,
		KeepDroppedTargets:         g.KeepDroppedTargets,
		MetricNameValidationScheme: g.nameValidation(), MetricNameEscapingScheme: g.MetricNameEscapingScheme,
		ScrapeNativeHistograms:         g.ScrapeNativeHistograms != nil && *g.ScrapeNativeHistograms,
		ConvertClassicHistogramsToNHCB: g.ConvertClassicHistogramsToNHCB,
		AlwaysScrapeClassicHistograms:  g.AlwaysScrapeClassicHistograms,
		ExtraScrapeMetrics:             slices.Contains(r.features, "extra-scrape-metrics"),
		Node:                           r.node,
	}
	if g.ExtraScrapeMetrics != nil {
		d.ExtraScrapeMetrics = *g.ExtraScrapeMetrics
	}
	if d.ScrapeProtocols == nil && (slices.Contains(r.features, "created-timestamp-zero-ingestion") || slices.Contains(r.features, "st-storage")) {
		d.ScrapeProtocols = job.ProtoFirst()
	}
	if name := g.ScrapeFailureLogFile; name != "" {
		if d.ScrapeFailureLogFile = name; !filepath.IsAbs(name) {
			d.ScrapeFailureLogFile = filepath.Join(f.dir, name)
		}
	}
	return d
}

// nameValidation returns the scheme for the validation of names.
func (g *Global) nameValidation() model.ValidationScheme {
	if g.MetricNameValidationScheme == "legacy" {
		return model.LegacyValidation
	}
	return model.UTF8Validation
}

// Load reads the configuration file and the files that it names. Users whose scope is missing get the one in scopes.
func (c *Flags) Load(scopes *access.Scopes) (*File, error) {
	reader := fileReader{features: c.EnabledFeatures(), ownPath: c.BarographFile, scopes: scopes}
	if c.Cluster.Name != "" {
		reader.node = c.Name
	}
	f, err := reader.read(c.ConfigFile)
	if err != nil {
		return nil, err
	}
	if err := f.checkWebUsers(&c.Web); err != nil {
		return nil, err
	}
	return f, nil
}

// Jobs returns the scrape jobs, except those whose service discovery this build lacks.
func (f *File) Jobs() []*job.Config { return f.jobs }

// LongestScrapeInterval returns the longest scrape_interval of all jobs, or the global one if there are none.
func (f *File) LongestScrapeInterval() time.Duration {
	if len(f.jobs) == 0 {
		return time.Duration(f.Global.ScrapeInterval)
	}
	longest := slices.MaxFunc(f.jobs, func(a, b *job.Config) int { return cmp.Compare(a.ScrapeInterval, b.ScrapeInterval) })
	return time.Duration(longest.ScrapeInterval)
}

// MissingDiscovery returns the kinds of service discovery that the file uses and this build lacks.
func (f *File) MissingDiscovery() []kinds.Missing { return f.missing }

// Alertmanagers returns the section alerting.
func (f *File) Alertmanagers() *notify.Config { return f.alerting }

// OTLPSettings returns the section otlp.
func (f *File) OTLPSettings() otlp.Settings { return f.otlp }

// RuleSettings returns the settings of the file for rules.
func (f *File) RuleSettings() ruler.Settings {
	return ruler.Settings{Rules: f.ruleOptions, Files: f.rules, ExternalLabels: f.ExternalLabels(), RegionLabel: f.RegionLabel()}
}
