package compare

import "time"

// Status is the kind of a finding.
type Status string

// Unexplained and Unchecked findings fail the comparison.
const (
	Unexplained Status = "unexplained"
	Unchecked   Status = "unchecked"
	Expected    Status = "expected"
)

// Reason is the cause of an expected difference.
type Reason string

// The reasons are described in explanations, and their evidence in docs/reference/migration.md.
const (
	BoundSpelling       Reason = "bound-spelling"
	Deduplicated        Reason = "deduplicated"
	Downsampled         Reason = "downsampled"
	DuplicateTimestamps Reason = "duplicate-timestamps"
	Expired             Reason = "expired"
	ExternalLabels      Reason = "external-labels"
	MergedSeries        Reason = "merged-series"
	MetricsQL           Reason = "metricsql"
	NaNValues           Reason = "nan-values"
	OutsideRange        Reason = "outside-range"
	OwnMetrics          Reason = "own-metrics"
	RangeBoundary       Reason = "range-boundary"
	Rounding            Reason = "rounding"
	StaleMarkers        Reason = "stale-markers"
	Ties                Reason = "ties"
)

var explanations = map[Reason]string{
	BoundSpelling:       `The servers spell le or quantile differently, such as "1" and "1.0".`,
	Deduplicated:        "VictoriaMetrics deduplicates, and picks another sample where the range ends.",
	Downsampled:         "The data is downsampled, so some results are estimates or have no value.",
	DuplicateTimestamps: "The source has several samples with one timestamp, of which Barograph keeps one.",
	Expired:             "The source's retention has removed its oldest samples since the import.",
	ExternalLabels:      "The series in Barograph also have the source's external labels.",
	MergedSeries:        "Several series in one server are a single series in the other.",
	MetricsQL:           "VictoriaMetrics computes rate, increase and some other functions in its own way. Most points differ by 10 % or less.",
	NaNValues:           "VictoriaMetrics neither stores nor returns NaN values.",
	OutsideRange:        "The query also reads samples outside the compared time range, and those differ.",
	OwnMetrics:          "Only Barograph has its own metrics.",
	RangeBoundary:       "A range includes its start in the source, as in Prometheus 2, but not in Barograph.",
	Rounding:            "VictoriaMetrics rounds values to about 12 significant digits.",
	StaleMarkers:        "VictoriaMetrics returns stale markers as samples.",
	Ties:                "The servers choose different series among those with equal values.",
}

// Header says what is compared.
type Header struct {
	Source    string    `json:"source"`
	Barograph string    `json:"barograph"`
	Start     time.Time `json:"start"`
	End       time.Time `json:"end"`
}

// Count is an amount of data in one server.
type Count struct {
	Series  int64 `json:"series"`
	Samples int64 `json:"samples"`
}

func (c *Count) add(ts []*total) {
	for _, t := range ts {
		c.Series++
		c.Samples += t.count
	}
}

// addDay adds the samples of a day. Most series continue from day to day, so Series becomes the most in any day.
func (c *Count) addDay(d Count) {
	c.Series = max(c.Series, d.Series)
	c.Samples += d.Samples
}

// Finding is a difference in a metric and day or in a query, or something that could not be compared.
type Finding struct {
	Status Status `json:"status"`
	Reason Reason `json:"reason,omitempty"`

	Metric string `json:"metric,omitempty"`
	Day    string `json:"day,omitempty"`
	// Source and Barograph are the totals of the metric on that day.
	Source    Count `json:"source,omitzero"`
	Barograph Count `json:"barograph,omitzero"`

	Where string `json:"where,omitempty"`
	Query string `json:"query,omitempty"`
	// Time is the newest instant at which the query has this difference.
	Time time.Time `json:"time,omitzero"`

	// Series is the number of series that differ.
	Series   int64    `json:"series,omitempty"`
	Detail   string   `json:"detail,omitempty"`
	Examples []string `json:"examples,omitempty"`
	// Advice has the likely causes, and what to do about them.
	Advice []string `json:"advice,omitempty"`
}

// Summary is the result of a comparison.
type Summary struct {
	// Agree is set if everything was compared, and every difference is expected.
	Agree bool `json:"agree"`
	// Source and Barograph have all samples, and the most series in any day.
	Source    Count `json:"source"`
	Barograph Count `json:"barograph"`
	Queries   int64 `json:"queries"`
	// These count findings.
	Unexplained int64 `json:"unexplained"`
	Unchecked   int64 `json:"unchecked"`
	Expected    int64 `json:"expected"`
	// Recent is set if the time range ends so late that samples may still be on their way.
	Recent bool `json:"recent,omitempty"`
	// Error says why the comparison has ended early.
	Error string `json:"error,omitempty"`
}

func (s *Summary) add(f Finding) {
	switch f.Status {
	case Unexplained:
		s.Unexplained++
	case Unchecked:
		s.Unchecked++
	case Expected:
		s.Expected++
	}
}
