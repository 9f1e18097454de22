package series

// SummaryKind says what a summary has of a run of floats, besides their number and the times of the first and the last.
type SummaryKind uint8

// The kinds of summaries. Each costs no more to compute than the functions that need it.
const (
	NoSummaries       SummaryKind = iota
	SummarizeCount                // nothing else
	SummarizeEnds                 // the first and the last value
	SummarizeCounter              // the ends, and the value before each reset
	SummarizeChanges              // the ends, and the numbers of changes and resets
	SummarizeSum                  // the sum
	SummarizeExtremes             // the least and the greatest value
)

// Summaries allow a store to return a summary (chunk.Summarized) in place of samples within a span. The zero value allows none.
//
// A summary cannot be merged with other samples of its time. So only a caller that gets all samples of each series from one store may
// ask for them. They are not sent to other nodes.
type Summaries struct {
	Kind SummaryKind
	Span
}

// Allowed reports whether any summaries may be returned.
func (s Summaries) Allowed() bool { return s.Kind != NoSummaries }
