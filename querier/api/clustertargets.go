package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	targetsMethod  = "scrape.Targets"
	inactiveMethod = "scrape.Inactive"
	metadataMethod = "scrape.Metadata"
	// targetsTimeout is the timeout for all nodes together.
	targetsTimeout = 5 * time.Second
)

// LocalTargets are the scrape targets of this node.
type LocalTargets struct {
	// Known returns all targets that the node has discovered. In a cluster, those that it scrapes have its name as Node.
	Known func(discovered bool) []Target
	// Inactive returns the invalid targets that it has discovered and, if dropped is set, the dropped ones. They have no secrets.
	Inactive func(dropped bool) []InactiveTarget
	// Metadata returns the metadata of the targets that it scrapes.
	Metadata func(MetadataQuery) []TargetMetadata
}

// ClusterTargets collects the targets of all nodes.
type ClusterTargets struct {
	peers peers.Peers
	local LocalTargets
}

// NewClusterTargets registers the methods for other nodes.
func NewClusterTargets(p peers.Peers, local LocalTargets) *ClusterTargets {
	peers.HandleList(p, targetsMethod, func(r targetsRequest) ([]Target, error) {
		return slices.DeleteFunc(local.Known(!r.Undiscovered), func(t Target) bool { return t.Node == "" }), nil
	})
	peers.HandleList(p, inactiveMethod, func(r inactiveRequest) ([]InactiveTarget, error) {
		own := local.Inactive(r.Dropped)
		digests := digestPools(own)
		return slices.DeleteFunc(own, func(t InactiveTarget) bool { return digests[t.ScrapePool] == r.Known[t.ScrapePool] }), nil
	})
	peers.HandleList(p, metadataMethod, func(r metadataRequest) ([]TargetMetadata, error) {
		q, err := r.query()
		return local.Metadata(q), err
	})
	return &ClusterTargets{p, local}
}

// Active is Targets.Active.
func (c *ClusterTargets) Active(ctx context.Context, discovered bool) ([]Target, error) {
	ctx, cancel := context.WithTimeout(ctx, targetsTimeout)
	defer cancel()
	remote, err := peers.GatherList[Target](ctx, c.peers, targetsMethod, targetsRequest{Undiscovered: !discovered})
	if !c.peers.IsMajority(c.peers.Alive) {
		err = errors.Join(err, errors.New("most nodes are down, so their targets may be missing"))
	}
	if len(remote) == 0 {
		return c.local.Known(discovered), err
	}
	return joinTargets(c.local.Known(discovered), remote), err
}

// Inactive is Targets.Inactive. Other nodes may discover what this one does not, as with barograph.scrape.nodes.
func (c *ClusterTargets) Inactive(ctx context.Context, dropped bool) ([]InactiveTarget, error) {
	all := c.local.Inactive(dropped)
	if !c.peers.AllSupport(protocol.Release090) {
		return all, nil
	}
	ctx, cancel := context.WithTimeout(ctx, targetsTimeout)
	defer cancel()
	remote, err := peers.GatherList[InactiveTarget](ctx, c.peers, inactiveMethod, inactiveRequest{Dropped: dropped, Known: digestPools(all)})
	return joinInactive(all, remote), err
}

// inactiveRequest asks another node for its invalid targets, and maybe for the dropped ones.
type inactiveRequest struct {
	Dropped bool `json:"dropped,omitempty"`
	// Known has the digests of the caller's pools. The response leaves out those with the same digest, which usually are all.
	Known map[string]uint64 `json:"known"`
}

// digestPools returns a hash of the targets of each pool that does not depend on their order.
func digestPools(targets []InactiveTarget) map[string]uint64 {
	digests := map[string]uint64{}
	for _, t := range targets {
		digests[t.ScrapePool] += labels.StableHash(t.DiscoveredLabels) + uint64(t.DroppedInPool)
	}
	return digests
}

// joinInactive adds the other nodes' targets to those of this node, each only once.
func joinInactive(own, theirs []InactiveTarget) []InactiveTarget {
	type key struct {
		pool   string
		labels labels.Labels
	}
	places := make(map[key]int, len(own))
	for i, t := range own {
		places[key{t.ScrapePool, t.DiscoveredLabels}] = i
	}
	for _, t := range theirs {
		k := key{t.ScrapePool, t.DiscoveredLabels}
		i, known := places[k]
		switch {
		case !known:
			places[k] = len(own)
			own = append(own, t)
		case own[i].Error == "":
			own[i].DroppedInPool = max(own[i].DroppedInPool, t.DroppedInPool)
		}
	}
	return own
}

// Metadata is Targets.Metadata.
func (c *ClusterTargets) Metadata(ctx context.Context, q MetadataQuery) ([]TargetMetadata, error) {
	found := c.local.Metadata(q)
	if q.Limit >= 0 && len(found) >= q.Limit {
		return found, nil
	}
	ctx, cancel := context.WithTimeout(ctx, targetsTimeout)
	defer cancel()
	remote, err := peers.GatherList[TargetMetadata](ctx, c.peers, metadataMethod, newMetadataRequest(q))
	return append(found, remote...), err
}

// metadataRequest is the encoding of a MetadataQuery.
type metadataRequest struct {
	Targets  []labels.Matcher `json:"targets"`
	Metric   string           `json:"metric"`
	Limit    int              `json:"limit"`
	Distinct bool             `json:"distinct"`
}

func newMetadataRequest(q MetadataQuery) metadataRequest {
	m := metadataRequest{Metric: q.Metric, Limit: q.Limit, Distinct: q.Distinct}
	for _, t := range q.Targets {
		m.Targets = append(m.Targets, labels.Matcher{Type: t.Type, Name: t.Name, Value: t.Value})
	}
	return m
}

func (m metadataRequest) query() (MetadataQuery, error) {
	q := MetadataQuery{Metric: m.Metric, Limit: m.Limit, Distinct: m.Distinct}
	for _, t := range m.Targets {
		matcher, err := series.NewMatcher(t.Type, t.Name, t.Value) // The node that asks has checked its limits.
		if err != nil {
			return q, err
		}
		q.Targets = append(q.Targets, matcher)
	}
	return q, nil
}

// targetsRequest asks another node for its targets.
type targetsRequest struct {
	// Undiscovered leaves out the discovered labels.
	Undiscovered bool `json:"undiscovered,omitempty"`
}

// joinTargets adds the other nodes' targets to those that this node knows. While a target moves, two nodes list it, and
// the latest scrape counts.
func joinTargets(known, theirs []Target) []Target {
	type key struct {
		pool, url string
		labels    labels.Labels
	}
	places := make(map[key]int, len(known))
	for i, t := range known {
		places[key{t.ScrapePool, t.ScrapeURL, t.Labels}] = i
	}
	for _, t := range theirs {
		k := key{t.ScrapePool, t.ScrapeURL, t.Labels}
		i, ok := places[k]
		switch {
		case !ok:
			places[k] = len(known)
			known = append(known, t)
		case known[i].Node == "" || t.LastScrape.After(known[i].LastScrape):
			known[i] = t
		}
	}
	return known
}
