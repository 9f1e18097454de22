package regions

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// tagged is a region's own node with the tag on all series. Matchers and expressions see the tag as if it were stored.
type tagged struct {
	leaf.Node
	tag  Tag
	warn func(text string) // adds a warning to the answer
}

// deltasHeader says that the region that asks knows deltas and packed start timestamps. Others are refused.
const deltasHeader = "Barograph-Deltas"

// mergedSeries begins the warning that two series have become one.
const mergedSeries = "two stored series were merged into one"

// Select returns the matching series in their new order, so it reads all of them first.
func (n tagged) Select(ctx context.Context, sel series.Selector) (_ chunk.SeriesSet, err error) {
	want := n.tag.selects(sel.Matchers)
	if want.none {
		return &list{}, nil
	}
	sel.Matchers, sel.Summaries = want.stored, series.Summaries{} // Two series may become one, and summaries cannot be merged.
	if want.late != nil {
		sel.Limit = 0
	}
	set, err := n.Node.Select(ctx, sel)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, set.Close())
		}
	}()
	defer panics.Recover(ctx, &err)

	l := &list{from: set}
	if l.all, err = n.tag.put(set, want.late, sel.Take); err != nil {
		return nil, err
	}
	var merged series.Labels
	if l.all, merged = joined(l.all); merged != nil {
		n.warn(fmt.Sprintf("%s, because the label %q is renamed to %q, which the other series has already; for example, in the metric %q",
			mergedSeries, n.tag.Label, exported+n.tag.Label, merged.Get(model.MetricNameLabel)))
	}
	return l, nil
}

// bare returns the matching series without the tag. The matchers must not depend on renamed labels.
func (n tagged) bare(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	want := n.tag.selects(sel.Matchers)
	if want.none {
		return &list{}, nil
	}
	sel.Matchers = want.stored
	return n.Node.Select(ctx, sel)
}

const (
	seriesBytes = 80       // memory of a series in a list
	labelBlock  = 16 << 10 // Labels are allocated in blocks of this size.
)

// put reads all series of a set and puts the tag on those that match. They are sorted, but some may be equal.
func (t Tag) put(set chunk.SeriesSet, late []*labels.Matcher, take func(int64) error) ([]chunk.Series, error) {
	if take == nil {
		take = func(int64) error { return nil }
	}
	all := make([]chunk.Series, 0, chunk.Left(set))
	if err := take(seriesBytes * int64(cap(all))); err != nil {
		return nil, err
	}
	var block series.Labels
	for set.Next() {
		s := set.At()
		// Renaming adds no more than a few prefixes.
		if need := len(s.Labels) + len(t.Label) + len(t.Region) + labelBlock/16; need > cap(block)-len(block) {
			block = make(series.Labels, 0, max(need, labelBlock))
			if err := take(int64(cap(block))); err != nil {
				return nil, err
			}
		}
		from := len(block)
		block = t.Append(block, s.Labels)
		s.Labels = block[from:len(block):len(block)]
		if !s.Labels.Matches(late) {
			block = block[:from]
			continue
		}
		if len(all) == cap(all) {
			if err := take(2 * seriesBytes * int64(len(all)+1)); err != nil {
				return nil, err
			}
		}
		s.Fingerprint = s.Labels.Fingerprint()
		all = append(all, s)
	}
	if err := set.Err(); err != nil {
		return nil, err
	}
	slices.SortFunc(all, compare)
	return all, nil
}

func compare(a, b chunk.Series) int {
	return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels)
}

// joined joins neighbours with the same labels: one had region="x", and the other exported_region="x". It also returns
// the labels of one such series, or nil.
func joined(all []chunk.Series) (out []chunk.Series, merged series.Labels) {
	out = all[:0]
	for _, s := range all {
		if n := len(out); n > 0 && compare(out[n-1], s) == 0 {
			out[n-1].Chunks = chunk.JoinSorted(out[n-1].Chunks, s.Chunks)
			merged = s.Labels
			continue
		}
		out = append(out, s)
	}
	return out, merged
}

// Partial computes an expression as if the series had the tag.
func (n tagged) Partial(ctx context.Context, sel series.Selector, req leaf.Request) (part *leaf.Partial, err error) {
	p, ok := n.tag.plain(req.Expr)
	if ok {
		req.Expr = p.expr
	}
	switch chosen := (*eval.Expr)(nil); {
	case !ok:
		part, err = leaf.Over(ctx, n.Select, sel, req)
	case !p.chosen:
		part, err = n.Node.Partial(ctx, sel, req)
	default:
		if chosen = n.tag.stored(p.expr, req.Params); chosen == nil {
			part, err = leaf.Over(ctx, n.bare, sel, req)
			break
		}
		req.Expr = chosen
		if part, err = n.Node.Partial(ctx, sel, req); err == nil {
			part.Annotations, _ = p.expr.Annotate(eval.Notes(part.Annotations)) // with their positions in the query
		}
	}
	if err != nil {
		return nil, err
	}
	if ok && p.grouped {
		for i := range part.Set.Groups {
			g := &part.Set.Groups[i]
			g.Labels = n.tag.Append(nil, g.Labels)
		}
	}
	// These would tell whether series of several parts may become equal. They don't: their regions differ.
	part.Dropped, part.Differ = nil, false
	return part, nil
}

// LabelNames returns the names of the labels of matching series.
func (n tagged) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	want := n.tag.selects(sel.Matchers)
	if want.none {
		return nil, nil
	}
	if want.late == nil {
		stored := sel
		stored.Matchers, stored.Limit = want.stored, 0
		names, err := n.Node.LabelNames(ctx, stored)
		if err != nil || len(names) == 0 {
			return nil, err
		}
		if !slices.ContainsFunc(names, n.tag.renames) {
			at, _ := slices.BinarySearch(names, n.tag.Label)
			return slices.Insert(slices.Clone(names), at, n.tag.Label), nil
		}
	}
	return n.collect(ctx, sel, func(name, _ []byte) []byte { return name })
}

// LabelValues returns the values of a label of matching series.
func (n tagged) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	want := n.tag.selects(sel.Matchers)
	if want.none {
		return nil, nil
	}
	pick := func(label, value []byte) []byte {
		if string(label) == name {
			return value
		}
		return nil
	}
	switch {
	case name == n.tag.Label:
		sel.Limit = 1 // All have the same.
		return n.collect(ctx, sel, pick)
	case want.late != nil || n.tag.renames(name):
		sel.Limit = 0
		return n.collect(ctx, sel, pick)
	}
	sel.Matchers = want.stored
	return n.Node.LabelValues(ctx, name, sel)
}

// collect returns what pick returns for each label of each matching series, sorted.
func (n tagged) collect(ctx context.Context, sel series.Selector, pick func(name, value []byte) []byte) (_ []string, err error) {
	sel.SkipChunks = true
	set, err := n.Select(ctx, sel)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	found := map[string]struct{}{}
	for set.Next() {
		for name, value := range set.At().Labels.All() {
			if text := pick(name, value); text != nil {
				found[string(text)] = struct{}{}
			}
		}
	}
	return slices.Sorted(maps.Keys(found)), set.Err()
}

// Exemplars returns the exemplars of series that match all matchers of any of the sets.
func (n tagged) Exemplars(ctx context.Context, sel series.Selector, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	var stored [][]*labels.Matcher
	for _, set := range ms {
		if want := n.tag.selects(set); !want.none {
			stored = append(stored, want.stored)
		}
	}
	if len(stored) == 0 {
		return nil, nil
	}
	found, err := n.Node.Exemplars(ctx, sel, stored...)
	if err != nil {
		return nil, err
	}
	var out []frame.ExemplarSeries
	for _, s := range found {
		s.Labels = n.tag.Append(nil, s.Labels)
		if slices.ContainsFunc(ms, func(set []*labels.Matcher) bool { return s.Labels.Matches(set) }) {
			out = append(out, s)
		}
	}
	return out, nil
}

// Cardinality counts the series with their tags.
func (n tagged) Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	return leaf.Count(ctx, n.Select, sel)
}

// list is a set of series that have been read. Their chunks belong to another set.
type list struct {
	all  []chunk.Series
	next int
	from chunk.SeriesSet // nil is none
}

func (l *list) Next() bool {
	l.next++
	return l.next <= len(l.all)
}

func (l *list) At() chunk.Series { return l.all[l.next-1] }
func (l *list) Err() error       { return nil }
func (l *list) Left() int        { return max(len(l.all)-l.next, 0) }

func (l *list) Close() error {
	if l.from == nil {
		return nil
	}
	return l.from.Close()
}
