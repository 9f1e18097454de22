package dirimport

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// relabels reports whether the user has asked for other labels.
func (o *Options) relabels() bool { return len(o.DropLabels) > 0 || !o.Labels.IsEmpty() }

// relabel applies DropLabels and Labels.
func (o *Options) relabel(ls labels.Labels) labels.Labels {
	if !o.relabels() {
		return ls
	}
	b := labels.NewBuilder(ls).Del(o.DropLabels...)
	o.Labels.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	return b.Labels()
}

// speller rewrites the labels le and quantile. Prometheus 3 and Barograph's scrapes write a bound as "1.0", whereas
// Prometheus 2 and OTLP write "1". With the wrong spelling, the history of a bucket would be a separate series, and
// would count twice wherever the two overlap.
type speller struct {
	lookup func(ctx context.Context, name, selector string) ([]string, error)
	// refused is called with the first error that says that the server does not allow lookups.
	refused func(error)
	warned  bool
	// known has the server's values as they were before the import added any, so that all blocks get the same spelling.
	known map[boundKey]spellings
}

// boundKey identifies a label of a metric, in all jobs or in one.
type boundKey struct {
	label, metric string
	byJob         bool
	job           string
}

func (k boundKey) selector() string {
	if k.byJob {
		return fmt.Sprintf("{__name__=%q,job=%q}", k.metric, k.job)
	}
	return fmt.Sprintf("{__name__=%q}", k.metric)
}

// respell returns the labels with their bounds as the server spells them.
func (s *speller) respell(ctx context.Context, ls labels.Labels) (labels.Labels, error) {
	for _, name := range [...]string{model.BucketLabel, model.QuantileLabel} {
		stored := ls.Get(name)
		if stored == "" {
			continue
		}
		bound, err := strconv.ParseFloat(stored, 64)
		if err != nil || math.IsNaN(bound) {
			continue // It is an ordinary label.
		}
		key := boundKey{label: name, metric: ls.Get(model.MetricNameLabel)}
		known, err := s.spellings(ctx, key)
		if err == nil && known.mixed { // Jobs may reach the server in different ways.
			key.byJob, key.job = true, ls.Get(model.JobLabel)
			known, err = s.spellings(ctx, key)
		}
		if err != nil {
			return ls, err
		}
		if text := known.choose(stored, bound); text != stored {
			ls = labels.NewBuilder(ls).Set(name, text).Labels()
		}
	}
	return ls, nil
}

func (s *speller) spellings(ctx context.Context, key boundKey) (spellings, error) {
	if known, ok := s.known[key]; ok {
		return known, nil
	}
	values, err := s.lookup(ctx, key.label, key.selector())
	switch {
	case isRefused(err) && !s.warned:
		s.warned = true
		s.refused(err)
	case err != nil && !isRefused(err):
		return spellings{}, fmt.Errorf("look up the values of %s in %s (--keep-bounds skips this): %w", key.label, key.selector(), err)
	}
	key.metric, key.job = strings.Clone(key.metric), strings.Clone(key.job)
	s.known[key] = newSpellings(values)
	return s.known[key], nil
}

// spellings are the values that the server has for the bounds of a metric.
type spellings struct {
	of    map[float64][]string
	plain bool // Some are not spelled as scrapes spell them.
	mixed bool // Others are, although they need not be.
}

func newSpellings(values []string) spellings {
	s, scraped := spellings{of: map[float64][]string{}}, false
	for _, text := range values {
		if bound, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(bound) {
			s.of[bound] = append(s.of[bound], text)
			if text != labels.FormatOpenMetricsFloat(bound) {
				s.plain = true
			} else if text != strconv.FormatFloat(bound, 'f', -1, 64) {
				scraped = true
			}
		}
	}
	s.mixed = s.plain && scraped
	return s
}

// choose returns the spelling for a bound that Prometheus has stored.
func (s spellings) choose(stored string, bound float64) string {
	switch have := s.of[bound]; {
	case slices.Contains(have, stored):
		return stored
	case len(have) > 0:
		return have[0]
	case s.plain:
		return strings.TrimSuffix(stored, ".0")
	}
	return labels.FormatOpenMetricsFloat(bound)
}
