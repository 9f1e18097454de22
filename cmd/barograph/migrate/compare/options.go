package compare

import (
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

const (
	// SettlingTime is how long samples may take to reach both servers. By default, the comparison ends that long ago.
	SettlingTime = 5 * time.Minute
	// DefaultPoints is the default of Options.Points.
	DefaultPoints = 12

	// concurrency is the number of metrics or queries that are compared at once.
	concurrency = 4
	// maxResultBytes limits the memory of one decoded result. A larger one is requested in parts.
	maxResultBytes = 16 << 20
	// maxNamesBytes limits the memory of the metric names of one day.
	maxNamesBytes = 64 << 20
	// maxExamples is the number of unexplained series of a metric and day after which the others are only counted.
	maxExamples = 3
)

// Server is a server with the Prometheus query API.
type Server struct {
	// URL is the prefix of /api/v1. It is printed, so it must have no credentials.
	URL *url.URL
	// Client adds the credentials of this server.
	Client *http.Client
	// Tenant is the one that Client sends in the header X-Scope-OrgID, if any.
	Tenant string
}

// Query is an expression of a rule or a dashboard.
type Query struct {
	// Where names the file, and the rule or panel.
	Where string
	Text  string
	// Graph is set for the range query of a panel, and Alert for the expression of an alerting rule.
	Graph, Alert bool
	// Skipped says why the query cannot be evaluated, if so. It is then reported as unchecked.
	Skipped string
}

// Options say what to compare.
type Options struct {
	Source, Barograph Server
	// Start and End are both included. Start defaults to the source's oldest sample, and End to SettlingTime ago.
	Start, End time.Time
	// Match selects the series of the source whose samples are compared; the default is all. It does not apply to Queries.
	Match [][]*labels.Matcher
	// Labels and DropLabels are those that the import has set and removed.
	Labels     labels.Labels
	DropLabels []string

	Queries []Query
	// Parser parses Queries. The default accepts no experimental syntax.
	Parser parser.Parser
	// Points is the number of instants at which each query is evaluated.
	Points int

	// Progress, if set, is called with the number of days and queries, and returns functions to count them and to end the display.
	Progress func(total int64) (add func(int64), end func())
}

func (o *Options) ensureDefaults(now time.Time) {
	if o.End.IsZero() {
		// VictoriaMetrics would keep a further sample of an interval of deduplication that the range cuts.
		o.End = now.Add(-SettlingTime).Truncate(time.Minute)
	}
	if len(o.Match) == 0 {
		o.Match = [][]*labels.Matcher{nil}
	}
	if o.Parser == nil {
		o.Parser = parser.NewParser(parser.Options{})
	}
	if o.Points <= 0 {
		o.Points = DefaultPoints
	}
	if o.Progress == nil {
		o.Progress = func(int64) (func(int64), func()) { return func(int64) {}, func() {} }
	}
}
