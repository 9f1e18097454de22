package usage

import "time"

// Path is that of the report in the API.
const Path = "/api/v1/status/usage"

// Status says whether a metric is read.
type Status string

// The values of Status.
const (
	Unused  Status = "unused"
	Unknown Status = "unknown"
	Used    Status = "used"
)

// Source says where the series of a metric come from.
type Source string

// The values of Source. Only the first two can be dropped by relabeling.
const (
	Scraped  Source = "scraped"
	Received Source = "received"
	Recorded Source = "recorded" // by a rule
	Internal Source = "internal" // the node's own metrics, and those about scrapes
)

// Report says which of the metrics with active series are read.
type Report struct {
	// Since is the start of the time in which queries count. It is zero if the cluster has not begun to count.
	Since time.Time `json:"since,omitzero"`
	// Doubt says why no metric can be called unused; it is empty if they can.
	Doubt string `json:"doubt,omitempty"`
	// Series and UnusedSeries count those of all metrics, and TotalMetrics the metrics before the search and the limit.
	Series       uint64 `json:"series"`
	UnusedSeries uint64 `json:"unusedSeries"`
	TotalMetrics int    `json:"totalMetrics"`
	// Metrics has the unused ones first, then the unknown ones, and each by their number of series.
	Metrics     []Metric     `json:"metrics"`
	Suggestions []Suggestion `json:"suggestions"`
}

// Metric is a metric, or all those of a classic histogram or a summary.
type Metric struct {
	Name string `json:"name"`
	// Members are the names of the series of a histogram or a summary.
	Members []string `json:"members,omitempty"`
	Series  uint64   `json:"series"`
	Status  Status   `json:"status"`
	Sources []Source `json:"sources"`
	// LastQueried may be before Report.Since. Queries counts the selectors that have ever named the metric; for a user
	// with a scope, only those within that scope.
	LastQueried time.Time `json:"lastQueried,omitzero"`
	Queries     int64     `json:"queries"`
	Rules       Readers   `json:"rules"`
	Dashboards  Readers   `json:"dashboards"`
	// Forwarded is set if remote write may send the metric elsewhere.
	Forwarded bool `json:"forwarded,omitempty"`
	// New is set if the metric is less than a day old, so nobody may have had time to use it.
	New bool `json:"new,omitempty"`
	// Patterns are the selectors without a name that may match it.
	Patterns Readers `json:"patterns"`
}

// Readers are the rules, dashboards or patterns that read a metric. Names has the first few that the user may see.
type Readers struct {
	Count int      `json:"count"`
	Names []string `json:"names,omitempty"`
}

// Suggestion is a rule that drops unused metrics.
type Suggestion struct {
	// Job is the scrape job to which the rule is added, or empty for a rule at the top level.
	Job string `json:"job,omitempty"`
	// Series is how many it drops, at most.
	Series uint64 `json:"series"`
	// YAML has the key of the list and the rule.
	YAML string `json:"yaml"`
}
