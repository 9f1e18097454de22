package cluster

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// Each node computes itself which shards are spread (see placement.IsSpread). All are when the cluster is created, or
// after no node has lacked samples for some time. The result is updated with each placement, and saved, so that a node
// that restarts while a zone is unavailable still knows what the other replicas have.

const (
	spreadFile    = "spread.json"
	spreadVersion = 1
	maxSpread     = 1 << 20 // bytes
)

// spreadJSON is the content of the file; see docs/internals/formats/placement.md.
type spreadJSON struct {
	Version   int    `json:"version"`
	ClusterID string `json:"region"`
	Epoch     uint64 `json:"epoch"`
	// Shards has one bit per shard, beginning with the lowest bit of the first byte.
	Shards []byte `json:"shards"`
}

func (a agreed) encodeSpread() []byte {
	j := spreadJSON{Version: spreadVersion, ClusterID: a.clusterID.String(), Epoch: a.placement.Epoch}
	j.Shards = make([]byte, (len(a.placement.Shards)+7)/8)
	for s, spread := range a.placement.Spread {
		if spread {
			j.Shards[s/8] |= 1 << (s % 8)
		}
	}
	return durable.Encode(j)
}

// decodeSpread returns the shards that are spread, or none if the file belongs to another placement.
func (a agreed) decodeSpread(text []byte) ([]bool, error) {
	var j spreadJSON
	if err := durable.Decode(text, &j); err != nil {
		return nil, err
	}
	if j.Version != spreadVersion {
		return nil, fmt.Errorf("unknown version %d", j.Version)
	}
	if j.ClusterID != a.clusterID.String() || j.Epoch != a.placement.Epoch {
		return nil, nil
	}
	if len(j.Shards) != (len(a.placement.Shards)+7)/8 {
		return nil, errors.New("the number of shards differs")
	}
	spread := make([]bool, len(a.placement.Shards))
	for s := range spread {
		spread[s] = j.Shards[s/8]>>(s%8)&1 == 1
	}
	return spread, nil
}

func (c *Cluster) spreadPath() string { return c.opts.FS.PathJoin(c.opts.Dir, spreadFile) }

// readSpread adds the saved list to the placement from before the restart. Without the file no shard is spread.
func (c *Cluster) readSpread(a agreed) agreed {
	text, err := durable.Read(c.opts.FS, c.spreadPath(), maxSpread)
	if errors.Is(err, os.ErrNotExist) {
		return a
	}
	var spread []bool
	if err == nil {
		spread, err = a.decodeSpread(text)
	}
	if err != nil {
		c.opts.Logger.Warn("Could not read the list of shards with all acknowledged samples in two zones; "+
			"until all nodes are up, queries need a majority of their replicas", "file", c.spreadPath(), "err", err)
		return a
	}
	known := *a.placement
	known.Spread = spread
	return agreed{a.clusterID, &known}
}

// keepSpread saves the list if it has changed.
func (c *Cluster) keepSpread() {
	a := c.latest()
	if a.placement == nil || a.placement.Spread == nil || a.placement.Epoch > c.cache.followed.Load() {
		return // The list is only valid for the saved placement.
	}
	if text := a.encodeSpread(); string(text) != c.reconciler.spread {
		if err := durable.Replace(c.opts.FS, c.spreadPath(), text); err != nil {
			c.opts.Logger.Warn("Could not save the list of shards with all acknowledged samples in two zones; retrying", "err", err)
			return
		}
		c.reconciler.spread = string(text)
	}
}

// inherit computes the list of a from that of the latest placement before it that this node knows.
func (c *Cluster) inherit(a agreed) agreed {
	if a.placement == nil {
		return a
	}
	var before *placement.Placement
	for _, known := range []agreed{c.register.get(), c.cached()} {
		p := known.placement
		if p == nil || known.clusterID != a.clusterID || p.Epoch > a.placement.Epoch {
			continue
		}
		if before == nil || p.Epoch > before.Epoch || p.Epoch == before.Epoch && before.Spread == nil {
			before = p
		}
	}
	return agreed{a.clusterID, a.placement.After(before)}
}

// spread marks all shards as spread, because no replica lacks samples.
func (c *Cluster) spread(a agreed) {
	if a.placement.Spread != nil && !slices.Contains(a.placement.Spread, false) {
		return // Short shards remain short until the leader changes that.
	}
	c.register.replace(a, agreed{a.clusterID, a.placement.WithSpread()})
}
