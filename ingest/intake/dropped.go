package intake

import (
	"strconv"

	"github.com/barograph-db/barograph/ingest"
)

// These response headers count what relabeling has dropped of a request. A header is missing if its count is 0.
const (
	SamplesDroppedHeader   = "X-Barograph-Samples-Dropped"
	ExemplarsDroppedHeader = "X-Barograph-Exemplars-Dropped"
)

// ReportDropped sets the headers for what relabeling has dropped. It must be called before the response is written.
func (q *Request) ReportDropped(c ingest.Counts) {
	if samples := c.Samples + c.Histograms; samples > 0 {
		q.w.Header().Set(SamplesDroppedHeader, strconv.Itoa(samples))
	}
	if c.Exemplars > 0 {
		q.w.Header().Set(ExemplarsDroppedHeader, strconv.Itoa(c.Exemplars))
	}
}
