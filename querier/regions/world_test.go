package regions

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world has three regions in a simulated network: a on host a, b on hosts b1 and b2, and c on host c. Each has 10 series of the
// metrics up and load.
type world struct {
	t       *testing.T
	net     *simnet.Network
	regions map[string]*Regions                 // by host
	current map[string]*atomic.Pointer[Regions] // those that answer
	engines map[string]*querier.Engine
	waiting map[string]*atomic.Bool // by host
	stores  map[string]*store       // by region
}

// store calls a function before each selection, if it has one.
type store struct {
	queriertest.Mem
	before atomic.Pointer[func(series.Selector)]
}

func (s *store) onSelect(f func(series.Selector)) { s.before.Store(&f) }

func (s *store) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if f := s.before.Load(); f != nil {
		(*f)(sel)
	}
	return s.Mem.Select(ctx, sel)
}

var hosts = []struct{ host, region string }{{"a", "a"}, {"b1", "b"}, {"b2", "b"}, {"c", "c"}}

// inWorld runs a test in a bubble.
func inWorld(t *testing.T, opts querier.Options, test func(*world)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{
			t: t, net: simnet.New(1), regions: map[string]*Regions{}, current: map[string]*atomic.Pointer[Regions]{}, engines: map[string]*querier.Engine{}, stores: map[string]*store{},
			waiting: map[string]*atomic.Bool{},
		}
		w.net.DelayAll(20*time.Millisecond, 20*time.Millisecond)
		for _, h := range hosts {
			w.start(h.host, h.region, opts)
		}
		w.know("region")
		w.run("a")
		test(w)
	})
}

// know tells region a of all regions.
func (w *world) know(label string) {
	client := w.client("a")
	w.regions["a"].Set(label, []Region{
		{Name: "a", URLs: []string{"http://a:80"}, Client: client},
		{Name: "b", URLs: []string{"http://b1:80", "http://b2:80/"}, Client: client},
		{Name: "c", URLs: []string{"http://c:80"}, Client: client},
	})
}

// run probes other regions until the test ends.
func (w *world) run(host string) {
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	r := w.regions[host]
	go func() { done <- r.Run(ctx) }()
	w.t.Cleanup(func() {
		stop()
		require.NoError(w.t, <-done)
	})
}

func (w *world) client(host string) *http.Client {
	// A transport goes on dialling when nobody waits for the connection any more.
	ending, end := context.WithCancel(context.Background())
	transport := &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(ending, cancel)()
		return w.net.Host(host).Dial(ctx, addr)
	}}
	w.t.Cleanup(func() {
		end()
		transport.CloseIdleConnections()
	})
	return &http.Client{Transport: transport}
}

func (w *world) start(host, region string, opts querier.Options) {
	s := w.stores[region]
	if s == nil {
		s = &store{}
		w.stores[region] = s
		for i := range 10 {
			for _, name := range []string{"up", "load"} {
				ls := series.FromStrings("__name__", name, "i", fmt.Sprint(i))
				require.NoError(w.t, s.Write(context.Background(), []queriertest.Sample{{Labels: ls, T: now().UnixMilli(), V: 1}}))
			}
		}
	}
	e, err := querier.New(s, opts)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { require.NoError(w.t, e.Close()) })
	waiting, ruleTime := &atomic.Bool{}, now().UnixMilli()
	w.engines[host], w.waiting[host] = e, waiting
	w.regions[host] = New(Options{Engine: e.Apart(), Region: region, Waiting: func(at int64) bool { return at == ruleTime && waiting.Load() }})
	now := &atomic.Pointer[Regions]{}
	now.Store(w.regions[host])
	w.current[host] = now
	w.serve(host, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { now.Load().ServeHTTP(w, r) }))
}

// become has a host answer with other options from now on.
func (w *world) become(host string, until func() time.Time, promoted time.Time) {
	opts := w.regions[host].opts
	opts.Until, opts.Promoted = until, promoted
	w.current[host].Store(New(opts))
}

func (w *world) serve(host string, h http.Handler) {
	l, err := w.net.Host(host).Listen(context.Background(), ":80")
	require.NoError(w.t, err)
	var answering sync.WaitGroup
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answering.Add(1)
		defer answering.Done()
		h.ServeHTTP(w, r)
	})}
	done := make(chan error)
	go func() { done <- server.Serve(l) }()
	w.t.Cleanup(func() {
		_ = server.Close()
		<-done
		answering.Wait()
	})
}

// now is when all samples are from.
func now() time.Time { return time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) }

func (w *world) ask(names string, incomplete bool) *Request {
	q, err := w.regions["a"].Ask(names, incomplete)
	require.NoError(w.t, err)
	return q
}

// value evaluates an expression over all regions, and returns the only value, the warnings, and how long it took.
func (w *world) value(expr string) (float64, string, time.Duration) {
	q, begin := w.ask(All, true), time.Now()
	v, err := w.evaluate(q, expr)
	require.NoError(w.t, err)
	return v, fmt.Sprint(q.Warnings()), time.Since(begin)
}

func (w *world) evaluate(q *Request, expr string) (float64, error) {
	opts := querier.QueryOptions{Policy: (&wireRequest{incomplete: q.incomplete}).policy()}
	for {
		res, err := q.Instant(context.Background(), expr, now(), opts)
		again := q.Again()
		if err != nil && again {
			continue
		}
		if err != nil {
			return 0, q.Explain(err)
		}
		v, ok := res.Value.(promql.Vector)
		require.True(w.t, ok)
		res.Close()
		if again {
			continue
		}
		require.Len(w.t, v, 1)
		return v[0].F, nil
	}
}
