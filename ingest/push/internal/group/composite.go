package group

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/series"
)

// A classic histogram or a summary is a composite metric: it has several series, which readers of a text put together again.

// boundLabel returns the label that tells the buckets or quantiles of a family apart, or "" if it is not composite.
func (f *family) boundLabel() string {
	switch f.kind().Type {
	case dto.MetricType_SUMMARY:
		return model.QuantileLabel
	case dto.MetricType_HISTOGRAM, dto.MetricType_GAUGE_HISTOGRAM:
		return model.BucketLabel
	}
	return ""
}

// suffix returns what the name of a member's series adds to that of its family.
func (m *member) suffix() string {
	return strings.TrimPrefix(string(m.pushed.Labels().Get(model.MetricNameLabel)), m.family.name())
}

// sortBuckets brings the series of each composite metric together, with rising bounds, as the text format requires. Members are
// in the order in which they have joined, or in that of their fingerprints after a load.
func sortBuckets(members []*member) {
	if !slices.ContainsFunc(members, func(m *member) bool { return m.family.boundLabel() != "" }) {
		return
	}

	type metric struct {
		family *family
		labels string
	}
	type place struct {
		*member
		first int // position of the first series of its metric
		rank  int // 0 for a bucket or a quantile, which come first
		bound float64
	}
	firsts, places := map[metric]int{}, make([]place, len(members))
	var others series.Labels
	for i, m := range members {
		places[i] = place{member: m, first: i, rank: 1}
		boundLabel := m.family.boundLabel()
		if boundLabel == "" {
			continue
		}

		others = others[:0]
		for name, value := range m.pushed.Labels().All() {
			if string(name) == boundLabel {
				places[i].bound, _ = strconv.ParseFloat(string(value), 64) // A bound that is no number may be anywhere.
				places[i].rank = 0
			} else if string(name) != model.MetricNameLabel {
				others = series.AppendPair(others, name, value)
			}
		}
		key := metric{m.family, string(others)}
		if first, seen := firsts[key]; seen {
			places[i].first = first
		} else {
			firsts[key] = i
		}
	}

	slices.SortStableFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.rank, b.rank), cmp.Compare(a.bound, b.bound))
	})
	for i, p := range places {
		members[i] = p.member
	}
}

// misfitFamilies returns the composite families whose series don't all fit their type. The processes of a shared group may
// disagree on a type, and one that was guessed may be wrong. Such series are shown without a type, so that no value is misread.
func misfitFamilies(members []*member) map[*family]bool {
	type part struct {
		family *family
		suffix string
	}
	misfits, parts := map[*family]bool{}, map[part]bool{}
	for _, m := range members {
		f := m.family
		if f.boundLabel() == "" || m.native != nil {
			continue
		}
		suffix, hasBound := m.suffix(), m.pushed.Labels().Get(f.boundLabel()) != nil
		parts[part{f, suffix}] = true

		isQuantile := suffix == "" && hasBound && f.kind().Type == dto.MetricType_SUMMARY
		isPart := slices.Contains(check.Suffixes[f.kind().Type], suffix) && hasBound == (suffix == "_bucket")
		if !isQuantile && !isPart {
			misfits[f] = true
		}
	}

	// A pushed metric always has all of its parts, unless relabeling drops some.
	for found := range parts {
		f := found.family
		if f.guessed() && slices.ContainsFunc(check.Suffixes[f.kind().Type], func(suffix string) bool { return !parts[part{f, suffix}] }) {
			misfits[f] = true
		}
	}
	return misfits
}
