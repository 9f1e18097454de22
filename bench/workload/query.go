package workload

import "time"

// Kind says where a query comes from, and so how it is run.
type Kind string

// Rules and tables are instant queries. Graphs are range queries.
const (
	Rule  Kind = "rule"
	Table Kind = "table"
	Graph Kind = "graph"
)

const (
	// GraphRange is the time range of a dashboard.
	GraphRange = time.Hour
	// defaultStep is the step of a graph whose panel has no longer minimum interval. It is the scrape interval.
	defaultStep = 30 * time.Second
)

// Query is an expression without variables.
type Query struct {
	Kind Kind
	Name string
	Expr string
	Step time.Duration // of a graph
	// MetricsQL is what VictoriaMetrics gets in place of Expr, if that reads native histograms.
	MetricsQL string
}
