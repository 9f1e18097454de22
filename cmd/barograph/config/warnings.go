package config

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/ruler/rules"
)

// warnings returns the mistakes in the file that don't stop it from being loaded.
func (f *File) warnings() (all []string) {
	if f.written.zeroTime {
		all = append(all, zeroRetention("barograph.retention.time", f.Barograph.Retention.Time))
	}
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

// LogWarnings logs the mistakes in a file that is being applied, and in the flags that override it.
func (c *Flags) LogWarnings(logger *slog.Logger, f *File, inForce Retention) {
	shown := f.WithRetention(inForce)
	shown.written.zeroTime = f.written.zeroTime && c.Storage.Retention.Raw == 0
	warnings := slices.Concat(shown.warnings(), unexpanded("--storage.path", c.Storage.Path), unexpanded("--web.external-url", c.Web.ExternalURL))
	if c.given.zeroRetention {
		warnings = append(warnings, zeroRetention("--storage.retention", inForce.Time))
	}
	for _, w := range warnings {
		logger.Warn("A setting is probably a mistake", "warning", w)
	}
	for _, m := range f.missing {
		if m.Job == "" {
			logger.Error("This build lacks a kind of service discovery, so alerts are not sent to its Alertmanagers", "key", m.Key, "build_tag", m.Tag)
		} else {
			logger.Error("This build lacks a kind of service discovery, so its job is not scraped", "job", m.Job, "key", m.Key, "build_tag", m.Tag)
		}
	}
	for _, key := range f.Unused() {
		logger.Warn("A configuration key has no effect in this version", "key", key)
	}
	if c.given.configFile && c.ConfigFile == "" {
		logger.Warn("--config.file is empty: using the defaults")
	}
	if c.given.webConfigFile && c.Web.ConfigFile == "" {
		logger.Warn("--web.config.file is empty: serving without TLS and passwords")
	}
	for _, name := range append(rules.Missing(f.rulePatterns()), f.missingGlobalRules()...) {
		logger.Warn("A rule file does not exist, so its rules are not evaluated. Create it and reload", "file", name)
	}
}
