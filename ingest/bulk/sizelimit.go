package bulk

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// sizeMethod takes a sizeRequest, and returns a SizeCut, both in JSON.
	sizeMethod = "bulk.size"
	// sinceParam asks for Target.SizeCut. Its value is the Time of an earlier Target.
	sinceParam = "since"
	// sizeTimeout is how long a client tries to learn what the size limit keeps. The nodes may be busy with the imported parts.
	sizeTimeout = 5 * time.Minute
)

type sizeRequest struct {
	Since int64 `json:"since"`
}

// SizeCut says which samples a size limit has deleted since some time, or is about to delete.
type SizeCut struct {
	// Before is the time before which it deletes samples, or math.MinInt64.
	Before int64 `json:"before"`
	// Provisional is set if days will be downsampled first, after which it may delete less.
	Provisional bool `json:"provisional,omitempty"`
}

func (c *Cluster) serveSize(_ context.Context, r sizeRequest) (SizeCut, error) {
	if c.opts.SizeCut == nil {
		return SizeCut{Before: math.MinInt64}, nil
	}
	return c.opts.SizeCut(r.Since)
}

// sizeCut returns the times of which some shard loses samples on all of its living replicas. Until the upgrade is finalized, only
// this node counts.
func (c *Cluster) sizeCut(ctx context.Context, since int64) (SizeCut, error) {
	nodes := []placement.NodeID{c.peers.Self()}
	if c.peers.AllSupport(protocol.CheckedImports) {
		nodes = append(nodes, peers.Others(c.peers)...)
	}
	responses := peers.AskAll(ctx, nodes, func(ctx context.Context, id placement.NodeID) (r SizeCut, err error) {
		if id == c.peers.Self() {
			return c.serveSize(ctx, sizeRequest{Since: since})
		}
		err = peers.CallJSON(ctx, c.peers, id, sizeMethod, sizeRequest{Since: since}, &r)
		return r, err
	})

	byNode, provisional := map[placement.NodeID]int64{}, false
	for _, r := range responses {
		if r.Err != nil {
			return SizeCut{}, fmt.Errorf("ask %s what its size limit keeps: %w", peers.Name(c.peers, r.Node), r.Err)
		}
		byNode[r.Node], provisional = r.Value.Before, provisional || r.Value.Provisional
	}
	return SizeCut{Before: oldestOfAllShards(c.peers.Placement(), byNode), Provisional: provisional}, nil
}

// oldestOfAllShards returns the time from which every shard has a replica that keeps its samples. It ignores the nodes that are not
// in byNode.
func oldestOfAllShards(p *placement.Placement, byNode map[placement.NodeID]int64) int64 {
	oldest := int64(math.MinInt64)
	for shard := range p.Shards {
		best := int64(math.MaxInt64)
		complete, _ := p.Replicas(series.Shard(shard))
		for _, r := range complete {
			if t, known := byNode[r.Node]; known {
				best = min(best, t)
			}
		}
		if best != math.MaxInt64 {
			oldest = max(oldest, best)
		}
	}
	return oldest
}

// noteSent records that the server has been sent samples from a time on.
func (c *Client) noteSent(mint int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.oldestSent = min(c.mu.oldestSent, mint)
}

// CheckSizeLimit returns an error if the server's size limit has no room for the oldest samples that this Client has sent since its
// first Describe. It retries after temporary failures, and while the server downsamples to make room.
// A server before release 0.9.0 does not tell, and passes.
func (c *Client) CheckSizeLimit(ctx context.Context) error {
	c.mu.Lock()
	began, oldestSent := c.mu.began, c.mu.oldestSent
	c.mu.Unlock()
	if began == 0 || oldestSent == math.MaxInt64 {
		return nil
	}

	retries := httpretry.Budget{Timeout: sizeTimeout, Delays: retryBackoff}
	return retries.Do(ctx, func() error {
		t, err := c.describe(ctx, url.Values{sinceParam: {strconv.FormatInt(began, 10)}})
		if err != nil {
			return fmt.Errorf("cannot check whether the server's size limit keeps the samples: %w", err)
		}

		// Samples that are too old for the retention time have been rejected, and reported as such.
		from, cut := max(oldestSent, t.Oldest), t.SizeCut
		if cut == nil || cut.Before <= from {
			return nil
		}

		err = fmt.Errorf("the server's size limit has no room for samples from %s to %s; raise --storage.retention-size or "+
			"barograph.retention.size and run this command again, or leave those samples out", formatTime(from), formatTime(cut.Before))
		if cut.Provisional { // Downsampling may yet make room.
			return httpretry.WithStatus(err, http.StatusServiceUnavailable, nil)
		}
		return httpretry.Permanent(err)
	})
}
