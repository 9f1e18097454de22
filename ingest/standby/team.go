package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/share"
)

const (
	// maxWorkersPerURL is how many nodes read from one node of the primary.
	maxWorkersPerURL = 6
	// A node whose task has failed gets none for minExclusion. That doubles with each further failure, up to maxExclusion.
	minExclusion = 10 * time.Second
	maxExclusion = 10 * time.Minute
)

// team divides work among the nodes of a standby. Only run may be called concurrently with other methods.
type team struct {
	peers    peers.Peers // nil without a cluster
	self     placement.NodeID
	local    *worker
	logger   *slog.Logger
	excluded map[placement.NodeID]exclusion
}

type exclusion struct {
	since  time.Time
	length time.Duration
}

// assignment is a task for a node, and then its outcome.
type assignment struct {
	node     placement.NodeID
	task     task
	result   result
	err      error
	canceled bool
}

func newTeam(f *Follower) *team {
	t := &team{local: f.worker, logger: f.opts.Logger, excluded: map[placement.NodeID]exclusion{}}
	if c := f.opts.cluster; c != nil {
		t.peers, t.self = c.peers, c.peers.Self()
	}
	return t
}

// members returns the living nodes that take tasks, and the placement. That is nil if the leader works alone.
func (t *team) members() (ids []placement.NodeID, p *placement.Placement) {
	if t.peers != nil {
		p = t.peers.Placement()
	}
	if p != nil {
		for _, n := range p.Nodes {
			if t.peers.Alive(n.ID) {
				ids = append(ids, n.ID)
			}
		}
	}
	if len(ids) <= 1 {
		return []placement.NodeID{t.self}, nil
	}
	return ids, p
}

// withoutExcluded returns the nodes that have not failed recently.
func (t *team) withoutExcluded(ids []placement.NodeID) []placement.NodeID {
	return slices.DeleteFunc(slices.Clone(ids), func(id placement.NodeID) bool {
		e := t.excluded[id]
		return time.Since(e.since) < e.length
	})
}

// assign divides time ranges into a task for each node that has a share in them.
func (t *team) assign(kind taskKind, ranges []feed.TimeRange, target Target) (tasks []*assignment) {
	ids, p := t.members()
	if p == nil {
		return []*assignment{{node: t.self, task: task{Kind: kind, Ranges: ranges, URLs: target.URLs, Takeover: target.Takeover}}}
	}
	if usable := t.withoutExcluded(ids); len(usable) > 0 {
		ids = usable
	}
	shares := divide(p, ids[:min(len(ids), maxWorkersPerURL*len(target.URLs))])

	for i, n := range p.Nodes {
		var own []feed.TimeRange
		for _, r := range ranges {
			own = appendRange(own, feed.TimeRange{Span: r.Span, Partitions: r.Partitions.And(shares[n.ID])})
		}
		if len(own) == 0 {
			continue
		}

		// A node keeps its URL, and so its session, when others fail.
		first := i % len(target.URLs)
		urls := slices.Concat(target.URLs[first:], target.URLs[:first])
		tasks = append(tasks, &assignment{node: n.ID, task: task{Kind: kind, Ranges: own, URLs: urls, Takeover: target.Takeover}})
	}
	return tasks
}

// divide gives each partition to one of some nodes, if possible to a replica, which need not forward the samples. A partition
// stays with its node when others come and go.
func divide(p *placement.Placement, ids []placement.NodeID) map[placement.NodeID]feed.Partitions {
	shares := map[placement.NodeID]feed.Partitions{}
	for part := range feed.AllPartitions().Shards().All() {
		shard := p.Overlapping(part, feed.PartitionBits)[0]
		anyHolds := slices.ContainsFunc(ids, func(id placement.NodeID) bool { return p.Holds(shard, id) })
		var candidates []share.Node
		for _, id := range ids {
			if !anyHolds || p.Holds(shard, id) {
				candidates = append(candidates, share.Node{ID: id})
			}
		}
		owner, _ := share.Owner(uint64(part), candidates)
		shares[owner] = shares[owner].With(feed.OnePartition(part))
	}
	return shares
}

// run has the nodes carry out their tasks, and waits for all of them.
func (t *team) run(ctx context.Context, tasks []*assignment) {
	var running sync.WaitGroup
	for _, a := range tasks {
		running.Go(func() {
			a.result, a.err = t.call(ctx, a.node, a.task)
			a.canceled = ctx.Err() != nil || errors.Is(a.err, ErrPaused)
		})
	}
	running.Wait()
}

func (t *team) call(ctx context.Context, to placement.NodeID, work task) (r result, err error) {
	if to == t.self {
		return t.local.do(ctx, work)
	}
	err = peers.CallJSON(ctx, t.peers, to, taskMethod, work, &r)
	if err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	if err != nil {
		return r, fmt.Errorf("node %s: %w", peers.Name(t.peers, to), err)
	}
	return r, nil
}

// review excludes the nodes whose tasks have failed. It returns whether any node is left, and the first error.
func (t *team) review(tasks []*assignment) (othersLeft bool, err error) {
	var repeated error // A single failure is normal while a node starts or stops.
	for _, a := range tasks {
		switch {
		case a.err != nil && a.canceled:
			return false, a.err
		case a.err != nil:
			err = cmp.Or(err, a.err)
			length := min(max(2*t.excluded[a.node].length, minExclusion), maxExclusion)
			t.excluded[a.node] = exclusion{time.Now(), length}
			if length > minExclusion {
				repeated = a.err
			}
		case a.task.Kind == pollTask: // Other tasks may succeed without reaching the primary.
			delete(t.excluded, a.node)
		}
	}

	// If all nodes fail, the fault lies elsewhere.
	ids, _ := t.members()
	if len(t.withoutExcluded(ids)) == 0 {
		clear(t.excluded)
		return false, err
	}
	if repeated != nil {
		t.logger.Warn("A node of this standby could not replicate its partitions; other nodes take them over for now", "err", repeated)
	}
	return true, err
}

// drain waits until no node runs a task any more, not even one that was canceled or that a former leader has given it. Errors
// don't matter: a node that can't be reached has lost its tasks with its connections.
func (t *team) drain(ctx context.Context) {
	var tasks []*assignment
	ids, _ := t.members()
	for _, id := range ids {
		tasks = append(tasks, &assignment{node: id, task: task{Kind: drainTask}})
	}
	t.run(ctx, tasks)
}
