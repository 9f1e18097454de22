package reference

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/otlptranslator"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/storage/remote/otlptranslator/prometheusremotewrite"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/otlp"
	"github.com/barograph-db/barograph/storage/series"
)

var (
	seed  = flag.Uint64("reference.seed", 0, "compare the metrics of this seed only")
	count = flag.Int("reference.count", 1000, "how many requests are compared")
)

// stored has the result of a request, as text that can be compared.
type stored struct{ samples, metadata, warnings map[string]bool }

func newStored() stored {
	return stored{map[string]bool{}, map[string]bool{}, map[string]bool{}}
}

// sample adds a sample and everything that belongs to it.
func (s *stored) sample(ls labels.Labels, t, st int64, v string, exemplars []string) {
	slices.Sort(exemplars)
	s.samples[fmt.Sprintf("%s %d since %d = %s %v", ls, t, st, v, exemplars)] = true
}

func (s *stored) describe(family, kind, unit, help string) {
	s.metadata[fmt.Sprintf("%q %s %q %q", family, kind, unit, help)] = true
}

func printHistogram(h *histogram.Histogram) string {
	h = h.Copy().Compact(0)
	return fmt.Sprintf("schema %d count %d sum %x zero %d within %x buckets %v %v %v %v bounds %v hint %d", h.Schema, h.Count, math.Float64bits(h.Sum), h.ZeroCount,
		math.Float64bits(h.ZeroThreshold), h.PositiveSpans, h.PositiveBuckets, h.NegativeSpans, h.NegativeBuckets, h.CustomValues, h.CounterResetHint)
}

func printExemplar(ls labels.Labels, t int64, v float64) string {
	return fmt.Sprintf("%s %d %x", ls.WithoutEmpty(), t, math.Float64bits(v))
}

// theirs is a storage.AppenderV2 that notes the samples that Prometheus stores.
type theirs struct {
	storage.AppenderV2
	stored
}

func (a *theirs) Append(_ storage.SeriesRef, ls labels.Labels, st, t int64, v float64, h *histogram.Histogram, _ *histogram.FloatHistogram, o storage.AOptions) (storage.SeriesRef, error) {
	var exemplars []string
	for _, e := range o.Exemplars {
		exemplars = append(exemplars, printExemplar(e.Labels, e.Ts, e.Value))
	}
	text := fmt.Sprintf("%x", math.Float64bits(v))
	if h != nil {
		text = printHistogram(h)
	}
	a.sample(ls, t, st, text, exemplars)
	a.describe(o.MetricFamilyName, string(o.Metadata.Type), o.Metadata.Unit, o.Metadata.Help)
	return 0, nil
}

// ours is an ingest.Appender that notes the samples that Barograph stores.
type ours struct {
	t *testing.T
	stored
}

func (a *ours) Append(_ context.Context, b *ingest.Batch) (ingest.Result, error) {
	builder := labels.NewScratchBuilder(0)
	print := func(ls series.Labels) labels.Labels { return ls.Labels(&builder) }
	for i := range b.Runs {
		pairs, err := b.Source.AppendPairs(nil, i)
		require.NoError(a.t, err)
		canonical, err := series.FromPairs(nil, pairs)
		require.NoError(a.t, err)
		ls := print(canonical)
		r := &b.Runs[i]
		var exemplars []string
		for _, e := range b.Exemplars[r.Exemplars.From:r.Exemplars.To] {
			exemplars = append(exemplars, printExemplar(print(e.Labels), e.T, e.V))
		}
		for j := r.Floats.From; j < r.Floats.To; j++ {
			st := int64(0)
			if len(b.Starts) > 0 {
				st = b.Starts[j]
			}
			a.sample(ls, b.Times[j], st, fmt.Sprintf("%x", math.Float64bits(b.Values[j])), exemplars)
		}
		for _, h := range b.Histograms[r.Histograms.From:r.Histograms.To] {
			a.sample(ls, h.T, h.ST, printHistogram(h.H), exemplars)
		}
	}
	for _, m := range b.Metadata {
		a.describe(m.Metric, m.Type, m.Unit, m.Help)
	}
	return ingest.Result{Rejections: b.Rejections}, nil
}

// TestSameAsPrometheus compares the samples of random metrics under random settings.
func TestSameAsPrometheus(t *testing.T) {
	defer log.SetOutput(log.Writer())
	log.SetOutput(io.Discard) // Prometheus prints the names of overwritten labels.
	n := 0
	for s := uint64(1); s <= uint64(*count); s++ {
		if *seed != 0 {
			s = *seed
		}
		n += compare(t, s)
		if *seed != 0 || t.Failed() {
			break
		}
	}
	if *seed == 0 {
		require.Greater(t, n, *count, "the metrics have samples")
	}
}

func compare(t *testing.T, seed uint64) int {
	g := generator{rand.New(rand.NewPCG(seed, 1))}
	settings := g.settings()
	typeUnit := g.IntN(3) == 0
	request := pmetricotlp.NewExportRequestFromMetrics(g.metrics(settings))

	want := &theirs{stored: newStored()}
	cfg := config.OTLPConfig{
		PromoteAllResourceAttributes: settings.PromoteAllResourceAttributes,
		PromoteResourceAttributes:    settings.PromoteResourceAttributes,
		IgnoreResourceAttributes:     settings.IgnoreResourceAttributes,
	}
	metrics := withUnknownSums(request.Metrics(), settings.ConvertHistogramsToNHCB)
	warnings, err := prometheusremotewrite.NewPrometheusConverter(want).FromMetrics(t.Context(), metrics, prometheusremotewrite.Settings{
		AddMetricSuffixes:                    settings.TranslationStrategy.ShouldAddSuffixes(),
		AllowUTF8:                            !settings.TranslationStrategy.ShouldEscape(),
		PromoteResourceAttributes:            prometheusremotewrite.NewPromoteResourceAttributes(cfg),
		KeepIdentifyingResourceAttributes:    settings.KeepIdentifyingResourceAttributes,
		ConvertHistogramsToNHCB:              settings.ConvertHistogramsToNHCB,
		PromoteScopeMetadata:                 settings.PromoteScopeMetadata,
		LookbackDelta:                        5 * time.Minute,
		EnableTypeAndUnitLabels:              typeUnit,
		LabelNameUnderscoreSanitization:      settings.LabelNameUnderscoreSanitization,
		LabelNamePreserveMultipleUnderscores: settings.LabelNamePreserveMultipleUnderscores,
	})
	require.NoError(t, err, "seed %d: Prometheus accepts the generated metrics", seed)
	for category := range prometheusremotewrite.CountWarningsByCategory(warnings) {
		want.warnings[string(category)] = true
	}

	proto, err := request.MarshalProto()
	require.NoError(t, err)
	json, err := request.MarshalJSON()
	require.NoError(t, err)
	for contentType, body := range map[string][]byte{"application/x-protobuf": proto, "application/json": json} {
		got := &ours{t: t, stored: newStored()}
		limits, err := limit.New(limit.Options{}, nil)
		require.NoError(t, err)
		reg := prometheus.NewPedanticRegistry()
		h := otlp.New(got, intake.New(limits, nil), otlp.Options{TypeAndUnitLabels: typeUnit, Registerer: reg})
		h.Set(settings)
		r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body))
		r.Header.Set("Content-Type", contentType)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		require.Equal(t, http.StatusOK, w.Code, "seed %d: %s", seed, w.Body)
		got.warnings = warned(t, reg)
		for what, sets := range map[string][2]map[string]bool{
			"samples": {want.samples, got.samples}, "metadata": {want.metadata, got.metadata}, "warnings": {want.warnings, got.warnings},
		} {
			if !maps.Equal(sets[0], sets[1]) {
				t.Errorf("seed %d, %s, %+v, type and unit %t: %s\nonly Prometheus: %s\nonly Barograph: %s", seed, contentType, settings, typeUnit, what,
					missing(sets[0], sets[1]), missing(sets[1], sets[0]))
			}
		}
	}
	return len(want.samples)
}

// missing lists the texts that are in a and not in b.
func missing(a, b map[string]bool) (text string) {
	for _, s := range slices.Sorted(maps.Keys(a)) {
		if !b[s] {
			text += "\n  " + s
		}
	}
	return text
}

// warned returns the kinds of warnings that were counted.
func warned(t *testing.T, reg *prometheus.Registry) map[string]bool {
	families, err := reg.Gather()
	require.NoError(t, err)
	all := map[string]bool{}
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "barograph_otlp_warnings_total" && m.GetCounter().GetValue() > 0 {
				all[m.Label[0].GetValue()] = true
			}
		}
	}
	return all
}

var strategies = []otlptranslator.TranslationStrategyOption{
	otlptranslator.UnderscoreEscapingWithSuffixes, otlptranslator.UnderscoreEscapingWithoutSuffixes,
	otlptranslator.NoUTF8EscapingWithSuffixes, otlptranslator.NoTranslation, "",
}

func (g generator) settings() otlp.Settings {
	s := otlp.Settings{
		TranslationStrategy: strategies[g.IntN(len(strategies))], KeepIdentifyingResourceAttributes: g.half(), ConvertHistogramsToNHCB: g.half(),
		PromoteScopeMetadata: g.half(), LabelNameUnderscoreSanitization: g.half(), LabelNamePreserveMultipleUnderscores: g.half(),
	}
	switch g.IntN(3) {
	case 0:
		s.PromoteAllResourceAttributes = true
		s.IgnoreResourceAttributes = g.some(attributeNames)
	case 1:
		s.PromoteResourceAttributes = g.some(attributeNames)
	}
	return s
}
