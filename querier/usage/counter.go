package usage

import (
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// recentMethod returns the table that a node has not committed yet.
	recentMethod = "usage.recent"
	// A node commits news after newsInterval, and anything else after commitInterval. Until the cluster has begun to count, it
	// tries after startInterval.
	startInterval  = time.Second
	newsInterval   = time.Minute
	commitInterval = 15 * time.Minute
	// commitTimeout limits a commit, stopTimeout the one that delays a shutdown, and gatherTimeout the wait for another node.
	commitTimeout = 10 * time.Second
	stopTimeout   = time.Second
	gatherTimeout = 5 * time.Second
	// catchUpInterval is how often a report checks whether this node has applied the commits of all nodes.
	catchUpInterval = 10 * time.Millisecond
)

// Options of a Counter. All but Registerer are required.
type Options struct {
	Peers peers.Peers
	// State must be registered as StateName.
	State      *State
	Now        func() time.Time // the cluster's time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Counter counts what the queries of this node read.
type Counter struct {
	opts    Options
	evicted prometheus.Counter

	mu struct {
		sync.Mutex
		recent     *table
		committing *table // not modified
		committed  uint64 // the number of this node's last commit
	}
}

// NewCounter returns a Counter. It must be called before the node joins its cluster.
func NewCounter(opts Options) *Counter {
	f := promauto.With(opts.Registerer)
	c := &Counter{opts: opts, evicted: f.NewCounter(prometheus.CounterOpts{
		Name: "barograph_usage_evicted_total",
		Help: "Metric names and patterns that this node had no room to count. All metrics of their scope then count as possibly used.",
	})}
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_usage_bytes",
		Help: "Size of the cluster's usage statistics. The limit is 7 MiB, at which the oldest entries are given up.",
	}, func() float64 { return float64(opts.State.bytes()) })
	c.mu.recent, c.mu.committing = &table{}, &table{}
	opts.Peers.Handle(rpc.Method{Name: recentMethod, MaxMessage: maxBytes + entryBytes}, rpc.Unary(c.serveRecent))
	return c
}

func (c *Counter) serveRecent(context.Context, rpc.Identity, []byte) ([]byte, error) {
	t, commits := c.uncommitted()
	return t.encode(header{commits: commits}), nil
}

// Record counts what a request of the context's user reads, except for previews.
func (c *Counter) Record(ctx context.Context, reads []selectors.Read) {
	within, now := selectors.Everything, c.opts.Now().Unix()
	if s := scope.Of(ctx); s != nil {
		within = selectors.Pattern(s.Matchers())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range reads {
		if r.Preview {
			continue
		}
		c.mu.recent.add(within, r, use{now, 1})
		if n := c.mu.recent.trim(); n > 0 {
			c.evicted.Add(float64(n))
		}
	}
}

// uncommitted returns the counts that this node has not committed. A State with the returned number of commits has all others.
func (c *Counter) uncommitted() (t *table, commits uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t = &table{}
	t.merge(c.mu.recent)
	t.merge(c.mu.committing)
	t.trim()
	return t, max(c.mu.committed, c.opts.State.commits())
}

// Run commits the counts until ctx ends, and then once more.
func (c *Counter) Run(ctx context.Context) error {
	for last := time.Now(); ; {
		if c.commit(ctx, commitTimeout, time.Since(last) >= commitInterval) {
			last = time.Now()
		}
		pause := newsInterval
		if c.opts.State.lacks(&table{}) {
			pause = startInterval
		}
		if !backoff.Sleep(ctx, pause) {
			c.commit(context.WithoutCancel(ctx), stopTimeout, true)
			return nil
		}
	}
}

// commit adds this node's counts to the State if they are news or due, and reports whether it has.
func (c *Counter) commit(ctx context.Context, timeout time.Duration, due bool) bool {
	c.mu.Lock()
	t := c.mu.recent
	if due = due && len(t.scopes) > 0 || c.opts.State.lacks(t); due {
		c.mu.recent, c.mu.committing = &table{}, t
	}
	c.mu.Unlock()
	if !due {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	result, err := c.opts.Peers.Propose(ctx, StateName, t.encode(header{since: c.opts.Now().Unix()}))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.committing = new(table); err != nil { // If it was applied all the same, its queries count twice.
		c.opts.Logger.Debug("Could not commit the usage statistics; retrying", "err", err)
		c.mu.recent.merge(t)
		c.evicted.Add(float64(c.mu.recent.trim()))
		return false
	}
	c.mu.committed, _ = binary.Uvarint(result)
	return true
}

// gather returns the counts of the whole cluster, since when it has counted, and whether all nodes have added theirs.
func (c *Counter) gather(ctx context.Context) (all *table, since int64, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	p := c.opts.Peers
	all, commits := c.uncommitted()
	complete = true
	if now := p.Placement(); now != nil { // A node that is down may come back with its counts.
		complete = !slices.ContainsFunc(now.Nodes, func(n placement.Node) bool { return n.State != placement.Lost && !p.Alive(n.ID) })
	}
	var mu sync.Mutex
	for _, r := range peers.AskAll(ctx, peers.Others(p), func(ctx context.Context, id placement.NodeID) (h header, err error) {
		b, err := p.Call(ctx, id, recentMethod, nil)
		if err == nil {
			mu.Lock() // One table is decoded at a time, and the sum stays within the limits.
			defer mu.Unlock()
			var t *table
			if t, h, err = decode(b); err == nil {
				all.merge(t)
				all.trim()
			}
		}
		return h, err
	}) {
		complete, commits = complete && r.Err == nil, max(commits, r.Value.commits)
	}
	// A node drops its counts as soon as the leader has applied them, which a follower does later.
	for complete && c.opts.State.commits() < commits {
		complete = backoff.Sleep(ctx, catchUpInterval)
	}
	since = c.opts.State.addTo(all) // Last, since a node may have committed meanwhile.
	all.trim()
	return all, since, complete
}
