package readers

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/dashboards"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/querier/usage"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/cardinality"
)

// maxMetrics is the number of metrics in a report. Those with the fewest series are left out.
const maxMetrics = 50_000

// Node has the parts of a node that a report reads. All are required.
type Node struct {
	Engine     *querier.Engine
	Groups     func() []ruler.GroupStatus
	Dashboards *dashboards.Library
	Targets    func(ctx context.Context, discovered bool) ([]api.Target, error)
	// File returns the configuration in force.
	File func() *config.File
	// SelfJob is the job of the node's own metrics.
	SelfJob string
	Standby bool
}

// Reporter returns the Reporter for the counts of a Counter.
func (n Node) Reporter(c *usage.Counter) *usage.Reporter {
	return &usage.Reporter{
		Counter: c, Count: n.count, Names: n.names, Rules: n.rules, Jobs: n.jobs, SelfJob: n.SelfJob, Standby: n.Standby,
		ParseSelector: func(text string) ([]*labels.Matcher, error) {
			return n.Engine.ParseSelector(context.Background(), text)
		},
		Take: func(ctx context.Context, bytes int64) error {
			return querier.AccountOf(ctx).Take(bytes, "the usage statistics")
		},
		Dashboards:  func(ctx context.Context) ([]usage.Reader, error) { return n.Dashboards.Readers(ctx, n.parse) },
		Forwards:    func(name string) bool { return n.File().Forwards(name) },
		RegionLabel: func() string { return n.File().RegionLabel() },
	}
}

// parse keeps to the limits of queries. Its memory is not charged, since only one expression exists at a time.
func (n Node) parse(text string) (parser.Expr, error) {
	return n.Engine.ParseExpr(context.Background(), text)
}

func (n Node) count(ctx context.Context, ms []*labels.Matcher) ([]cardinality.Ranked, error) {
	ctx, account := n.Engine.Account(ctx)
	defer account.Close()
	counts, err := n.Engine.Cardinality(ctx, querier.Counted{Ranking: maxMetrics, Matchers: ms})
	if err != nil {
		return nil, err
	}
	return cardinality.Top(counts.Metrics, maxMetrics), nil
}

func (n Node) names(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) ([]string, error) {
	ctx, account := n.Engine.Account(ctx)
	defer account.Close()
	q, err := n.Engine.Queryable().Querier(mint, maxt)
	if err != nil {
		return nil, err
	}
	defer func() { _ = q.Close() }() // It has selected no series.
	names, _, err := q.LabelValues(ctx, model.MetricNameLabel, nil, ms...)
	return slices.Clone(names), err
}

func (n Node) rules() (all []usage.Reader) {
	users, loaded := n.File().Users(), map[[2]string]bool{}
	for _, g := range n.Groups() {
		loaded[[2]string{g.Namespace, g.Name}] = true
		for _, r := range g.Rules {
			reader := usage.Reader{Name: r.Name, Owner: g.Owner, Reads: n.reads(r)}
			if user, ok := users.ByOwner(g.Owner); ok {
				reader.Scope = user.Scope
			}
			if r.Kind == rules.Recording {
				reader.Records = r.Name
			}
			all = append(all, reader)
		}
	}
	for _, file := range n.File().RuleSettings().Files { // The cluster may not have taken them over yet.
		for _, g := range file.Groups {
			if !loaded[[2]string{file.Path, g.Name}] {
				all = append(all, usage.Reader{Name: g.Name, Reads: selectors.Mentions(g.YAML)})
			}
		}
	}
	return all
}

// reads returns what a rule reads, including the queries in its templates.
func (n Node) reads(r ruler.RuleStatus) (reads []selectors.Read) {
	if expr, err := n.parse(r.Query); err == nil {
		reads = selectors.Reads(expr)
	} else {
		reads = selectors.Mentions(r.Query)
	}
	for _, templates := range []labels.Labels{r.Labels, r.Annotations} {
		templates.Range(func(l labels.Label) {
			if strings.Contains(l.Value, "{{") && strings.Contains(l.Value, "query") {
				reads = append(reads, selectors.Mentions(l.Value)...)
			}
		})
	}
	return reads
}

func (n Node) jobs(ctx context.Context) (jobs []usage.Job, _ error) {
	targets, _ := n.Targets(ctx, false) // If a node does not respond, the report says so, and suggests nothing.
	byJob := map[string][]labels.Labels{}
	for _, t := range targets {
		byJob[t.ScrapePool] = append(byJob[t.ScrapePool], t.Labels)
	}
	for _, c := range n.File().Jobs() {
		if targets := byJob[c.JobName]; len(targets) > 0 {
			jobs = append(jobs, usage.Job{Name: c.JobName, Targets: targets, HonorLabels: c.HonorLabels})
		}
	}
	return jobs, ctx.Err()
}

// Starved returns a sentence for each metric that a rule reads, although relabeling has dropped all of its series.
func (n Node) Starved(relabeled *relabeling.Rules) (all []string) {
	seen := map[string]bool{}
	for _, r := range n.rules() {
		for _, read := range r.Reads {
			if rule := relabeled.Dropped(read.Metric); rule != relabeling.Kept && !seen[read.Metric] {
				seen[read.Metric] = true
				all = append(all, fmt.Sprintf("rule %d of receive_relabel_configs drops %s, which the rule %s reads", rule+1, read.Metric, rules.Shorten(r.Name)))
			}
		}
	}
	return all
}
