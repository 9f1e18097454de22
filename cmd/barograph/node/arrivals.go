package node

import (
	"context"
	"encoding/json"
	"iter"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ruler/arrival"
)

// arrivals records the samples that arrive at this node, for the rules of all nodes.
type arrivals struct {
	*arrival.Log
	late prometheus.Histogram
}

// history is the age from which on a batch counts as imported history.
const history = time.Hour

func newArrivals(c config.RulesFlags, reg prometheus.Registerer) *arrivals {
	grace := time.Duration(c.Grace)
	return &arrivals{
		Log: arrival.NewLog(time.Now().UnixMilli(), max(2*grace, grace+time.Minute), max(time.Duration(c.CatchUp), time.Hour)),
		late: promauto.With(reg).NewHistogram(prometheus.HistogramOpts{
			Name:    "barograph_ingest_sample_lateness_seconds",
			Help:    "Delay between the newest timestamp of a batch from a sender and its arrival. Rules wait 8 s for samples. Batches older than an hour do not count.",
			Buckets: []float64{0.5, 1, 2, 4, 8, 15, 30, 60, 120, 300, 900, 3600},
		}),
	}
}

// over returns an appender that records whether writes succeed: those of clients and the node's own.
func (a *arrivals) over(next ingest.Appender) ingest.Appender { return tried{a, next} }

type tried struct {
	log  *arrivals
	next ingest.Appender
}

// Append implements ingest.Appender.
func (t tried) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	r, err := t.next.Append(ctx, b)
	switch {
	case err == nil:
		t.log.Took(time.Now().UnixMilli(), true)
	case ctx.Err() == nil && ingest.AsError(err).Reason == ingest.StoreUnavailable:
		t.log.Took(time.Now().UnixMilli(), false)
	}
	return r, err
}

// outside returns an appender that records the samples of clients.
func (a *arrivals) outside(next ingest.Appender) ingest.Appender { return incoming{a, next} }

type incoming struct {
	log  *arrivals
	next ingest.Appender
}

// Append implements ingest.Appender. It records only the newest timestamp of a batch, except shortly after the node's
// start.
func (s incoming) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	if b.Samples() > 0 {
		now, newest := time.Now().UnixMilli(), newestOf(b)
		s.log.Came(now, newest, timesOf(b))
		if late := time.Duration(now-newest) * time.Millisecond; late < history {
			s.log.late.Observe(max(0, late.Seconds()))
		}
	}
	return s.next.Append(ctx, b)
}

func newestOf(b *ingest.Batch) (newest int64) {
	for _, t := range b.Times {
		newest = max(newest, t)
	}
	for i := range b.Histograms {
		newest = max(newest, b.Histograms[i].T)
	}
	return newest
}

// timesOf returns the timestamps of all samples, in pieces.
func timesOf(b *ingest.Batch) iter.Seq[[]int64] {
	return func(yield func([]int64) bool) {
		if !yield(b.Times) {
			return
		}
		for i := range b.Histograms {
			if !yield([]int64{b.Histograms[i].T}) {
				return
			}
		}
	}
}

const (
	// arrivalsMethod asks a node for the samples that have arrived at it.
	arrivalsMethod = "rules.Arrivals"
	// arrivalsTime is the timeout for the answer.
	arrivalsTime = time.Second
)

// span is the requested time range of samples: those after From, up to To.
type span struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// serveArrivals registers the method for other nodes.
func (r *member) serveArrivals(log *arrival.Log) {
	r.cluster.Handle(rpc.Method{Name: arrivalsMethod, MaxMessage: 1 << 10}, rpc.Unary(func(_ context.Context, _ rpc.Identity, req []byte) ([]byte, error) {
		var s span
		if err := json.Unmarshal(req, &s); err != nil {
			return nil, &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		return json.Marshal(log.Report(time.Now().UnixMilli(), s.From, s.To))
	}))
}

// arrivals asks all other living nodes, and reports whether all of them have answered.
func (r *member) arrivals(ctx context.Context, from, to int64) (reports []arrival.Report, all bool) {
	p := r.cluster.Placement()
	if p == nil {
		return nil, false
	}
	req, err := json.Marshal(span{from, to})
	if err != nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, arrivalsTime)
	defer cancel()
	var mu sync.Mutex
	var asked sync.WaitGroup
	living := 0
	for _, n := range p.Nodes {
		if n.ID == r.cluster.Self() || !r.cluster.Alive(n.ID) {
			continue
		}
		living++
		asked.Go(func() {
			if report, err := r.askArrivals(ctx, n.ID, req); err == nil {
				mu.Lock()
				defer mu.Unlock()
				reports = append(reports, report)
			}
		})
	}
	asked.Wait()
	return reports, len(reports) == living
}

func (r *member) askArrivals(ctx context.Context, id placement.NodeID, req []byte) (report arrival.Report, err error) {
	answer, err := r.cluster.Call(ctx, id, arrivalsMethod, req)
	if err != nil {
		return report, err
	}
	return report, json.Unmarshal(answer, &report)
}
