package scrape

import (
	"cmp"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// An exporter's own samples take the place of those of the report.
func TestExposedReportSeries(t *testing.T) {
	const (
		interval = 10 * time.Second
		fails    = "a response that can't be parsed"
	)
	// stamped stands for the response "up 0" with a timestamp that is so much later than the scrape.
	type stamped time.Duration

	for _, c := range []struct {
		name      string
		keys      string
		responses []any // of consecutive scrapes
		metric    string
		want      string
	}{
		{name: "repeated responses", responses: []any{"up 1", "up 0", "up 0", "up 0"}, want: "1@0 0@1 0@2 0@3"},
		{name: "it appears later", responses: []any{"x 1", "x 1", "x 1\nup 0", "x 1\nup 0"}, want: "1@0 1@1 0@2 0@3"},
		{name: "it disappears", responses: []any{"up 0", "x 1", "x 1"}, want: "0@0 1@1 1@2"},
		{name: "a failed scrape", responses: []any{"up 2", fails, "up 2", "up 2"}, want: "2@0 0@1 2@2 2@3"},
		{name: "an exceeded limit", keys: "sample_limit: 1", responses: []any{"up 2\nx 1"}, want: "0@0"},
		{name: "other labels", responses: []any{`up{db="a"} 0`}, want: "1@0"},
		{name: "renamed labels", responses: []any{`up{job="j",instance="a:1"} 0`}, want: "1@0"},
		{name: "honoured labels", keys: "honor_labels: true", responses: []any{`up{job="j",instance="a:1"} 0`}, want: "0@0"},
		{name: "another job", keys: "honor_labels: true", responses: []any{`up{job="other"} 0`}, want: "1@0"},
		{
			name: "relabeled to up", keys: "metric_relabel_configs: [{target_label: __name__, replacement: up}]",
			responses: []any{"db_up 0", "db_up 0"}, want: "0@0 0@1",
		},
		{
			name: "dropped", keys: "metric_relabel_configs: [{source_labels: [__name__], regex: up, action: drop}]",
			responses: []any{"up 0", "up 0"}, want: "1@0 1@1",
		},
		{name: "the timestamp of the scrape", responses: []any{stamped(0), stamped(0)}, want: "0@0 0@1"},
		{name: "an earlier timestamp", responses: []any{stamped(-time.Second)}, want: "0@-0.1 1@0"},
		{name: "a later timestamp", responses: []any{stamped(-time.Second), stamped(time.Second)}, want: "0@-0.1 1@0 0@1.1"},
		{name: "an ignored timestamp", keys: "honor_timestamps: false", responses: []any{stamped(-time.Second)}, want: "0@0"},
		{name: "another series", responses: []any{"scrape_duration_seconds 7"}, metric: "scrape_duration_seconds", want: "7@0"},
		{name: "the rest of the report", responses: []any{"up 0"}, metric: "scrape_samples_scraped", want: "1@0"},
		{
			name: "an extra series", keys: "extra_scrape_metrics: true",
			responses: []any{"scrape_timeout_seconds 3"}, metric: "scrape_timeout_seconds", want: "3@0",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, withKeys(c.keys))
				var scrapes atomic.Int32
				w.target("a:1", func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Content-Type", "text/plain; version=0.0.4")
					response := c.responses[scrapes.Add(1)-1]
					if offset, ok := response.(stamped); ok {
						response = fmt.Sprint("up 0 ", time.Now().Add(time.Duration(offset)).UnixMilli())
					}
					fmt.Fprintln(w, response)
				})
				time.Sleep(time.Duration(len(c.responses)) * interval)
				w.stop()
				require.Equal(t, c.want, w.store.of(cmp.Or(c.metric, "up"), "a:1"))
			})
		})
	}
}
