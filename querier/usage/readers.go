package usage

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxNames is the number of names that Readers have, and maxNameBytes the length of each.
	maxNames     = 10
	maxNameBytes = 200
	// patternWindow is how far back the series that a pattern matches are looked up.
	patternWindow = 24 * time.Hour
)

// Reader is a rule or a dashboard.
type Reader struct {
	Name  string
	Reads []selectors.Read
	// Unreadable is set for a dashboard file that can't be loaded, so that its Reads are not known.
	Unreadable bool
	// Owner and Scope are those of a rule's group, and Records is the metric that a recording rule writes.
	Owner   string
	Scope   *scope.Scope
	Records string
}

// add counts a reader. Its name is empty if the user may not see it.
func (r *Readers) add(name string) {
	name = excerpt.Head(name, maxNameBytes, "…")
	if r.Count++; name != "" && len(r.Names) < maxNames && !slices.Contains(r.Names, name) {
		r.Names = append(r.Names, name)
	}
}

// pattern is a selector without a name, within a scope.
type pattern struct{ scope, text string }

// concerns reports whether readers within a scope can read any series of the user.
func (b *builder) concerns(within []*labels.Matcher) bool {
	return !series.Disjoint(within, b.user.Matchers())
}

// addQueries adds what was counted.
func (b *builder) addQueries(counted *table, since time.Time) {
	own := selectors.Pattern(b.user.Matchers())
	for within, us := range counted.scopes {
		if !b.concerns(b.parse(within)) {
			continue
		}
		for r, u := range us.byRead {
			last := time.Unix(u.last, 0).UTC()
			if m := b.byName[r.Metric]; m != nil {
				if last.After(m.LastQueried) {
					m.LastQueried = last
				}
				if b.user == nil || within == own {
					m.Queries += u.count
				}
			} else if r.Metric == "" && !last.Before(since) {
				b.patterns[pattern{within, r.Pattern}] = true
			}
		}
	}
}

// addReader adds a rule or a dashboard to the list that of returns for each of its metrics.
func (b *builder) addReader(r Reader, visible bool, of func(*Metric) *Readers) {
	if !b.concerns(r.Scope.Matchers()) {
		return
	}
	if !visible {
		r.Name = ""
	}
	b.recorded[r.Records] = true
	seen := map[*Metric]bool{}
	for _, read := range r.Reads {
		if m := b.byName[read.Metric]; m != nil && !seen[m] {
			seen[m] = true
			of(m).add(r.Name)
		} else if read.Metric == "" {
			b.patterns[pattern{selectors.Pattern(r.Scope.Matchers()), read.Pattern}] = true
		}
	}
}

// addPatterns marks the metrics that the patterns match.
func (b *builder) addPatterns(ctx context.Context, now time.Time) error {
	own := selectors.Pattern(b.user.Matchers())
	for _, p := range slices.SortedFunc(maps.Keys(b.patterns), func(x, y pattern) int { return strings.Compare(x.text+x.scope, y.text+y.scope) }) {
		names, err := b.matching(ctx, p, now)
		if err != nil {
			return err
		}
		if b.user != nil && p.scope != own { // It may name the series of other teams.
			p.text = ""
		}
		seen := map[*Metric]bool{}
		for _, name := range names {
			if m := b.byName[name]; m != nil && !seen[m] {
				seen[m] = true
				m.Patterns.add(p.text)
			}
		}
	}
	return nil
}

func (b *builder) matching(ctx context.Context, p pattern, now time.Time) ([]string, error) {
	ms := slices.DeleteFunc(slices.Concat(b.parse(p.text), b.parse(p.scope)), func(m *labels.Matcher) bool {
		return m.Name == b.regionLabel // Queries over several regions select by it, but it is not stored.
	})
	if slices.ContainsFunc(ms, func(m *labels.Matcher) bool { return m.Name != model.MetricNameLabel }) {
		return b.opts.Names(ctx, now.Add(-patternWindow).UnixMilli(), now.Add(patternWindow).UnixMilli(), ms)
	}
	return slices.DeleteFunc(slices.Collect(maps.Keys(b.byName)), func(name string) bool {
		return slices.ContainsFunc(ms, func(m *labels.Matcher) bool { return !m.Matches(name) })
	}), ctx.Err()
}

// parse returns the matchers of a pattern. Without any it matches everything, so an error only widens it.
func (b *builder) parse(pattern string) []*labels.Matcher {
	ms, _ := b.opts.ParseSelector(pattern)
	return ms
}
