package usage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// DefaultWindow is how far back queries count unless a request says otherwise.
	DefaultWindow = 90 * 24 * time.Hour
	// newFor is how long a metric counts as new.
	newFor = 24 * time.Hour
	// minCounted is how long queries must have been counted before a metric is called unused, unless the window is shorter.
	minCounted = 24 * time.Hour
	// reportBytes is about the memory for the tables of a report, and metricBytes that for each metric, without its name.
	reportBytes = 8 * maxBytes
	metricBytes = 1 << 10
)

// Reporter builds reports. All its fields are required. Functions with a context keep to the scope of its user.
type Reporter struct {
	Counter *Counter
	// Count returns the number of active series of each metric that match.
	Count func(context.Context, []*labels.Matcher) ([]cardinality.Ranked, error)
	// Names returns the sorted metrics that have matching series in a time range.
	Names func(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) ([]string, error)
	// ParseSelector parses a pattern.
	ParseSelector func(string) ([]*labels.Matcher, error)
	// Take charges memory to the request.
	Take func(ctx context.Context, bytes int64) error

	// Rules returns the rules of all users, and Dashboards the dashboards that the web UI has.
	Rules      func() []Reader
	Dashboards func(context.Context) ([]Reader, error)
	// Jobs returns the scrape jobs that have targets.
	Jobs func(context.Context) ([]Job, error)
	// Forwards reports whether remote write may send series of a metric.
	Forwards func(name string) bool
	// SelfJob is the job of the nodes' own metrics, and RegionLabel returns the label that names the region in answers.
	SelfJob     string
	RegionLabel func() string
	// Standby is set on a standby.
	Standby bool
}

// builder is a report in progress.
type builder struct {
	opts        *Reporter
	user        *scope.Scope
	regionLabel string
	search      string // in lower case

	metrics []*Metric
	// byName also has the names that a histogram may have, but has no series of.
	byName   map[string]*Metric
	recorded selectors.Written
	patterns map[pattern]bool
}

// Request says what a report is about.
type Request struct {
	// Window is how far back queries count.
	Window time.Duration
	// Limit is the largest number of metrics to list.
	Limit int
	// Search limits the list and the suggestions to metrics that have it in one of their names, in any case. It does not change the
	// totals.
	Search string
}

// Report returns the report for the context's user.
func (r *Reporter) Report(ctx context.Context, req Request) (*Report, error) {
	counts, err := r.Count(ctx, nil)
	if err != nil {
		return nil, err
	}
	b := &builder{opts: r, user: scope.Of(ctx), regionLabel: r.RegionLabel(), recorded: selectors.NewWritten(), patterns: map[pattern]bool{}}
	bytes := int64(min(reportBytes, 8*r.Counter.opts.State.bytes()))
	for _, c := range counts {
		bytes += metricBytes + 8*int64(len(c.Name))
	}
	if err := r.Take(ctx, bytes); err != nil {
		return nil, err
	}
	b.group(counts)
	b.search = strings.ToLower(req.Search)
	report, now := &Report{TotalMetrics: len(b.metrics), Metrics: []Metric{}}, r.Counter.opts.Now()
	counted, since, complete := r.Counter.gather(ctx)
	report.Doubt = r.doubt(since, complete)
	if since != 0 {
		report.Since = time.Unix(max(since, now.Add(-req.Window).Unix()), 0).UTC()
	}
	recent := now.Add(-req.Window).Truncate(time.Second) // Nodes count before the cluster begins to.
	b.addQueries(counted, recent)
	if err := b.addReaders(ctx, report, now); err != nil {
		return nil, err
	}
	report.Doubt = cmp.Or(report.Doubt, tooEarly(now.Sub(time.Unix(since, 0)), req.Window))
	older, err := r.Names(ctx, now.Add(-2*newFor).UnixMilli(), now.Add(-newFor).UnixMilli(), nil)
	if err != nil {
		return nil, err
	}
	for _, m := range b.metrics {
		// If all metrics are new, Since says so.
		m.New = len(older) > 0 && !slices.ContainsFunc(m.names(), func(name string) bool { _, found := slices.BinarySearch(older, name); return found })
		m.Forwarded = slices.ContainsFunc(m.names(), r.Forwards)
		m.Status = m.status(recent, report.Doubt != "")
		if report.Series += m.Series; m.Status == Unused {
			report.UnusedSeries += m.Series
		}
	}
	if report.Suggestions, err = b.suggest(ctx, counts); err != nil {
		return nil, err
	}
	b.metrics = slices.DeleteFunc(b.metrics, func(m *Metric) bool { return !b.isSought(m) })
	order := []Status{Unused, Unknown, Used}
	slices.SortFunc(b.metrics, func(x, y *Metric) int {
		return cmp.Or(slices.Index(order, x.Status)-slices.Index(order, y.Status), cmp.Compare(y.Series, x.Series), cmp.Compare(x.Name, y.Name))
	})
	bytes = 0
	for _, m := range b.metrics[:min(len(b.metrics), req.Limit)] {
		report.Metrics = append(report.Metrics, *m)
		for _, name := range slices.Concat(m.Rules.Names, m.Dashboards.Names, m.Patterns.Names) {
			bytes += 8 * int64(len(name))
		}
	}
	return report, r.Take(ctx, bytes)
}

func (r *Reporter) doubt(since int64, complete bool) string {
	switch {
	case r.Standby:
		return "This cluster is a standby, which does not see the queries of its region."
	case since == 0:
		return "Queries are not counted yet. That begins when all nodes run a release that counts them."
	case !complete:
		return "Some nodes are down, lag behind or did not respond, so the latest queries may be missing."
	}
	return ""
}

// tooEarly returns a doubt if queries have not been counted for long enough, and "" otherwise.
func tooEarly(counted, window time.Duration) string {
	if counted >= min(minCounted, window) {
		return ""
	}
	if window < minCounted {
		return fmt.Sprintf("Queries have been counted for less than the window of %s.", model.Duration(window))
	}
	return "Queries have been counted for less than a day."
}

func (b *builder) addReaders(ctx context.Context, report *Report, now time.Time) error {
	owner := scope.UserOf(ctx).Owner()
	for _, rule := range b.opts.Rules() {
		b.addReader(rule, owner == "" || rule.Owner == owner, func(m *Metric) *Readers { return &m.Rules })
	}
	dashboards, err := b.opts.Dashboards(ctx)
	if err != nil {
		return err
	}
	for _, d := range dashboards {
		if d.Unreadable && report.Doubt == "" {
			report.Doubt = fmt.Sprintf("The dashboards in %q can't be loaded, and may read any metric. The Dashboards page says why.", d.Name)
		}
		b.addReader(d, true, func(m *Metric) *Readers { return &m.Dashboards })
	}
	return b.addPatterns(ctx, now)
}

func (m *Metric) status(recent time.Time, doubt bool) Status {
	switch {
	case m.Rules.Count+m.Dashboards.Count > 0 || !m.LastQueried.Before(recent):
		return Used
	case doubt || m.New || m.Forwarded || m.Patterns.Count > 0:
		return Unknown
	}
	return Unused
}

// isSought reports whether a metric matches the request's search.
func (b *builder) isSought(m *Metric) bool {
	return slices.ContainsFunc(m.names(), func(name string) bool { return strings.Contains(strings.ToLower(name), b.search) })
}

// names returns the names of the metric's series.
func (m *Metric) names() []string {
	if m.Members != nil {
		return m.Members
	}
	return []string{m.Name}
}

// suffixes are what the series of histograms and summaries add to their name. Native histograms and quantiles add nothing.
var suffixes = []string{"_bucket", "_sum", "_count", "_gsum", "_gcount", "_created", ""}

// group creates the metrics.
func (b *builder) group(counts []cardinality.Ranked) {
	exists := map[string]bool{}
	for _, c := range counts {
		exists[c.Name] = true
	}
	b.byName = map[string]*Metric{}
	families := map[string]*Metric{}
	for _, c := range counts {
		name, composite := c.Name, false
		for _, suffix := range suffixes {
			if base, ok := strings.CutSuffix(c.Name, suffix); ok && (exists[base+"_bucket"] || exists[base+"_sum"] && exists[base+"_count"]) {
				name, composite = base, true
				break
			}
		}
		m := families[name]
		if m == nil || !composite {
			m = &Metric{Name: name, Sources: []Source{}}
			b.metrics = append(b.metrics, m)
		}
		if m.Series += c.Value; composite {
			families[name], m.Members = m, append(m.Members, c.Name)
		}
		b.byName[c.Name] = m
	}
	for name, m := range families {
		slices.Sort(m.Members)
		for _, suffix := range suffixes {
			if b.byName[name+suffix] == nil {
				b.byName[name+suffix] = m
			}
		}
		if len(m.Members) == 1 { // A name such as s3_bucket makes no histogram by itself.
			m.Name, m.Members = m.Members[0], nil
		}
	}
}
