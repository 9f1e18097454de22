package bulk

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/replication/quorum"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (

	// importTimeout limits one import. A replica may have to wait until it has sealed a day.
	importTimeout = 10 * time.Minute
	// storePatience is how long the other replicas get after a quorum has stored the samples. It is long, because a replica
	// that misses an import has to repair its whole time range.
	storePatience = 20 * time.Second
	// lossTimeout limits the recording of a loss, and lossPatience is how long the other nodes get after a quorum.
	lossTimeout  = 20 * time.Second
	lossPatience = 2 * time.Second
	// maxAttempts is how often an import is tried while placements or deletions overtake it.
	maxAttempts = 4
	// maxNamedNodes is the number of failed nodes that an error describes.
	maxNamedNodes = 3
)

var (
	errDown     = errors.New("the node is down")
	errTooSlow  = errors.New("the node has not responded in time")
	errNoQuorum = errors.New("too many other nodes have failed")
	// errOvertaken means that the import must be repeated with a newer placement, or after a newer deletion.
	errOvertaken = errors.New("the placement has changed, or samples were deleted, during the import")
)

// Cluster is the cluster half of imports: it sends series to their replicas, and stores those that other nodes send. It is
// safe for concurrent use.
type Cluster struct {
	opts    ClusterOptions
	peers   peers.Peers
	member  Member
	metrics *clusterMetrics
	storing slots
}

// NewCluster registers the methods for other nodes.
func NewCluster(opts ClusterOptions) *Cluster {
	c := &Cluster{opts: opts, peers: opts.Peers, member: opts.Member, metrics: newClusterMetrics(opts.Registerer), storing: make(slots, maxStores)}
	if c.member == nil {
		joined := make(chan struct{})
		close(joined)
		c.member = standalone{joined}
	}
	c.peers.Handle(rpc.Method{Name: storeMethod, Class: rpc.Bulk, MaxMessage: bundle.MaxBytes}, c.serveStore)
	c.peers.Handle(rpc.Method{Name: lossMethod}, rpc.Unary(c.serveLoss))
	c.peers.Handle(rpc.Method{Name: sizeMethod}, peers.ServeJSON(c.serveSize))
	return c
}

// Import stores series from a trusted source, with the guarantees of a request to the endpoint. They must be sorted by
// series.Compare, and should have no more than a few bundles' worth of data. All nodes must support it.
func (c *Cluster) Import(ctx context.Context, all []chunk.Series) error {
	return c.replicate(ctx, &payload{series: all, take: func(int64) error { return nil }, maxMemory: c.opts.Limits.Options().DecodedBytes / 2})
}

// checksImports reports whether every node that may get a request understands receivedHeader, and counts conflicts.
func (c *Cluster) checksImports() bool {
	return c.opts.Member == nil || c.peers.AllSupport(protocol.CheckedImports)
}

// payload is what one request imports.
type payload struct {
	series  []chunk.Series          // sorted and valid
	encoded []byte                  // the series as one bundle, or nil
	take    func(bytes int64) error // accounts for the bundles of the replicas
	// maxMemory is the estimated memory at which a replica's bundle ends, or 0 if the series have been decoded within the limits.
	maxMemory int64

	// leftOut is set once a quorum has stored the series.
	leftOut leftOut
}

// replicate returns nil when a quorum of each shard has the series, and all other replicas have a durable gap.
func (c *Cluster) replicate(ctx context.Context, p *payload) (err error) {
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	deletion := uint64(0)
	for n := 1; ; n++ {
		now := c.peers.Placement()
		a := attempt{Cluster: c, table: quorum.New(now), order: order{epoch: now.Epoch, deletion: max(deletion, c.member.LastDeletion())}}
		if err = a.run(ctx, p); !errors.Is(err, errOvertaken) || n == maxAttempts {
			return err
		}
		c.metrics.retries.Inc()
		deletion = a.newerDeletion
	}
}

// attempt is one attempt at an import, with one placement. Nodes are numbered as in that placement.
type attempt struct {
	*Cluster
	table *quorum.Table
	order order
	// newerDeletion is the last deletion that a replica has reported, if it is later than that of the order.
	newerDeletion uint64
}

func (a *attempt) id(node uint16) placement.NodeID { return a.table.Placement().Nodes[node].ID }

func (a *attempt) run(ctx context.Context, p *payload) error {
	shares, groups := a.split(p.series)
	bundles, err := a.encode(shares, p)
	if err != nil {
		return err
	}
	left := make([]leftOut, len(shares)) // by node
	failed, err := a.fanOut(ctx, groups, storePatience, func(ctx context.Context, node uint16) error {
		left[node] = leftOut{}
		if a.id(node) == a.peers.Self() {
			return a.storeLocal(ctx, a.order, left[node], func() ([]chunk.Series, error) { return shares[node], nil })
		}
		for _, b := range bundles[node] {
			if err := a.storeRemote(ctx, a.id(node), a.order, b, left[node]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("store the chunks: %w", err)
	}

	p.leftOut = leftOut{}
	for _, ofNode := range left {
		p.leftOut.mergeReplica(ofNode)
	}
	if len(failed) == 0 {
		return nil
	}
	span := spanOf(p.series)
	if err := a.recordLosses(ctx, groups, failed, span); err != nil {
		return fmt.Errorf("record that a replica has missed the chunks: %w", err)
	}
	a.metrics.missed.Add(float64(len(failed)))
	for _, f := range failed {
		if !errors.Is(f.err, errDown) {
			a.opts.Logger.Warn("A replica has missed an import; repair copies the samples from the other replicas",
				"node", a.table.Name(f.node), "from", formatTime(span.Mint), "to", formatTime(span.Maxt), "err", f.err)
		}
	}
	return nil
}

// split returns the series of each node, and the groups of shards that have any.
func (a *attempt) split(all []chunk.Series) (shares [][]chunk.Series, groups []uint16) {
	p := a.table.Placement()
	counts, used := make([]int, len(p.Nodes)), make([]bool, a.table.Groups())
	for _, s := range all {
		g := a.table.Group(s.Fingerprint.Shard(p.Bits))
		if !used[g] {
			used[g], groups = true, append(groups, g)
		}
		for _, node := range a.table.Nodes(g) {
			counts[node]++
		}
	}
	shares = make([][]chunk.Series, len(p.Nodes))
	for node, n := range counts {
		if shares[node] = all; n < len(all) {
			shares[node] = make([]chunk.Series, 0, n)
		}
	}
	for _, s := range all {
		for _, node := range a.table.Nodes(a.table.Group(s.Fingerprint.Shard(p.Bits))) {
			if counts[node] < len(all) {
				shares[node] = append(shares[node], s)
			}
		}
	}
	return shares, groups
}

// encode returns the bundles for each other node. Nodes that get all series share theirs.
func (a *attempt) encode(shares [][]chunk.Series, p *payload) ([][][]byte, error) {
	var whole [][]byte
	if p.encoded != nil {
		whole = [][]byte{p.encoded}
	}
	var w bundle.Writer
	full := func(content int64) bool { return p.maxMemory > 0 && 4*content+8*w.Samples() >= p.maxMemory }
	bundles := make([][][]byte, len(shares))
	for node, share := range shares {
		all := len(share) == len(p.series)
		if a.id(uint16(node)) == a.peers.Self() {
			continue
		}
		if all && whole != nil {
			bundles[node] = whole
			continue
		}
		if err := pack(&w, share, full, func(body []byte, _ []chunk.Series, _ int64) error {
			bundles[node] = append(bundles[node], body)
			return p.take(int64(cap(body)))
		}); err != nil {
			return nil, err
		}
		if all {
			whole = bundles[node]
		}
	}
	return bundles, nil
}

// recordLosses has the replicas that share a group of the import with a failed node record its gap.
func (a *attempt) recordLosses(ctx context.Context, groups []uint16, failed []outcome, span series.Span) error {
	var affected []uint16
	lacking := map[uint16][]placement.NodeID{} // by the node that records them
	for _, g := range groups {
		nodes, some := a.table.Nodes(g), false
		for _, f := range failed {
			if !slices.Contains(nodes, f.node) {
				continue
			}
			some = true
			for _, node := range nodes {
				if !slices.Contains(lacking[node], a.id(f.node)) {
					lacking[node] = append(lacking[node], a.id(f.node))
				}
			}
		}
		if some {
			affected = append(affected, g)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, lossTimeout)
	defer cancel()
	_, err := a.fanOut(ctx, affected, lossPatience, func(ctx context.Context, node uint16) error {
		l := loss{epoch: a.order.epoch, span: span, nodes: lacking[node]}
		if a.id(node) == a.peers.Self() {
			return a.recordLocal(ctx, a.peers.Self(), l)
		}
		return a.recordRemote(ctx, a.id(node), l)
	})
	return err
}

// outcome is the result of a call to one node.
type outcome struct {
	node uint16
	err  error
}

// fanOut calls all replicas of some groups, and returns those that have failed, or an error if they leave a group without a
// quorum. A call is cancelled when its node is found to be down, or after the patience that begins with the quorum. All calls
// have ended when it returns.
func (a *attempt) fanOut(ctx context.Context, groups []uint16, patience time.Duration, call func(context.Context, uint16) error) ([]outcome, error) {
	var state quorum.State
	state.Begin(a.table)
	outcomes := make(chan outcome, len(a.table.Placement().Nodes))
	running := map[uint16]context.CancelCauseFunc{}
	calls, cancelAll := context.WithCancelCause(ctx)
	defer cancelAll(nil)
	changed := a.peers.Changed()
	for _, g := range groups {
		state.Use(g)
		for _, node := range a.table.Nodes(g) {
			if running[node] == nil {
				running[node] = a.start(calls, node, call, outcomes)
			}
		}
	}
	var failed []outcome
	var late <-chan time.Time
	for len(running) > 0 {
		select {
		case o := <-outcomes:
			running[o.node](nil)
			delete(running, o.node)
			if o.err == nil {
				state.Ack(o.node)
			} else {
				state.Fail(o.node)
				failed = append(failed, o)
			}
			if _, ok := errors.AsType[*overtaken](o.err); ok || state.Outcome() == quorum.Impossible {
				cancelAll(errNoQuorum)
			} else if state.Outcome() == quorum.Done && late == nil {
				late = time.After(patience)
			}
		case <-changed:
			changed = a.peers.Changed()
			for node, cancel := range running {
				if !a.peers.Alive(a.id(node)) {
					cancel(errDown)
				}
			}
		case <-late:
			cancelAll(errTooSlow)
		}
	}
	return failed, a.judge(ctx, &state, failed)
}

// start calls a node in the background, and returns the function that cancels the call.
func (a *attempt) start(ctx context.Context, node uint16, call func(context.Context, uint16) error, to chan<- outcome) context.CancelCauseFunc {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		err := errDown
		if a.peers.Alive(a.id(node)) {
			err = a.guarded(func() error { return call(ctx, node) })
		}
		if _, ok := errors.AsType[*overtaken](err); !ok && err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		to <- outcome{node, err}
	}()
	return cancel
}

// guarded calls f. If it panics, only the import fails, as it would in the handler of a request from another node.
func (c *Cluster) guarded(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			c.opts.Logger.Error("An import panicked", "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return f()
}

// judge returns the error of a fan-out. If a node knows a newer placement or deletion, this one learns it.
func (a *attempt) judge(ctx context.Context, state *quorum.State, failed []outcome) error {
	again := false
	for _, f := range failed {
		if o, ok := errors.AsType[*overtaken](f.err); ok {
			again, a.newerDeletion = true, max(a.newerDeletion, o.deletion)
			if err := a.member.CatchUp(ctx, a.id(f.node), o.epoch); err != nil {
				return err
			}
		}
	}
	switch {
	case again:
		return errOvertaken
	case state.Outcome() == quorum.Done:
		return nil
	}
	var why []string
	for _, f := range failed {
		if len(why) < maxNamedNodes && !errors.Is(f.err, errNoQuorum) {
			why = append(why, fmt.Sprintf("%s: %v", a.table.Name(f.node), f.err))
		}
	}
	return fmt.Errorf("too few replicas have succeeded: %s", strings.Join(why, "; "))
}
