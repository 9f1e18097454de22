package usage

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/series"
)

// Job is a scrape job.
type Job struct {
	Name string
	// Targets are the labels of its targets.
	Targets []labels.Labels
	// HonorLabels is set if its series may have any job and instance, like received ones.
	HonorLabels bool
}

// aboutScrapes are the metrics that a scrape adds, which metric_relabel_configs can't drop.
var aboutScrapes = []string{
	"up", "scrape_duration_seconds", "scrape_samples_scraped", "scrape_samples_post_metric_relabeling", "scrape_series_added",
	"scrape_timeout_seconds", "scrape_sample_limit", "scrape_body_size_bytes",
}

// suggest finds out where the series come from, and returns the rules that drop the unused ones. Series count as scraped if they
// have the job and the instance of a target, and as received otherwise.
func (b *builder) suggest(ctx context.Context, counts []cardinality.Ranked) ([]Suggestion, error) {
	jobs, err := b.opts.Jobs(ctx)
	if err != nil {
		return nil, err
	}
	rest := map[string]uint64{}
	for _, c := range counts {
		rest[c.Name] = c.Value
	}
	take := func(ms ...*labels.Matcher) (map[string]uint64, error) {
		found, err := b.opts.Count(ctx, ms)
		byName := map[string]uint64{}
		for _, c := range found {
			if left, ok := rest[c.Name]; ok {
				byName[c.Name], rest[c.Name] = c.Value, left-min(left, c.Value)
			}
		}
		return byName, err
	}
	own, err := take(labels.MustNewMatcher(labels.MatchEqual, model.JobLabel, b.opts.SelfJob))
	if err != nil {
		return nil, err
	}
	b.droppable(own, Internal)
	byJob := make([]map[string]uint64, len(jobs))
	for i, j := range jobs {
		if byJob[i], err = take(anyOf(model.JobLabel, j.Targets), anyOf(model.InstanceLabel, j.Targets)); err != nil {
			return nil, err
		}
	}
	received := b.droppable(rest, Received)
	all := b.appendSuggestion([]Suggestion{}, "", received)
	for i, j := range jobs {
		unused := b.droppable(byJob[i], Scraped)
		if j.HonorLabels && (b.user == nil || len(byJob[i]) > 0) { // A scoped user learns only of jobs that have its series.
			for name, n := range received {
				unused[name] += n
			}
		}
		all = b.appendSuggestion(all, j.Name, unused)
	}
	slices.SortStableFunc(all, func(x, y Suggestion) int { return cmp.Compare(y.Series, x.Series) })
	return all, nil
}

// anyOf returns a matcher for the values that some label sets have.
func anyOf(name string, sets []labels.Labels) *labels.Matcher {
	values := map[string]bool{}
	for _, ls := range sets {
		values[regexp.QuoteMeta(ls.Get(name))] = true
	}
	m, err := series.NewMatcher(labels.MatchRegexp, name, strings.Join(slices.Sorted(maps.Keys(values)), "|"))
	if err != nil { // The values are not UTF-8, or too many to compile.
		return labels.MustNewMatcher(labels.MatchNotEqual, name, "")
	}
	return m
}

// droppable records the source of some series, and returns those of the unused metrics of the search that relabeling can drop.
func (b *builder) droppable(counts map[string]uint64, from Source) map[string]uint64 {
	unused := map[string]uint64{}
	for name, n := range counts {
		m, source := b.byName[name], from
		switch {
		case n == 0:
			continue
		case b.recorded[name]:
			source = Recorded
		case from == Scraped && slices.Contains(aboutScrapes, name):
			source = Internal
		case from != Internal && m.Status == Unused && b.isSought(m):
			unused[name] = n
		}
		if at, found := slices.BinarySearch(m.Sources, source); !found {
			m.Sources = slices.Insert(m.Sources, at, source)
		}
	}
	return unused
}

// appendSuggestion appends the rule that drops some metrics within the user's scope, unless a rule can't express the scope.
func (b *builder) appendSuggestion(all []Suggestion, job string, unused map[string]uint64) []Suggestion {
	var sources, regex []string
	for _, m := range b.user.Matchers() {
		switch m.Type {
		case labels.MatchEqual:
			regex = append(regex, regexp.QuoteMeta(m.Value))
		case labels.MatchRegexp:
			regex = append(regex, "(?:"+m.Value+")")
		default:
			return all
		}
		sources = append(sources, strconv.Quote(m.Name))
	}
	if len(unused) == 0 {
		return all
	}
	s, key := Suggestion{Job: job}, "metric_relabel_configs"
	if job == "" {
		key = "receive_relabel_configs"
	}
	names := slices.Sorted(maps.Keys(unused))
	for i, name := range names {
		s.Series += unused[name]
		names[i] = regexp.QuoteMeta(name)
	}
	text := strings.Join(names, "|")
	if len(regex) > 0 {
		text = strings.Join(append(regex, "(?:"+text+")"), ";")
	}
	// YAML reads Go's quoted strings.
	s.YAML = key + ":\n  - source_labels: [" + strings.Join(append(sources, model.MetricNameLabel), ", ") + "]\n    regex: " + strconv.Quote(text) + "\n    action: drop\n"
	return append(all, s)
}
