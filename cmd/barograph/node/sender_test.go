package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"
)

// stubborn is a client that sends scrapes in order. Like vmagent, it retries a request until the answer is 2xx, 400,
// 409 or 415. Grafana Alloy retries 429 and 5xx, and so does Prometheus with retry_on_http_429.
type stubborn struct {
	*running
	queue [][]prompb.TimeSeries
}

func (s *stubborn) scrape(at int64, series ...string) {
	var q []prompb.TimeSeries
	for _, text := range series {
		labels := []prompb.Label{{Name: "__name__", Value: text}}
		if name, pair, ok := strings.Cut(text, " of "); ok {
			labels = []prompb.Label{{Name: "__name__", Value: name}, {Name: "__replica__", Value: "a"}, {Name: "cluster", Value: pair}}
		}
		q = append(q, prompb.TimeSeries{Labels: labels, Samples: []prompb.Sample{{Value: 1, Timestamp: at}}})
	}
	s.queue = append(s.queue, q)
}

// send sends the oldest scrape, and reports whether the client will not retry it.
func (s *stubborn) send() (answer string, done bool) {
	body, err := (&prompb.WriteRequest{Timeseries: s.queue[0]}).Marshal()
	require.NoError(s.t, err)
	resp, text := s.do(http.MethodPost, "/api/v1/write", string(snappy.Encode(nil, body)), "Content-Encoding", "snappy")
	switch resp.StatusCode {
	case http.StatusNoContent, http.StatusBadRequest, http.StatusConflict, http.StatusUnsupportedMediaType:
		s.queue = s.queue[1:]
		return fmt.Sprint(resp.StatusCode, " ", text), true
	}
	return fmt.Sprint(resp.StatusCode, " ", text), false
}

// When a node is at a limit, it still stores samples of known series. New series in the same request do not block the
// client.
func TestSendersGoOnAtALimit(t *testing.T) {
	for name, c := range map[string]struct {
		limits        string
		known, scrape string // a known series beside the constant one, and a new series for each scrape
		id            string
	}{
		"active series": {"limits: {active_series: 2}", "", "new_%d", "err-barograph-too-many-series"},
		"HA pairs":      {"ha: {enabled: true, max_clusters: 1}", "x of known", "x of new_%d", "err-barograph-too-many-ha-pairs"},
		"label length":  {"limits: {label_value_bytes: 10}", "", "much_too_long_%d", "err-barograph-label-value-too-long"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &stubborn{running: start(t, testConfig(t, "barograph: {self_scrape: {enabled: false}, "+c.limits+"}"))}
			constant := []string{"constant", "other"}
			if c.known != "" {
				constant = []string{"constant", c.known}
			}
			at := time.Now().UnixMilli()
			s.scrape(at, constant...)
			answer, done := s.send()
			require.True(t, done, answer)
			const scrapes = 5
			for i := 1; i <= scrapes; i++ {
				s.scrape(at+int64(i), append([]string{fmt.Sprintf(c.scrape, i)}, constant...)...)
			}
			for range scrapes {
				answer, done = s.send()
				require.True(t, done, "the client would retry this request forever: %s", answer)
				require.Contains(t, answer, c.id)
			}
			_, text := s.do(http.MethodGet, "/api/v1/query?query=%7B__name__!%3D%22%22%7D[1m]&time="+fmt.Sprint(at/1000+2), "")
			require.Equal(t, len(constant), strings.Count(text, `"metric"`), text)
			require.Equal(t, len(constant)*(scrapes+1), strings.Count(text, `,"1"]`), text)
		})
	}
}
