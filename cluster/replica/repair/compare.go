package repair

import (
	"context"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// askTimeout is how long another node may take to compute its digests. One shard of a merged month can have gigabytes, and a
// node that stops responding fails the call much sooner.
const askTimeout = 10 * time.Minute

// comparison compares some shards of this node with the other replicas, for a time range.
type comparison struct {
	*Repairer
	placement *placement.Placement
	request   DigestRequest
	// kind is that of the period. Differences in emptyDays are not fetched yet.
	kind periodKind

	met       met
	here      []series.Digest
	stale     bool // here is outdated, since samples were fetched
	different bool
	some      bool // some node has samples
	err       error
}

// run compares with one node after the other. Failed comparisons are missing in met.
func (c *comparison) run(ctx context.Context) {
	c.stale = true
	for _, n := range c.placement.Nodes {
		shards := shared(c.placement, list(c.request.Shards), n.ID)
		if n.ID == c.opts.Self || len(shards) == 0 || !c.opts.Cluster.Alive(n.ID) {
			continue
		}
		if err := c.with(ctx, n, shards); err != nil {
			c.err = fmt.Errorf("compare with %s: %w", n.Name, err)
			if ctx.Err() != nil {
				return
			}
		}
	}
}

func some(digests []series.Digest) bool {
	for _, d := range digests {
		if d.Samples > 0 {
			return true
		}
	}
	return false
}

// with compares with one node, and fetches what differs.
func (c *comparison) with(ctx context.Context, n placement.Node, shards []series.Shard) (err error) {
	if c.stale {
		if c.here, err = c.digests(ctx, c.request); err != nil {
			return err
		}
		c.stale, c.some = false, c.some || some(c.here)
	}
	q := c.request
	q.Shards = setOf(c.placement.Bits, shards)
	here := only(c.request, c.here, q)
	there, err := c.ask(ctx, n.ID, q)
	if err != nil {
		return err
	}
	cells := 0
	for i := range here {
		if here[i] != there.digests[i] {
			cells++
		}
	}
	c.metrics.compared.Add(float64(len(here)))
	c.some, c.different = c.some || some(there.digests), c.different || cells > 0
	if cells > 0 && c.kind == emptyDays {
		return nil
	}
	if cells > 0 {
		c.metrics.differing.Add(float64(cells))
		fetched, err := c.fetchAll(ctx, n.ID, q, here, there.digests)
		c.stale = fetched > 0
		if err != nil {
			return err
		}
		c.opts.Logger.Info("Repaired a difference between replicas", "node", n.Name,
			"from", time.UnixMilli(q.Mint).UTC(), "to", time.UnixMilli(q.Maxt).UTC(), "slots", cells,
			"samples_here", samples(here), "samples_there", samples(there.digests), "fetched", fetched)
	}
	for _, s := range shards {
		c.met[meeting{s, n.ID}] = !there.forgot
	}
	return nil
}

func samples(digests []series.Digest) (n uint64) {
	for _, d := range digests {
		n += d.Samples
	}
	return n
}

// fetchAll fetches the samples that a node has in some shards and this node lacks.
func (c *comparison) fetchAll(ctx context.Context, from placement.NodeID, q DigestRequest, here, there []series.Digest) (fetched int64, err error) {
	empty, mixed := differing(q, here, there)
	whole := q
	whole.Shards = setOf(q.Shards.Bits, empty)
	if len(empty) > 0 {
		if fetched, err = c.fetch(ctx, from, whole, only(q, here, whole), only(q, there, whole)); err != nil {
			return fetched, err
		}
	}
	for len(mixed) > 0 {
		n := min(len(mixed), max(1, maxCells>>partBits/q.slots()))
		some := q
		some.Shards = setOf(q.Shards.Bits, mixed[:n])
		got, err := c.fetchParts(ctx, from, some, only(q, here, some), only(q, there, some))
		fetched += got
		if err != nil {
			return fetched, err
		}
		mixed = mixed[n:]
	}
	return fetched, nil
}

// fetchParts compares parts of shards, and fetches those that differ.
func (c *comparison) fetchParts(ctx context.Context, from placement.NodeID, q DigestRequest, here, there []series.Digest) (int64, error) {
	parts := finer(q.Shards.Bits, list(q.Shards))
	parts.Mint, parts.Maxt = timeRangeOf(q, here, there)
	parts.Slot = q.Slot
	ours, err := c.digests(ctx, parts)
	if err != nil {
		return 0, err
	}
	theirs, err := c.ask(ctx, from, parts)
	if err != nil {
		return 0, err
	}
	return c.fetch(ctx, from, parts, ours, theirs.digests)
}

// fetch fetches the slots whose digests differ.
func (c *comparison) fetch(ctx context.Context, from placement.NodeID, q DigestRequest, here, there []series.Digest) (fetched int64, err error) {
	var ranges []TimeRange
	if c.kind == mergedMonth || q.Maxt < c.opts.Store.Folding(c.opts.Clock.Now()).Maxt {
		ranges = windowFetches(q, here, there, fetchSamples)
	} else {
		ranges = fetches(q, here, there, newFetchLimit(c.placement, c.opts.Self, c.opts.Store.Active(), q.Shards.Bits))
	}

	for _, s := range ranges {
		n, err := c.opts.Replica.Fetch(ctx, from, s, func(bytes int) error {
			c.metrics.bytes.Add(float64(bytes))
			return c.opts.Throttle.Take(ctx, bytes)
		})
		fetched += n
		c.metrics.samples.Add(float64(n))
		if err != nil {
			return fetched, fmt.Errorf("fetch: %w", err)
		}
	}
	return fetched, nil
}

// ask asks another node for its digests.
func (r *Repairer) ask(ctx context.Context, node placement.NodeID, q DigestRequest) (digestResponse, error) {
	b, err := r.call(ctx, node, DigestMethod, q.encode())
	if err != nil {
		return digestResponse{}, err
	}
	return decodeDigestResponse(b, len(list(q.Shards))*q.slots())
}

func (r *Repairer) call(ctx context.Context, node placement.NodeID, method string, req []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return r.opts.Cluster.Call(ctx, node, method, req)
}

// digests computes digests of this node's samples, for itself or another node. It does so for one question at a time.
func (r *Repairer) digests(ctx context.Context, q DigestRequest) ([]series.Digest, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	begin := time.Now()
	defer func() { r.metrics.digesting.Add(time.Since(begin).Seconds()) }()
	return r.opts.Store.Digests(ctx, series.DigestQuery(q))
}
