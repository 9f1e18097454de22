package querier

import (
	"time"

	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
)

// Apart returns an engine over the same nodes that has its own queues, so that its queries never keep those of e
// waiting. They share memory, metrics and the list of running queries. It has no cache, and must not be closed.
func (e *Engine) Apart() *Engine {
	a := e.share()
	a.queries = e.scheduler.NewQueueSet(scheduler.QueueSetOptions{MaxQueued: e.opts.MaxQueued})
	a.lookups = e.scheduler.NewQueueSet(scheduler.QueueSetOptions{MaxQueued: e.opts.MaxQueued})
	a.peerReads = e.scheduler.NewQueueSet(scheduler.QueueSetOptions{MaxQueued: e.opts.shortQueue})
	return a
}

// Over returns an engine that shares everything with e, queues included, but reads from other nodes. It has no cache,
// and must not be closed.
func (e *Engine) Over(c Cluster) *Engine {
	o := e.share()
	o.opts.Cluster, o.local = c, nil
	o.view = o.opts.view()
	o.fanout = fanout.New(fanout.Options{Reach: c.Reach, CatchUp: c.CatchUp})
	return o
}

// OnRestart sets a function that is called before a query that has waited for memory starts again. It must be set before the
// first query.
func (e *Engine) OnRestart(f func()) { e.onRestart = f }

// OnSlice sets a function that is called before each slice of a long range query. It must be set before the first query.
func (e *Engine) OnSlice(f func()) { e.onSlice = f }

// Timeout returns Options.Timeout.
func (e *Engine) Timeout() time.Duration { return e.opts.Timeout }

func (e *Engine) share() *Engine {
	return &Engine{
		opts: e.opts, promql: e.promql, parser: e.parser, view: e.view, fanout: e.fanout, local: e.local, helpers: e.helpers,
		scheduler: e.scheduler, memory: e.memory, queries: e.queries, lookups: e.lookups, peerReads: e.peerReads, peerMerges: e.peerMerges,
		watch: e.watch, running: e.running, metrics: e.metrics,
		forks: e.forks, own: e.own, pager: e.pager, sliceSizes: e.sliceSizes, expensive: e.expensive, blocks: e.blocks,
		narrowsJoins: e.narrowsJoins,
		active:       &activeFile{suspects: e.active.suspects}, // The slots of the file are for the queue of the first engine.
	}
}

// Serve returns a server that answers from a node within the limits of this engine.
func (e *Engine) Serve(n leaf.Node) *wire.Server {
	return wire.NewServer(wire.ServerOptions{Node: n, Limits: serving{e, e.peerReads}})
}
