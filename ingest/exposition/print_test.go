//go:build !race

package exposition

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
)

// print returns the result of a Read as text, with a line for each item.
func (s *Samples) print(err error) string {
	var b strings.Builder
	at := func(c []int64, i int) string {
		if len(c) == 0 {
			return ""
		}
		return fmt.Sprintf(" %d", c[i])
	}
	for i, one := range s.Series {
		fmt.Fprintf(&b, "%s %s%s%s\n", one.Labels(), printFloat(s.Values[i]), at(s.Times, i), at(s.Starts, i))
	}
	for _, h := range s.Histograms {
		fmt.Fprintf(&b, "histogram %s %d %d", h.Series.Labels(), h.Time, h.Start)
		if h.H != nil {
			fmt.Fprintf(&b, " int %s\n", h.H)
		} else {
			fmt.Fprintf(&b, " float %s\n", h.FH)
		}
	}
	for _, e := range s.Exemplars {
		fmt.Fprintf(&b, "exemplar %s %d %s %s\n", e.Series.Labels(), e.Time, printFloat(e.Value), e.Labels)
	}
	for _, m := range s.Metadata {
		fmt.Fprintf(&b, "metadata %q\n", m)
	}
	for _, one := range s.Gone {
		fmt.Fprintf(&b, "gone %s\n", one.Labels())
	}
	fmt.Fprintf(&b, "exposed %d kept %d added %d duplicates %d same %t", s.Exposed, s.Kept, s.Added, s.Duplicates, s.Same)
	if err != nil {
		b.WriteString("\nerror " + err.Error())
	}
	return b.String()
}

func printFloat(v float64) string {
	if math.IsNaN(v) {
		return fmt.Sprintf("%x", math.Float64bits(v))
	}
	return fmt.Sprint(v)
}

const (
	text0  = "text/plain; version=0.0.4; charset=utf-8"
	open1  = "application/openmetrics-text; version=1.0.0; charset=utf-8"
	proto1 = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
)

func reads(t *testing.T, r *Reader, contentType, body, want string) {
	t.Helper()
	s, err := r.Read([]byte(body), contentType)
	require.Equal(t, strings.TrimSpace(want), s.print(err))
}

func newReader(rules Rules) *Reader { return NewReader(ingest.NewHasher(), &rules) }
