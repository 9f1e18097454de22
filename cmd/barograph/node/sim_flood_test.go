package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/ingest/replication/gather"
	"github.com/barograph-db/barograph/storage/frame"
)

// An overloaded simulation is a real one scaled down: requests, the window and the speed of the store are all about a
// twentieth of the real ones.
const (
	simSampleCost  = 100 * time.Microsecond
	simWindow      = 3000
	simSlowSync    = 600 * time.Millisecond
	floodSeries    = 20
	floodSamples   = 100 // in a request
	sendersPerNode = 150
)

// overloads reports whether overload and slow disks are among the faults of a seed.
func overloads(seed uint64) bool { return seed%7 != 0 && seed%7%2 == 0 }

// simStore makes a node's storage cost simulated time, on one core.
type simStore struct {
	core    chan struct{}
	slow    atomic.Bool  // a sync takes simSlowSync
	samples atomic.Int64 // appended so far

	mu     sync.Mutex
	synced time.Time // the end of the last slow sync that is scheduled
}

func (s *simStore) wrap(next gather.Store) gather.Store {
	return func(ctx context.Context, f *frame.Frame, applied func()) ([]frame.Rejected, error) {
		s.core <- struct{}{}
		time.Sleep(time.Duration(f.Samples()) * simSampleCost)
		<-s.core
		s.samples.Add(int64(f.Samples()))
		rejected, err := next(ctx, f, applied)
		if s.slow.Load() {
			sleepUntil(s.nextSync())
		}
		return rejected, err
	}
}

// nextSync returns the end of the first sync that begins from now on.
func (s *simStore) nextSync() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch now := time.Now(); {
	case now.After(s.synced):
		s.synced = now.Add(simSlowSync)
	case s.synced.Sub(now) < simSlowSync:
		s.synced = s.synced.Add(simSlowSync)
	}
	return s.synced
}

// flood is a crowd of senders that replay a backlog. Like a shard of Prometheus' queue, each has its own series and one request
// in flight, which it repeats until it is acknowledged.
type flood struct {
	*fleet
	acked   []int // requests, by sender
	samples atomic.Int64
	cancel  context.CancelFunc // nil while no sender runs
	senders sync.WaitGroup
}

// newFlood gives the nodes, of which none has started, a store that costs time.
func (f *fleet) newFlood() *flood {
	for _, n := range f.nodes {
		n.store = &simStore{core: make(chan struct{}, 1)}
		n.cfg.wrapStore, n.cfg.window = n.store.wrap, simWindow
	}
	return &flood{fleet: f, acked: make([]int, sendersPerNode*len(f.nodes))}
}

// start starts so many senders for each node.
func (f *flood) start(perNode int) {
	var ctx context.Context
	ctx, f.cancel = context.WithCancel(context.Background())
	nodes := f.nodes
	for i := range perNode * len(nodes) {
		f.senders.Go(func() {
			for f.deliver(ctx, nodes, i, f.request(i)) {
				f.acked[i]++
				f.samples.Add(floodSamples)
			}
		})
	}
}

func (f *flood) stop() {
	if f.cancel != nil {
		f.cancel()
		f.senders.Wait()
		f.cancel = nil
	}
}

// request returns the next request of a sender.
func (f *flood) request(sender int) *prompb.WriteRequest {
	const perSeries = floodSamples / floodSeries
	req := &prompb.WriteRequest{}
	first := f.began.Add(-10*time.Minute).UnixMilli() + int64(f.acked[sender]*perSeries)
	for i := range floodSeries {
		s := prompb.TimeSeries{Labels: []prompb.Label{
			{Name: "__name__", Value: "flood"}, {Name: "i", Value: strconv.Itoa(i)}, {Name: "sender", Value: strconv.Itoa(sender)},
		}}
		for k := range int64(perSeries) {
			s.Samples = append(s.Samples, prompb.Sample{Timestamp: first + k, Value: 1})
		}
		req.Timeseries = append(req.Timeseries, s)
	}
	return req
}

// deliver sends a request to the first node that runs, from a number on, and retries it as Prometheus does. It returns false if
// ctx ends first.
func (f *fleet) deliver(ctx context.Context, nodes []*simNode, to int, req *prompb.WriteRequest) bool {
	raw, err := req.Marshal()
	if err != nil {
		f.fail("%v", err)
	}
	body := snappy.Encode(nil, raw)
	for backoff := 30 * time.Millisecond; ctx.Err() == nil; backoff = min(2*backoff, 5*time.Second) {
		n, wait := nodes[to%len(nodes)], backoff
		if p := n.running(); p == nil {
			to++
		} else {
			attempt, cancel := context.WithTimeout(ctx, 30*time.Second)
			w := p.do(attempt, http.MethodPost, "/api/v1/write", bytes.NewReader(body))
			cancel()
			seconds, err := strconv.Atoi(w.Header().Get("Retry-After"))
			switch {
			case !n.runs(p):
			case w.Code == http.StatusNoContent:
				return true
			case w.Code != http.StatusServiceUnavailable || err != nil:
				f.fail("%s answers a valid write with %d and Retry-After %q: %s", n.name, w.Code, w.Header().Get("Retry-After"), w.Body)
				return false
			default:
				wait = time.Duration(seconds) * time.Second
			}
		}
		pause(ctx, wait)
	}
	return false
}

// verify checks that the cluster has the acknowledged requests of each sender, and at most one more.
func (f *flood) verify() {
	form := url.Values{"query": {"sum by (sender) (count_over_time(flood[1d]))"}}
	w := f.nodes[0].running().do(context.Background(), http.MethodGet, "/api/v1/query?"+form.Encode(), nil)
	var a struct {
		Data struct {
			Result []struct {
				Metric struct{ Sender string }
				Value  [2]any
			}
		}
	}
	if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil || w.Code != http.StatusOK {
		f.fail("count the backlog: %d %s", w.Code, w.Body)
	}
	stored := map[string]int{}
	for _, s := range a.Data.Result {
		stored[s.Metric.Sender], _ = strconv.Atoi(fmt.Sprint(s.Value[1]))
	}
	for sender, requests := range f.acked {
		if n := stored[strconv.Itoa(sender)]; n < requests*floodSamples || n > (requests+1)*floodSamples {
			f.fail("sender %d has %d acknowledged samples, but %d are stored", sender, requests*floodSamples, n)
			return
		}
	}
	f.note("all %d acknowledged samples of the backlog are stored", f.samples.Load())
}

// overload has far more senders replay a backlog than the nodes can serve.
func (m *simulation) overload() func() {
	if m.flood.cancel != nil {
		return nil
	}
	m.note("FAULT: overload")
	m.flood.start(sendersPerNode / 3)
	return func() {
		m.flood.stop()
		m.note("the overload is over")
	}
}

// slowDisk makes the syncs of one node's write-ahead log slow.
func (m *simulation) slowDisk() func() {
	n := m.some(1)[0]
	m.note("FAULT: %s's disk is slow", n.name)
	n.store.slow.Store(true)
	return func() {
		m.note("%s's disk is fast", n.name)
		n.store.slow.Store(false)
	}
}
