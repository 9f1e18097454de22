package otlp

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/prometheus/otlptranslator"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// Settings are the section `otlp` of prometheus.yml: how metrics and attributes become series and labels. They are
// immutable.
type Settings struct {
	// PromoteAllResourceAttributes promotes all resource attributes to labels, except IgnoreResourceAttributes.
	PromoteAllResourceAttributes bool     `yaml:"promote_all_resource_attributes"`
	IgnoreResourceAttributes     []string `yaml:"ignore_resource_attributes"`
	// PromoteResourceAttributes promotes only these.
	PromoteResourceAttributes []string `yaml:"promote_resource_attributes"`
	// TranslationStrategy determines the characters allowed in names, and whether names get suffixes.
	TranslationStrategy otlptranslator.TranslationStrategyOption `yaml:"translation_strategy"`
	// KeepIdentifyingResourceAttributes keeps the attributes for job and instance in target_info.
	KeepIdentifyingResourceAttributes bool `yaml:"keep_identifying_resource_attributes"`
	// ConvertHistogramsToNHCB converts histograms with explicit bounds to native histograms with custom buckets.
	ConvertHistogramsToNHCB bool `yaml:"convert_histograms_to_nhcb"`
	// PromoteScopeMetadata promotes the instrumentation scope to labels.
	PromoteScopeMetadata bool `yaml:"promote_scope_metadata"`
	// LabelNameUnderscoreSanitization adds the prefix "key" to label names that begin with one underscore.
	LabelNameUnderscoreSanitization bool `yaml:"label_name_underscore_sanitization"`
	// LabelNamePreserveMultipleUnderscores keeps consecutive underscores.
	LabelNamePreserveMultipleUnderscores bool `yaml:"label_name_preserve_multiple_underscores"`
}

// DefaultSettings returns the defaults, which are Prometheus'.
func DefaultSettings() Settings {
	return Settings{
		TranslationStrategy:                  otlptranslator.UnderscoreEscapingWithSuffixes,
		LabelNameUnderscoreSanitization:      true,
		LabelNamePreserveMultipleUnderscores: true,
	}
}

// Parse parses the section, which may be nil. With legacy names (global.metric_name_validation_scheme) names may have only
// letters, digits and underscores. The error joins all errors, each a *yamlfile.Error with its line.
func Parse(section *yaml.Node, legacy bool) (Settings, error) {
	s := DefaultSettings()
	if section == nil {
		return s, nil
	}
	var errs []error
	if err := section.Decode(&s); err != nil {
		for _, e := range yamlfile.Errors(err) {
			if e.Line == 0 {
				e.Line = section.Line
			}
			e.Text = yamlfile.Plain(e.Text)
			errs = append(errs, e)
		}
	}
	errs = append(errs, unknownKeys(section)...)
	if len(errs) > 0 {
		return s, errors.Join(errs...)
	}
	return s, s.check(section, legacy)
}

// unknownKeys returns an error for each unknown key.
func unknownKeys(section *yaml.Node) (errs []error) {
	known := map[string]bool{}
	for f := range reflect.TypeFor[Settings]().Fields() {
		known[f.Tag.Get("yaml")] = true
	}
	for section.Kind == yaml.AliasNode {
		section = section.Alias
	}
	for i := 0; i+1 < len(section.Content); i += 2 {
		if key := section.Content[i]; !known[key.Value] && key.ShortTag() != "!!merge" {
			errs = append(errs, &yamlfile.Error{Line: key.Line, Text: fmt.Sprintf("unknown key %q in otlp", key.Value)})
		}
	}
	return errs
}

// check returns errors for inconsistent settings.
func (s *Settings) check(section *yaml.Node, legacy bool) error {
	var errs []error
	wrong := func(key, format string, args ...any) {
		line := section.Line
		if n := yamlfile.Find(section, key); n != nil {
			line = n.Line
		}
		errs = append(errs, &yamlfile.Error{Line: line, Text: "otlp." + key + ": " + fmt.Sprintf(format, args...)})
	}
	switch {
	case s.PromoteAllResourceAttributes && len(s.PromoteResourceAttributes) > 0:
		wrong("promote_resource_attributes", "promote_all_resource_attributes already promotes all attributes; set only one of the two")
	case !s.PromoteAllResourceAttributes && len(s.IgnoreResourceAttributes) > 0:
		wrong("ignore_resource_attributes", "this key needs promote_all_resource_attributes: true")
	}
	for key, list := range map[string][]string{
		"promote_resource_attributes": s.PromoteResourceAttributes, "ignore_resource_attributes": s.IgnoreResourceAttributes,
	} {
		seen := map[string]bool{}
		for i, name := range list {
			name = strings.TrimSpace(name)
			switch {
			case name == "":
				wrong(key, "entry %d is empty", i+1)
			case seen[name]:
				wrong(key, "%q is given twice", name)
			}
			seen[name] = true
			list[i] = name
		}
	}
	switch s.TranslationStrategy {
	case otlptranslator.UnderscoreEscapingWithSuffixes, otlptranslator.UnderscoreEscapingWithoutSuffixes, "":
	case otlptranslator.NoUTF8EscapingWithSuffixes, otlptranslator.NoTranslation:
		if legacy {
			wrong("translation_strategy", "%s keeps characters that global.metric_name_validation_scheme: legacy does not allow", s.TranslationStrategy)
		}
	default:
		wrong("translation_strategy", "%q is not one of %s, %s, %s and %s", s.TranslationStrategy,
			otlptranslator.UnderscoreEscapingWithSuffixes, otlptranslator.UnderscoreEscapingWithoutSuffixes,
			otlptranslator.NoUTF8EscapingWithSuffixes, otlptranslator.NoTranslation)
	}
	return errors.Join(errs...)
}
