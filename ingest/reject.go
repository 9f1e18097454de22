package ingest

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// Rejection describes what was rejected for one reason.
type Rejection struct {
	Reason Reason
	Counts Counts
	// Series is the number of rejected series without samples.
	Series int
	// First describes the first of them.
	First string
}

// Rejections has at most one entry for each reason, in the order of their first appearance.
type Rejections []Rejection

// maxDetail is the maximum length of the description of a rejection, since label values come from the sender.
const maxDetail = 300

// Add adds c to the counts for the reason. detail is called only for its first rejection.
func (rs *Rejections) Add(r Reason, c Counts, detail func() string) {
	for i := range *rs {
		if rej := &(*rs)[i]; rej.Reason == r {
			rej.count(c)
			return
		}
	}
	rej := Rejection{Reason: r, First: Clip(detail())}
	rej.count(c)
	*rs = append(*rs, rej)
}

func (r *Rejection) count(c Counts) {
	r.Counts.Add(c)
	if c.Total() == 0 {
		r.Series++
	}
}

// Merge adds all of o.
func (rs *Rejections) Merge(o Rejections) {
	for _, r := range o {
		if i := rs.index(r.Reason); i >= 0 {
			(*rs)[i].Counts.Add(r.Counts)
			(*rs)[i].Series += r.Series
		} else {
			*rs = append(*rs, r)
		}
	}
}

func (rs Rejections) index(r Reason) int {
	for i := range rs {
		if rs[i].Reason == r {
			return i
		}
	}
	return -1
}

// Worst returns the rejection with the highest class; ok is false if there are none.
func (rs Rejections) Worst() (r Rejection, ok bool) {
	for _, c := range rs {
		if !ok || c.Reason.Class() > r.Reason.Class() {
			r, ok = c, true
		}
	}
	return r, ok
}

// Status returns the HTTP status of a request with these rejections whose rest was written; 0 means success.
func (rs Rejections) Status() int {
	worst, ok := rs.Worst()
	if !ok {
		return 0
	}
	switch worst.Reason.Class() {
	case Dropped:
		return 0
	case Limited:
		return http.StatusTooManyRequests
	case Passing:
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

// String returns one line for each reason.
func (rs Rejections) String() string {
	var b strings.Builder
	for i, r := range rs {
		if i > 0 {
			b.WriteByte('\n')
		}
		b.WriteString(r.String())
	}
	return b.String()
}

// String returns the ID, the counts, and the description of the first rejection.
func (r Rejection) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "%s: %s: refused", r.Reason.ID(), r.Reason.Message())
	sep := " "
	for _, part := range []struct {
		n    int
		noun string
	}{
		{r.Counts.Samples, "samples"},
		{r.Counts.Histograms, "histograms"},
		{r.Counts.Exemplars, "exemplars"},
		{r.Counts.Metadata, "metadata"},
		{r.Series, "series"},
	} {
		if part.n > 0 {
			fmt.Fprintf(&s, "%s%d %s", sep, part.n, part.noun)
			sep = ", "
		}
	}
	if r.First != "" {
		s.WriteString("; first: " + r.First)
	}
	return s.String()
}

// Clip shortens s for use in an error, and makes it valid UTF-8.
func Clip(s string) string {
	return strings.ToValidUTF8(excerpt.Head(s, maxDetail, "..."), "\uFFFD")
}
