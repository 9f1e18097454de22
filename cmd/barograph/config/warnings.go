package config

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster/discover/kinds"
	"github.com/barograph-db/barograph/ruler/rules"
)

// warnings returns the mistakes in the file that don't stop it from being loaded.
func (f *File) warnings() (all []string) {
	if f.written.zeroTime {
		all = append(all, zeroRetention("barograph.retention.time", f.Barograph.Retention.Time))
	}
	return append(all, f.mistakes()...)
}

// mistakes returns those warnings that do not depend on the retention in force.
func (f *File) mistakes() (all []string) {
	for _, c := range f.jobs {
		if w := c.Warning(); w != "" {
			all = append(all, fmt.Sprintf("job %q: %s", c.JobName, w))
		}
	}
	if len(f.Barograph.GlobalRules) > 0 && len(f.regions) == 0 {
		all = append(all, globalRulesKey+" is set without barograph.regions, so global rules read only this region")
	}
	for i, block := range f.Barograph.BlockedQueries {
		if user := strings.TrimSpace(block.User); user != "" && !f.users.Has(user) {
			all = append(all, fmt.Sprintf("barograph.blocked_queries, entry %d: it blocks nothing, since barograph.access has no user %q", i+1, user))
		}
		if warning := block.Warning(); warning != "" {
			all = append(all, fmt.Sprintf("barograph.blocked_queries, entry %d: %s", i+1, warning))
		}
	}
	return slices.Concat(all, f.tsdb.warnings(), f.costWarnings(), f.users.Warnings(), f.variableWarnings())
}

func zeroRetention(setting string, actual Duration) string {
	return fmt.Sprintf("%s is 0, which does not mean forever: samples are kept for %s; set a long retention, such as 100y", setting, actual)
}

// Warnings are the probable mistakes in a file, and in the flags that override it.
type Warnings struct {
	// Mistakes are complete sentences.
	Mistakes []string

	// zeroRetentions are the settings of the retention that are 0. Their warnings name the retention in force.
	zeroRetentions   []string
	missingKinds     []kinds.Missing
	unusedKeys       []string
	missingRuleFiles []string
	// These flags are given, but empty.
	emptyConfigFlag, emptyWebConfigFlag bool
}

// FindWarnings examines a file. It changes nothing, so that a file which can't be examined can still be rejected.
func (c *Flags) FindWarnings(f *File) *Warnings {
	w := &Warnings{
		Mistakes:     slices.Concat(f.mistakes(), unexpanded("--storage.path", c.Storage.Path), unexpanded("--web.external-url", c.Web.ExternalURL)),
		missingKinds: f.missing, unusedKeys: f.Unused(),
		missingRuleFiles:   append(rules.Missing(f.rulePatterns()), f.missingGlobalRules()...),
		emptyConfigFlag:    c.given.configFile && c.ConfigFile == "",
		emptyWebConfigFlag: c.given.webConfigFile && c.Web.ConfigFile == "",
	}
	if f.written.zeroTime && c.Storage.Retention.Raw == 0 {
		w.zeroRetentions = append(w.zeroRetentions, "barograph.retention.time")
	}
	if c.given.zeroRetention {
		w.zeroRetentions = append(w.zeroRetentions, "--storage.retention")
	}
	return w
}

// Log logs the warnings of a file that has been applied.
func (w *Warnings) Log(logger *slog.Logger, inForce Retention) {
	for _, setting := range w.zeroRetentions {
		logger.Warn("A setting is probably a mistake", "warning", zeroRetention(setting, inForce.Time))
	}
	for _, mistake := range w.Mistakes {
		logger.Warn("A setting is probably a mistake", "warning", mistake)
	}
	for _, m := range w.missingKinds {
		if m.Job == "" {
			logger.Error("This build lacks a kind of service discovery, so alerts are not sent to its Alertmanagers", "key", m.Key, "build_tag", m.Tag)
		} else {
			logger.Error("This build lacks a kind of service discovery, so its job is not scraped", "job", m.Job, "key", m.Key, "build_tag", m.Tag)
		}
	}
	for _, key := range w.unusedKeys {
		logger.Warn("A configuration key has no effect in this version", "key", key)
	}
	if w.emptyConfigFlag {
		logger.Warn("--config.file is empty: using the defaults")
	}
	if w.emptyWebConfigFlag {
		logger.Warn("--web.config.file is empty: serving without TLS and passwords")
	}
	for _, name := range w.missingRuleFiles {
		logger.Warn("A rule file does not exist, so its rules are not evaluated. Create it and reload", "file", name)
	}
}
