package push_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// merge returns what a node without groups shows to a scraper, if other nodes have these texts.
func merge(t *testing.T, texts ...string) (merged string) {
	inWorld(t, Settings{}, func(w *world) {
		w.options = w.options.WithOtherNodes(texts...)
		w.restart()
		merged = w.scrape(nil)
	})
	return merged
}

// The groups of several nodes are exposed like those of one node.
func TestMerge(t *testing.T) {
	a := `# HELP a One.
# TYPE a gauge
a{instance="",job="1"} 1 1000
# TYPE b gauge
b{instance="",job="1"} 1 1000
c{instance="",job="1",x=" }"} 1 1000
c{instance="",job="2"} 1 1000
# TYPE s summary
s{instance="",job="1",quantile="0.5"} 1 1000
s_sum{instance="",job="1"} 1 1000
`
	b := `# TYPE a gauge
a{instance="",job="1"} 2 2000
a{instance="",job="2"} 3 1000
# TYPE b counter
b{instance="",job="2"} 1 1000
# TYPE "d.e" counter
{"d.e",instance="",job="2"} 1 1000
# TYPE s summary
s_sum{instance="",job="2"} 1 1000
`
	want := `# HELP a One.
# TYPE a gauge
a{instance="",job="1"} 2 2000
a{instance="",job="2"} 3 1000
b{instance="",job="1"} 1 1000
b{instance="",job="2"} 1 1000
c{instance="",job="1",x=" }"} 1 1000
c{instance="",job="2"} 1 1000
# TYPE s summary
s{instance="",job="1",quantile="0.5"} 1 1000
s_sum{instance="",job="1"} 1 1000
s_sum{instance="",job="2"} 1 1000
`
	got := merge(t, a, b)
	quoted := "# TYPE \"d.e\" counter\n{\"d.e\",instance=\"\",job=\"2\"} 1 1000\n"
	require.Contains(t, got, quoted)
	require.Equal(t, want, strings.Replace(got, quoted, "", 1))
	require.Equal(t, a, merge(t, a))
	require.Empty(t, merge(t, "", ""))
	parser := expfmt.NewTextParser(model.UTF8Validation)
	_, err := parser.TextToMetricFamilies(strings.NewReader(got))
	require.NoError(t, err)
}

// Two groups may have metrics with the same name and different types: neither is rejected, and the exposed text is
// valid.
func TestGroupsOfDifferentTypes(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", "/metrics/job/1", "# TYPE a gauge\na 1\n# TYPE b gauge\nb 1\n"))
		require.Equal(t, 200, w.push("PUT", "/metrics/job/2", "# TYPE a counter\na 2\n# TYPE b histogram\nb_bucket{le=\"1\"} 1\nb_bucket{le=\"+Inf\"} 1\nb_sum 1\nb_count 1\n"))
		text, err := w.Part(w.t.Context(), TextListing)
		require.NoError(t, err)
		require.NotContains(t, string(text), "# TYPE a")
		require.Contains(t, string(text), `a{instance="",job="2"} 2 `)
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(strings.NewReader(string(text)))
		require.NoError(t, err)
		require.Len(t, families["a"].GetMetric(), 2)
		_, err = w.Part(w.t.Context(), JSONListing)
		require.NoError(t, err)
	})
}

// get returns the response to a request with some headers.
func get(handler http.HandlerFunc, method string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "/metrics", nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	answer := httptest.NewRecorder()
	handler(answer, r)
	return answer
}

func TestTimestampsAreShownOnRequest(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", "/metrics/job/j", "a 1\n"))
		const line = `a{instance="",job="j"} 1`
		require.Contains(t, get(w.Metrics, "GET").Body.String(), line+"\n")
		require.Contains(t, get(w.Metrics, "GET", "X-Prometheus-Scrape-Timeout-Seconds", "10").Body.String(), line+"\n")
		require.Contains(t, w.scrape(nil), fmt.Sprintf("%s %d\n", line, w.begin.UnixMilli()))
		require.HTTPStatusCode(t, w.Metrics, "GET", "/metrics", url.Values{"timestamps": {"yes"}}, 400)

		part, err := w.Part(t.Context(), TextListing)
		require.NoError(t, err)
		require.Equal(t, w.scrape(nil), string(part))
		require.Empty(t, get(w.Metrics, "HEAD").Body.String())
	})
}

func TestListingsAreCompressed(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		for _, handler := range []http.HandlerFunc{w.Metrics, w.API} {
			plain := get(handler, "GET", "Accept-Encoding", "identity, gzip;q=0")
			require.Empty(t, plain.Header().Get("Content-Encoding"))

			compressed := get(handler, "GET", "Accept-Encoding", "br, gzip; q=0.5")
			require.Equal(t, "gzip", compressed.Header().Get("Content-Encoding"))
			r, err := gzip.NewReader(compressed.Body)
			require.NoError(t, err)
			text, err := io.ReadAll(r)
			require.NoError(t, err)
			require.Equal(t, plain.Body.String(), string(text))
		}
	})
}

// stalledClient takes nothing until it is closed, and then fails.
type stalledClient struct {
	*httptest.ResponseRecorder
	closed chan struct{}
}

func (c stalledClient) Write([]byte) (int, error) {
	<-c.closed
	return 0, io.ErrClosedPipe
}

func TestSlowClientHoldsNoGroup(t *testing.T) {
	inWorld(t, Settings{}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		client, aborted := stalledClient{httptest.NewRecorder(), make(chan struct{})}, make(chan any)
		go func() {
			defer func() { aborted <- recover() }()
			w.Metrics(client, httptest.NewRequest("GET", "/metrics", nil))
		}()
		synctest.Wait()

		require.Equal(t, 200, w.push("PUT", backup, "a 2\n"))
		close(client.closed)
		require.Equal(t, http.ErrAbortHandler, <-aborted)
	})
}

// budget is an account with a limit.
type budget struct{ left atomic.Int64 }

func (b *budget) Take(n int64, _ string) error {
	if b.left.Add(-n) < 0 {
		return errors.New("the limit is reached")
	}
	return nil
}

func (*budget) Close() {}

// A response takes less memory than its text. A node that lacks even that says so before it sends anything.
func TestLargeListing(t *testing.T) {
	testenv.NoRace(t)
	const jobs, series, memory = 200, 500, 14 << 20
	var account budget
	file, _, err := grouping.OpenFile(vfs.NewMem(), "")
	require.NoError(t, err)
	defer file.Close()
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(t, err)
	g, err := New(Options{
		Appender: takesAll{}, Intake: intake.New(limits, nil), Lists: file, Account: func(context.Context) Account { return &account },
	}, Settings{})
	require.NoError(t, err)
	for i := range jobs {
		answer := httptest.NewRecorder()
		g.ServeHTTP(answer, httptest.NewRequest("PUT", fmt.Sprint("/metrics/job/", i), bytes.NewReader(flinkText(series, i, 1))))
		require.Equal(t, 200, answer.Code)
	}

	account.left.Store(memory)
	answer := get(g.Metrics, "GET")
	require.Equal(t, 200, answer.Code)
	require.Greater(t, answer.Body.Len(), memory)
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(answer.Body) // It rejects a family with a second type.
	require.NoError(t, err)
	require.Len(t, families, series+2)
	for name, f := range families {
		require.Len(t, f.GetMetric(), jobs, name)
	}

	account.left.Store(memory / 10)
	require.Equal(t, http.StatusTooManyRequests, get(g.Metrics, "GET").Code)
}
