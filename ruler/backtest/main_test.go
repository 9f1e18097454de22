package backtest_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/backtest"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/scope"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	engine = promql.NewEngine(promql.EngineOpts{
		MaxSamples: 1e7, Timeout: time.Hour, LookbackDelta: time.Minute, EnableAtModifier: true, EnableNegativeOffset: true,
	})
	shop = &scope.User{Name: "shop", Scope: scope.New(labels.FromStrings("team", "shop"), nil)}
)

// store has series in memory.
type store []promql.Series

type seriesSet struct {
	rest []promstorage.Series
	at   promstorage.Series
}

func (s *seriesSet) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.at, s.rest = s.rest[0], s.rest[1:]
	return true
}
func (s *seriesSet) At() promstorage.Series          { return s.at }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }

func (s store) selectSeries(_ bool, hints *promstorage.SelectHints, ms ...*labels.Matcher) promstorage.SeriesSet {
	set := &seriesSet{}
	for _, one := range s {
		if !slices.ContainsFunc(ms, func(m *labels.Matcher) bool { return !m.Matches(one.Metric.Get(m.Name)) }) {
			from, _ := slices.BinarySearchFunc(one.Floats, hints.Start, func(p promql.FPoint, t int64) int { return int(p.T - t) })
			to, _ := slices.BinarySearchFunc(one.Floats, hints.End+1, func(p promql.FPoint, t int64) int { return int(p.T - t) })
			one.Floats = one.Floats[from:to]
			set.rest = append(set.rest, promql.NewStorageSeries(one))
		}
	}
	return set
}

// query evaluates with Prometheus' engine.
func (s store) query(ctx context.Context, q backtest.Query) (_ backtest.Result, err error) {
	source := &promstorage.MockQueryable{MockQuerier: &promstorage.MockQuerier{SelectMockFunction: s.selectSeries}}
	var query promql.Query
	if q.Start == q.End {
		query, err = engine.NewInstantQuery(ctx, source, nil, q.Expr, time.UnixMilli(q.Start))
	} else {
		query, err = engine.NewRangeQuery(ctx, source, nil, q.Expr, time.UnixMilli(q.Start), time.UnixMilli(q.End), time.Duration(q.Step)*time.Millisecond)
	}
	if err != nil {
		return backtest.Result{}, err
	}
	res := query.Exec(ctx)
	if res.Err != nil {
		query.Close()
		return backtest.Result{}, &backtest.EvalError{Err: res.Err}
	}
	return backtest.Result{Value: res.Value, Close: query.Close}, nil
}

// fixture is a handler whose ruler fails the test if it queries, writes or notifies.
type fixture struct {
	*backtest.Handler
	t        *testing.T
	ruler    *ruler.Ruler
	registry *prometheus.Registry
	room     atomic.Int64 // bytes left in the memory account
}

func (f *fixture) Take(n int64) error {
	if n > f.room.Load() {
		return errors.New("the account is full")
	}
	f.room.Add(-n)
	return nil
}

func (f *fixture) Give(n int64) { f.room.Add(n) }

// These methods implement ruler.Limits. Uploads have no limits.
func (*fixture) UploadAccount(context.Context) (rules.Account, func()) { return nil, func() {} }
func (f *fixture) AlertAccount(context.Context, bool) alert.Account    { return f }
func (*fixture) MarkCheap(ctx context.Context) context.Context         { return ctx }

// oneNode is the part of a cluster that the rule API uses. It commits commands at once.
type oneNode struct {
	ruler.Cluster
	ledger *ledger.State
}

func (oneNode) Members() []assign.Member { return nil }
func (oneNode) Changed() <-chan struct{} { return nil }

func (n oneNode) Propose(_ context.Context, command []byte) ([]byte, error) {
	return n.ledger.Apply(command), nil
}

func newFixture(t *testing.T, opts backtest.Options) *fixture {
	t.Helper()
	state, f := ledger.New(), &fixture{t: t, registry: prometheus.NewRegistry()}
	f.room.Store(1 << 30)
	r, err := ruler.New(ruler.Options{
		Self: "n1", Ledger: state, Cluster: oneNode{ledger: state}, Limits: f,
		User: func(owner string) (*scope.User, bool) { return shop, owner == shop.Name },
		Queries: ruler.QueryFunc(func(context.Context, string, int64) (promql.Vector, error) {
			t.Error("the backtest has queried as a rule")
			return nil, nil
		}),
		Append: func(context.Context, []ruler.Sample) error {
			t.Error("the backtest has written samples")
			return nil
		},
		Notify: func([]ruler.Notice) { t.Error("the backtest has sent alerts") },
	}, ruler.Settings{})
	require.NoError(t, err)
	f.ruler = r
	opts.Ruler, opts.Registerer = r, f.registry
	if opts.Query == nil {
		opts.Query = store{}.query
	}
	f.Handler = backtest.New(opts)
	return f
}

type period struct {
	State            string
	Start, End       float64
	Earlier, Ongoing bool
}

type failure struct {
	Start, End float64
	Error      string
}

// response is the last line of a response.
type response struct {
	code            int
	lines           []string
	Status, Error   string
	Warnings, Infos []string
	Data            struct {
		End                            float64
		Evaluations, FailedEvaluations int
		Downsampled, Truncated         bool
		Failures                       []failure
		Alerts                         []struct {
			Labels  map[string]string
			Periods []period
		}
	}
}

// post sends parameters that are separated by "&", and not escaped.
func (f *fixture) post(ctx context.Context, params string) (res response) {
	f.t.Helper()
	form := url.Values{}
	for param := range strings.SplitSeq(params, "&") {
		name, value, _ := strings.Cut(param, "=")
		form.Add(name, value)
	}
	req, w := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", strings.NewReader(form.Encode())), httptest.NewRecorder()
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	f.ServeHTTP(w, req)
	res.code, res.lines = w.Code, strings.Split(strings.TrimSpace(w.Body.String()), "\n")
	require.NoError(f.t, json.Unmarshal([]byte(res.lines[len(res.lines)-1]), &res))
	return res
}

// run is post for a backtest that must succeed.
func (f *fixture) run(params string) response {
	f.t.Helper()
	res := f.post(f.t.Context(), params)
	require.Equal(f.t, "success", res.Status, res.Error)
	return res
}

// metric returns a value of a metric, with its outcome if it has one.
func (f *fixture) metric(name, outcome string) float64 {
	families, err := f.registry.Gather()
	require.NoError(f.t, err)
	for _, family := range families {
		for _, m := range family.Metric {
			if family.GetName() == "barograph_backtest_"+name && (outcome == "" || m.Label[0].GetValue() == outcome) {
				return m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	f.t.Fatalf("there is no metric %s", name)
	return 0
}
