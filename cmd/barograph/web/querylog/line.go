package querylog

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/printable"
	"github.com/barograph-db/barograph/storage/scope"
)

// Longer texts are truncated, so that a few lines cannot fill the buffer.
const (
	maxQueryBytes = 64 << 10
	maxTextBytes  = 4 << 10
)

// Query is a query that has ended.
type Query struct {
	Text string
	// An instant query has equal times, and no step.
	Start, End time.Time
	Step       time.Duration
	// Stats may be nil.
	Stats *stats.Statistics
	Err   error
	// Client begins with the host and port of the client. Method is empty if the query is not from an HTTP request.
	Client, Method, Path string
	// Person, Dashboard, Panel and GrafanaRule are from Grafana's headers.
	Person, Dashboard, Panel, GrafanaRule string
	// Took is the whole duration. The other fields are those of querier.Cost.
	Took, Evaluated    time.Duration
	Samples, PeakBytes int64
}

type line struct {
	Time        time.Time          `json:"time"`
	Level       string             `json:"level"`
	Message     string             `json:"msg"`
	Params      params             `json:"params"`
	Error       string             `json:"error,omitempty"`
	Stats       stats.BuiltinStats `json:"stats"`
	HTTPRequest *httpRequest       `json:"httpRequest,omitempty"`
	RuleGroup   any                `json:"ruleGroup,omitempty"`
	User        string             `json:"user"`
	Tenant      string             `json:"tenant,omitempty"`
	Person      string             `json:"person,omitempty"`
	Dashboard   string             `json:"dashboard,omitempty"`
	Panel       string             `json:"panel,omitempty"`
	GrafanaRule string             `json:"grafanaRule,omitempty"`
	Cost        cost               `json:"cost"`
}

type cost struct {
	Duration  float64 `json:"duration"`
	Evaluated float64 `json:"evaluated"`
	Samples   int64   `json:"samples"`
	Bytes     int64   `json:"bytes"`
}

type params struct {
	End   string `json:"end"`
	Query string `json:"query"`
	Start string `json:"start"`
	Step  int64  `json:"step"` // in seconds
}

type httpRequest struct {
	ClientIP string `json:"clientIP"`
	Method   string `json:"method"`
	Path     string `json:"path"`
}

// encode returns the line of a query. The context has its user and, as in Prometheus, its rule group.
func encode(ctx context.Context, q Query, now time.Time) ([]byte, error) {
	const layout = "2006-01-02T15:04:05.000Z07:00"
	l := line{Time: now, Level: "INFO", Message: "promql query logged", Params: params{
		Query: excerpt.Head(q.Text, maxQueryBytes, "…"), Start: q.Start.UTC().Format(layout), End: q.End.UTC().Format(layout), Step: int64(q.Step / time.Second),
	}}
	if q.Err != nil {
		l.Error = excerpt.Head(q.Err.Error(), maxTextBytes, "…")
	}
	l.Stats = q.statistics()
	l.Person, l.Dashboard, l.Panel, l.GrafanaRule = q.Person, q.Dashboard, q.Panel, q.GrafanaRule
	l.Cost = cost{Duration: q.Took.Seconds(), Evaluated: q.Evaluated.Seconds(), Samples: q.Samples, Bytes: q.PeakBytes}
	if q.Method != "" {
		address, _, _ := strings.Cut(q.Client, " ")
		host, _, _ := net.SplitHostPort(address) // It stays empty if the address has no port.
		l.HTTPRequest = &httpRequest{ClientIP: host, Method: q.Method, Path: excerpt.Head(q.Path, maxTextBytes, "…")}
	}
	if origin, ok := ctx.Value(promql.QueryOrigin{}).(map[string]any); ok {
		l.RuleGroup = origin["ruleGroup"]
	}
	if u := scope.UserOf(ctx); u != nil {
		l.User, l.Tenant = u.Name, u.Tenant
	}
	var b bytes.Buffer
	enc := json.NewEncoder(printable.Writer{To: &b})
	enc.SetEscapeHTML(false) // Comparisons stay readable.
	err := enc.Encode(l)
	return b.Bytes(), err
}

// statistics returns the fields that Prometheus logs. A query that has failed has only its cost to fill them with.
func (q *Query) statistics() stats.BuiltinStats {
	if q.Stats != nil {
		all := stats.NewQueryStats(q.Stats).Builtin()
		if s := all.Samples; s != nil {
			s.TotalQueryableSamplesPerStep, s.SamplesReadPerStep = nil, nil
		}
		return all
	}

	samples := &stats.QuerySamples{TotalSamples: q.Samples, SamplesRead: q.Samples}
	all := stats.NewQueryStats(&stats.Statistics{Timers: stats.NewQueryTimers(), Samples: samples}).Builtin()
	all.Timings.ExecTotalTime = q.Took.Seconds()
	all.Timings.ExecQueueTime = (q.Took - q.Evaluated).Seconds()
	all.Timings.EvalTotalTime = q.Evaluated.Seconds()
	return all
}
