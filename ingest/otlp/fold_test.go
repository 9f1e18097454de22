//go:build !race

package otlp

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

var storedLabels = regexp.MustCompile(`^\{.*?__name__="(\w+)".*?(le="[^"]+")?\}`)

// deltasStored returns the samples of deltas, with only their metric and bound.
func (n *node) deltasStored() (lines []string) {
	for _, line := range n.text() {
		if strings.Contains(line, "__temporality__") {
			lines = append(lines, storedLabels.ReplaceAllString(line, "$1$2"))
		}
	}
	return lines
}

func TestDeltasOfOneRequestAreAddedUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const three, seven = `"asInt": 3`, `"asInt": 7`
		const buckets = `"count": 3, "sum": 4, "explicitBounds": [1], "bucketCounts": [1, 2]`
		orders := func(points ...string) string { return deltasOf("sum", "orders", points...) }
		pod := func(name string, metrics ...string) string { return podResource(name, library("", metrics...)) }
		request := func(metrics ...string) string { return resources(pod("a", metrics...)) }
		with := func(attributes ...string) string { return three + "," + stringAttributes(attributes...) }

		for name, c := range map[string]struct{ request, want, rejection string }{
			"equal points":         {request: request(orders(three, three, three)), want: "orders 9"},
			"two times":            {request: request(orders(three+","+secondsAgo(60), seven, three)), want: "orders 3, 10"},
			"two pods":             {request: resources(pod("a", orders(three)), pod("b", orders(seven))), want: "orders 10"},
			"two libraries":        {request: resources(podResource("a", library("x", orders(three)), library("y", orders(three)))), want: "orders 6"},
			"order of attributes":  {request: request(orders(with("a", "1", "b", "2"), with("b", "2", "a", "1"))), want: "orders 6"},
			"names of attributes":  {request: request(orders(with("a.b", "1"), with("a_b", "1"))), want: "orders 6"},
			"empty attribute":      {request: request(orders(with("a", ""), three)), want: "orders 6"},
			"overridden attribute": {request: request(orders(with("job", "x"), with("job", "y"))), want: "orders 6"},
			"names of metrics":     {request: request(deltasOf("sum", "a.b", three), deltasOf("sum", "a_b", three)), want: "a_b 6"},
			"other series":         {request: request(orders(with("a", "1"), with("a", "2"))), want: "orders 3; orders 3"},
			"classic histograms": {
				request: request(deltasOf("histogram", "h", buckets, buckets)),
				want:    `h_bucketle="+Inf" 6; h_bucketle="1" 2; h_count 6; h_sum 8`,
			},
			"other bounds": {
				request: request(deltasOf("histogram", "h", buckets, strings.Replace(buckets, "[1]", "[2]", 1))),
				want:    `h_bucketle="+Inf" 3; h_bucketle="1" 1; h_count 3; h_sum 4`, rejection: "their types or buckets differ",
			},
			"native histograms": {
				request: request(deltasOf("exponentialHistogram", "h",
					`"count": 1, "sum": 2, "scale": 0, "positive": {"bucketCounts": [1]}`,
					`"count": 3, "sum": 7, "scale": 1, "positive": {"offset": 1, "bucketCounts": [1, 2]}`)),
				want: "h {count:4, sum:9, (1,2]:2, (2,4]:2}",
			},
		} {
			n := newNode(t, limit.Options{})
			for range 2 { // A retry stores the same values.
				clear(n.samples)
				w := n.post(c.request)
				require.Equal(t, http.StatusOK, w.Code, name)
				require.Equal(t, c.want, strings.Join(n.deltasStored(), "; "), name)
				require.NotContains(t, w.Body.String(), "is lost", name)
				require.Equal(t, c.rejection != "", strings.Contains(w.Body.String(), `"rejectedDataPoints":"1"`), name)
				require.Contains(t, w.Body.String(), c.rejection, name)
			}
		}
	})
}
