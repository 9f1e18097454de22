package config

import (
	"log/slog"
	"slices"

	"github.com/barograph-db/barograph/querier"
)

// nodeFeatures are the features that the node itself acts upon; the rest are the querier's.
var nodeFeatures = []string{
	"auto-reload-config", "created-timestamp-zero-ingestion", "extra-scrape-metrics", "openmetrics2", "st-storage", "type-and-unit-labels", "zstd-scrape",
}

// alwaysOn are features of Prometheus that need no switch here.
var alwaysOn = []string{
	"exemplar-storage", "native-histograms", "ooo-native-histograms", "metadata-wal-records",
	"promql-duration-expr", "promql-extended-range-selectors", "remote-write-receiver",
}

// EnabledFeatures returns the names given to --enable-feature.
func (c *Flags) EnabledFeatures() []string { return split(c.Features) }

// Feature reports whether a feature is enabled.
func (c *Flags) Feature(name string) bool { return slices.Contains(c.EnabledFeatures(), name) }

// LogFeatures logs the enabled features that have no effect.
func (c *Flags) LogFeatures(logger *slog.Logger) {
	for _, name := range c.EnabledFeatures() {
		switch {
		case slices.Contains(alwaysOn, name):
			logger.Info("This feature is always on", "feature", name)
		case !slices.Contains(querier.Features(), name) && !slices.Contains(nodeFeatures, name):
			logger.Warn("This feature has no effect in this version", "feature", name)
		}
	}
}
