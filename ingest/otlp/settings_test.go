//go:build !race

package otlp

import (
	"testing"

	"github.com/prometheus/otlptranslator"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func parse(t *testing.T, text string, legacy bool) (Settings, error) {
	t.Helper()
	var doc struct {
		OTLP yaml.Node `yaml:"otlp"`
	}
	require.NoError(t, yaml.Unmarshal([]byte(text), &doc))
	return Parse(&doc.OTLP, legacy)
}

func TestSettings(t *testing.T) {
	s, err := Parse(nil, false)
	require.NoError(t, err)
	require.Equal(t, Settings{
		TranslationStrategy: "UnderscoreEscapingWithSuffixes", LabelNameUnderscoreSanitization: true, LabelNamePreserveMultipleUnderscores: true,
	}, s, "the defaults of Prometheus")

	s, err = parse(t, `
otlp:
  promote_resource_attributes: [service.version, " k8s.pod.name "]
  translation_strategy: NoTranslation
  label_name_preserve_multiple_underscores: false
`, false)
	require.NoError(t, err)
	require.Equal(t, []string{"service.version", "k8s.pod.name"}, s.PromoteResourceAttributes)
	require.Equal(t, otlptranslator.NoTranslation, s.TranslationStrategy)
	require.False(t, s.LabelNamePreserveMultipleUnderscores)
	require.True(t, s.LabelNameUnderscoreSanitization)
}

func TestSettingsThatAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"promote_all: true":                                                         `2: unknown key "promote_all" in otlp`,
		"promote_scope_metadata: perhaps":                                           `2: "perhaps" is not true or false`,
		"translation_strategy: None":                                                `2: otlp.translation_strategy: "None" is not one of UnderscoreEscapingWithSuffixes, UnderscoreEscapingWithoutSuffixes, NoUTF8EscapingWithSuffixes and NoTranslation`,
		"translation_strategy: NoTranslation":                                       `2: otlp.translation_strategy: NoTranslation keeps characters that global.metric_name_validation_scheme: legacy does not allow`,
		"ignore_resource_attributes: [a]":                                           `2: otlp.ignore_resource_attributes: this key needs promote_all_resource_attributes: true`,
		"promote_resource_attributes: [a, a]":                                       `2: otlp.promote_resource_attributes: "a" is given twice`,
		"promote_resource_attributes: ['', b]":                                      `2: otlp.promote_resource_attributes: entry 1 is empty`,
		"promote_all_resource_attributes: true\n  promote_resource_attributes: [a]": `3: otlp.promote_resource_attributes: promote_all_resource_attributes already promotes all attributes; set only one of the two`,
	} {
		_, err := parse(t, "otlp:\n  "+text, true)
		require.EqualError(t, err, want)
	}
}
