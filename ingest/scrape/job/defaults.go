package job

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/cluster/discover"
)

// Defaults are the values that jobs inherit: keys of global with the same names as in Config. The zero value means
// Prometheus' own defaults, except for limits on names, which are then those of UTF-8.
type Defaults struct {
	ScrapeInterval, ScrapeTimeout time.Duration
	ScrapeProtocols               []Protocol
	ScrapeFailureLogFile          string // relative to the working directory, not to the configuration
	BodySizeLimit                 Size
	SampleLimit, TargetLimit      uint
	LabelLimit                    uint
	LabelNameLengthLimit          uint
	LabelValueLengthLimit         uint
	KeepDroppedTargets            uint
	MetricNameValidationScheme    model.ValidationScheme
	MetricNameEscapingScheme      string

	// Node is the name of this node in a cluster, where each node scrapes its own localhost: see Target.Own. It is empty on
	// a single node.
	Node string

	ScrapeNativeHistograms, ConvertClassicHistogramsToNHCB, AlwaysScrapeClassicHistograms, ExtraScrapeMetrics bool
}

func (d *Defaults) ensure() {
	if d.ScrapeInterval == 0 {
		d.ScrapeInterval = time.Minute
	}
	if d.ScrapeTimeout == 0 {
		d.ScrapeTimeout = min(10*time.Second, d.ScrapeInterval)
	}
	if d.MetricNameValidationScheme == model.UnsetValidation {
		d.MetricNameValidationScheme = model.UTF8Validation
	}
	if d.MetricNameEscapingScheme == "" {
		d.MetricNameEscapingScheme = escapingFor(d.MetricNameValidationScheme)
	}
}

// escapingFor returns the default escaping for a validation scheme.
func escapingFor(s model.ValidationScheme) string {
	if s == model.LegacyValidation {
		return model.EscapeUnderscores
	}
	return model.AllowUTF8
}

// inherit fills in missing values.
func (c *Config) inherit(d *Defaults) {
	c.node = d.Node
	c.ScrapeInterval = cmp.Or(c.ScrapeInterval, model.Duration(d.ScrapeInterval))
	c.ScrapeTimeout = cmp.Or(c.ScrapeTimeout, min(model.Duration(d.ScrapeTimeout), c.ScrapeInterval))
	c.BodySizeLimit = cmp.Or(c.BodySizeLimit, d.BodySizeLimit)
	c.SampleLimit = cmp.Or(c.SampleLimit, d.SampleLimit)
	c.TargetLimit = cmp.Or(c.TargetLimit, d.TargetLimit)
	c.LabelLimit = cmp.Or(c.LabelLimit, d.LabelLimit)
	c.LabelNameLengthLimit = cmp.Or(c.LabelNameLengthLimit, d.LabelNameLengthLimit)
	c.LabelValueLengthLimit = cmp.Or(c.LabelValueLengthLimit, d.LabelValueLengthLimit)
	c.KeepDroppedTargets = cmp.Or(c.KeepDroppedTargets, d.KeepDroppedTargets)
	c.ScrapeFailureLogFile = cmp.Or(c.ScrapeFailureLogFile, d.ScrapeFailureLogFile)
	c.ScrapeNativeHistograms = cmp.Or(c.ScrapeNativeHistograms, &d.ScrapeNativeHistograms)
	c.ConvertClassicHistogramsToNHCB = cmp.Or(c.ConvertClassicHistogramsToNHCB, &d.ConvertClassicHistogramsToNHCB)
	c.AlwaysScrapeClassicHistograms = cmp.Or(c.AlwaysScrapeClassicHistograms, &d.AlwaysScrapeClassicHistograms)
	c.ExtraScrapeMetrics = cmp.Or(c.ExtraScrapeMetrics, &d.ExtraScrapeMetrics)
	if c.ScrapeProtocols == nil {
		switch {
		case d.ScrapeProtocols != nil:
			c.ScrapeProtocols = d.ScrapeProtocols
		case *c.ScrapeNativeHistograms:
			c.ScrapeProtocols = ProtoFirst()
		default:
			c.ScrapeProtocols = textFirst
		}
	}
	if c.MetricNameValidationScheme == model.UnsetValidation {
		c.MetricNameValidationScheme = d.MetricNameValidationScheme
		c.MetricNameEscapingScheme = cmp.Or(c.MetricNameEscapingScheme, d.MetricNameEscapingScheme)
	}
	c.MetricNameEscapingScheme = cmp.Or(c.MetricNameEscapingScheme, escapingFor(c.MetricNameValidationScheme))
}

// keyError is an error in the value of a key, or in one of its entries.
type keyError struct {
	key   string
	entry int // index from 0; -1 for the whole value
	err   error
}

// validate returns all errors. Call it after inherit.
func (c *Config) validate() (errs []keyError) {
	check := func(key string, err error) {
		if err != nil {
			errs = append(errs, keyError{key, -1, fmt.Errorf("%s: %w", key, err)})
		}
	}
	if c.JobName == "" {
		errs = append(errs, keyError{"job_name", -1, errors.New("the job has no job_name")})
	}
	if c.ScrapeTimeout > c.ScrapeInterval {
		check("scrape_timeout", fmt.Errorf("%s is longer than the job's scrape_interval, %s", c.ScrapeTimeout, c.ScrapeInterval))
	}
	check("scrape_protocols", CheckProtocols(c.ScrapeProtocols))
	if c.ScrapeFallbackProtocol != "" {
		check("fallback_scrape_protocol", c.ScrapeFallbackProtocol.known())
	}
	check("metric_name_escaping_scheme", CheckEscaping(c.MetricNameEscapingScheme, c.MetricNameValidationScheme))
	if err := c.HTTPClient.Validate(); err != nil {
		errs = append(errs, keyError{"", -1, err})
	}
	for _, d := range c.Discovery {
		check(d.Name()+"_sd_configs", discover.Validate(d))
	}
	errs = append(errs, checkRelabel("relabel_configs", c.RelabelConfigs, c.MetricNameValidationScheme)...)
	errs = append(errs, checkRelabel("metric_relabel_configs", c.MetricRelabelConfigs, c.MetricNameValidationScheme)...)
	if len(c.RelabelConfigs) > 0 {
		return errs // Relabelling may turn anything into an address.
	}
	for _, d := range c.Discovery {
		static, _ := d.(discovery.StaticConfig)
		for i, g := range static {
			for _, t := range g.Targets {
				if err := checkAddress(string(t[model.AddressLabel])); err != nil {
					errs = append(errs, keyError{"static_configs", i, err})
				}
			}
		}
	}
	return errs
}

func checkRelabel(key string, rules []*relabel.Config, s model.ValidationScheme) (errs []keyError) {
	for i, r := range rules {
		err := errors.New("the entry is empty")
		if r != nil {
			err = r.Validate(s)
		}
		if err != nil {
			errs = append(errs, keyError{key, i, fmt.Errorf("%s: %w", key, err)})
		}
	}
	return errs
}

// CheckEscaping returns an error for an invalid metric_name_escaping_scheme, given the validation scheme for names.
func CheckEscaping(escaping string, names model.ValidationScheme) error {
	if _, err := model.ToEscapingScheme(escaping); err != nil {
		return fmt.Errorf("%q is not one of %s, %s, %s, %s", escaping,
			model.AllowUTF8, model.EscapeUnderscores, model.EscapeDots, model.EscapeValues)
	}
	if escaping == model.AllowUTF8 && names == model.LegacyValidation {
		return fmt.Errorf("%s can't be combined with metric_name_validation_scheme legacy", escaping)
	}
	return nil
}
