package forward

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/internal/buffers"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// hedgeAfter is how long a coordinator may take, plus Options.Allowance, before another replica is tried as well.
	hedgeAfter = 750 * time.Millisecond
	// hedgeBusyAfter is the same for a coordinator that is storing other writes meanwhile.
	hedgeBusyAfter = 6 * time.Second
	// callTimeout is longer than a coordinator waits for its replicas, so that its own error is received.
	callTimeout = 15 * time.Second
)

var errClosed = errors.New("this node is shutting down")

var _ ingest.Forwarder = (*Forwarder)(nil)

// Forwarder is the receiving node's side: it sends each series to a coordinator. See the package documentation.
type Forwarder struct {
	opts     Options
	metrics  *metrics
	routes   atomic.Pointer[routes]
	suspects suspects
	gaps     recentGaps
	items    sync.Pool // of *[]item

	// Calls outlive the writes that started them, since their outcome says whether a coordinator has recovered.
	life   context.Context
	cancel context.CancelFunc
	calls  sync.WaitGroup
	// closing is held for reading while a call starts.
	closing sync.RWMutex
}

// New returns a Forwarder. It must be closed.
func New(opts Options) (*Forwarder, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if opts.Allowance == nil {
		opts.Allowance = func() time.Duration { return 0 }
	}
	f := &Forwarder{opts: opts}
	f.metrics = newMetrics(opts.Registerer, f.suspects.count)
	f.life, f.cancel = context.WithCancel(context.Background())
	f.items.New = func() any { return new([]item) }
	return f, nil
}

// Close cancels all calls, and waits for them. Later writes fail.
func (f *Forwarder) Close() {
	f.closing.Lock()
	f.cancel()
	f.closing.Unlock()
	f.calls.Wait()
}

// currentRoutes returns the routes of the current placement, nil if there is none.
func (f *Forwarder) currentRoutes() *routes {
	p := f.opts.Placements.Placement()
	if p == nil {
		return nil
	}
	r := f.routes.Load()
	if r == nil || r.placement != p {
		r = newRoutes(p, f.opts.Self)
		f.routes.Store(r)
		f.suspects.lastStored.Clear() // Nodes may have left.
	}
	return r
}

// Route implements ingest.Forwarder.
func (f *Forwarder) Route() func(series.Fingerprint) bool {
	if r := f.currentRoutes(); r != nil {
		return r.isRemote
	}
	return nil
}

// Forward implements ingest.Forwarder.
func (f *Forwarder) Forward(ctx context.Context, r *ingest.Remote) (ingest.Result, error) {
	buf := f.items.Get().(*[]item)
	var all outcome
	err := rounds(r, buf, func(round []item) error {
		items := make([]*item, len(round))
		for i := range round {
			items[i] = &round[i]
		}
		o := write{Forwarder: f, batch: r.Batch}.fanOut(ctx, items)
		all.add(o)
		return o.err
	})
	if cap(*buf) <= maxPooled {
		f.items.Put(buf)
	}
	if err != nil {
		return ingest.Result{}, err
	}
	for _, run := range all.refused {
		r.Batch.Runs[run].Refused = true
	}
	return all.result, nil
}

// reply is the result of a call.
type reply struct {
	stored
	err error
}

// call sends items to a coordinator in the background. The batch is not used after call has returned.
func (f *Forwarder) call(to placement.NodeID, epoch uint64, b *ingest.Batch, items []*item) <-chan reply {
	replied := make(chan reply, 1)
	msg := f.encode(epoch, b, items)
	f.metrics.bytes.Add(float64(len(*msg)))

	runs := countRuns(items)
	f.closing.RLock()
	defer f.closing.RUnlock()
	if f.life.Err() != nil {
		replied <- reply{err: errClosed}
		return replied
	}
	f.calls.Go(func() {
		ctx, cancel := context.WithTimeout(f.life, callTimeout)
		defer cancel()
		began := time.Now()
		var r reply
		response, err := f.opts.Call(ctx, to, *msg)
		r.err = err
		if err == nil {
			r.stored, r.err = decodeResponse(response, runs)
		}
		buffers.Put(msg)
		f.record(to, &r, time.Since(began))
		replied <- r
	})
	return replied
}

// record notes what a reply says about the coordinator and its replicas.
func (f *Forwarder) record(from placement.NodeID, r *reply, took time.Duration) {
	_, moved := errors.AsType[*movedError](r.err)
	switch {
	case r.err == nil:
		f.metrics.stored.Inc()
		f.gaps.add(r.gaps)
		f.suspects.lastStored.Store(from, time.Now())
	case moved:
		f.metrics.moved.Inc()
	default:
		f.metrics.failed.Inc()
	}
	if (r.err == nil || moved) && took < hedgeAfter+f.opts.Allowance() {
		f.suspects.clear(from)
	} else {
		f.suspects.add(from, probeInterval)
	}
}
