package node

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/frame"
)

// targets returns the functions for the API's targets: those of this node and, by their reports, of the others.
func (n *Node) targets(others *member) api.Targets {
	return api.Targets{
		Active: func(ctx context.Context, discovered bool) ([]api.Target, error) {
			if others == nil {
				return n.redactTargets(n.ownTargets(discovered)), nil
			}
			theirs, err := askNodes[api.Target](ctx, others, targetsMethod, targetsRequest{Undiscovered: !discovered})
			return n.redactTargets(joinTargets(n.knownTargets(discovered), theirs)), err
		},
		Metadata: func(ctx context.Context, q api.MetadataQuery) ([]api.TargetMetadata, error) {
			found := n.ownMetadata(q)
			if others == nil || q.Limit >= 0 && len(found) >= q.Limit {
				return found, nil
			}
			theirs, err := askNodes[api.TargetMetadata](ctx, others, metadataMethod, newMetadataRequest(q))
			return append(found, theirs...), err
		},
		Dropped: func() []api.DroppedTarget {
			var targets []api.DroppedTarget
			if s := n.scraper.Load(); s != nil {
				dropped, _ := s.Dropped()
				for _, t := range dropped {
					targets = append(targets, api.DroppedTarget{DiscoveredLabels: t.Config.RedactLabels(t.Discovered()), ScrapePool: t.Config.JobName})
				}
			}
			return targets
		},
		DroppedCounts: func() map[string]int {
			if s := n.scraper.Load(); s != nil {
				_, counts := s.Dropped()
				return counts
			}
			return map[string]int{}
		},
		Pools: func() []string {
			if s := n.scraper.Load(); s != nil {
				return s.Pools()
			}
			return nil
		},
		Config: func(pool string) (string, []*relabel.Config, error) {
			if s := n.scraper.Load(); s != nil {
				return s.Config(pool)
			}
			return "", nil, scrape.ErrNoPool
		},
	}
}

// redactTargets hides secret parameters. Nodes send each other whole URLs, which identify the targets, so this is done by
// the node that answers the client.
func (n *Node) redactTargets(targets []api.Target) []api.Target {
	jobs := map[string]*job.Config{}
	for _, c := range n.file.Load().Jobs() {
		jobs[c.JobName] = c
	}
	for i := range targets {
		t := &targets[i]
		c := jobs[t.ScrapePool] // nil if only another node has the job
		t.ScrapeURL, t.GlobalURL, t.LastError = c.Redact(t.ScrapeURL), c.Redact(t.GlobalURL), c.Redact(t.LastError)
		t.DiscoveredLabels = c.RedactLabels(t.DiscoveredLabels)
	}
	return targets
}

// targetsRequest asks another node for its targets.
type targetsRequest struct {
	// Undiscovered leaves out the discovered labels. Older nodes always send them.
	Undiscovered bool `json:"undiscovered,omitempty"`
}

// knownTargets returns all discovered targets. Those that this node scrapes have its name.
func (n *Node) knownTargets(discovered bool) []api.Target {
	s := n.scraper.Load() // nil while the node starts
	if s == nil {
		return nil
	}
	known := s.Targets()
	targets := make([]api.Target, len(known))
	for i := range known {
		t := &known[i]
		targets[i] = api.Target{
			Labels:             t.Target.Public,
			ScrapePool:         t.Target.Config.JobName,
			ScrapeURL:          t.Target.URL,
			GlobalURL:          t.GlobalURL,
			LastError:          t.LastError,
			LastScrape:         t.LastScrape,
			LastScrapeDuration: t.LastDuration.Seconds(),
			LastScrapeSamples:  t.LastSamples,
			Health:             string(t.Health),
			ScrapeInterval:     t.ScrapeInterval(),
			ScrapeTimeout:      t.ScrapeTimeout(),
		}
		if discovered {
			targets[i].DiscoveredLabels = t.Target.Discovered()
		}
		if t.Mine && n.cfg.Cluster.Name != "" {
			targets[i].Node = n.cfg.Name
		}
	}
	return targets
}

// ownTargets returns the targets that this node scrapes.
func (n *Node) ownTargets(discovered bool) []api.Target {
	known := n.knownTargets(discovered)
	if n.cfg.Cluster.Name == "" {
		return known
	}
	own := known[:0]
	for _, t := range known {
		if t.Node != "" {
			own = append(own, t)
		}
	}
	return own
}

// ownMetadata returns the metadata of this node's targets.
func (n *Node) ownMetadata(q api.MetadataQuery) []api.TargetMetadata {
	s := n.scraper.Load()
	if s == nil {
		return nil
	}
	return q.Select(func(yield func(labels.Labels, []frame.Metadata) bool) {
		for _, t := range s.Active() {
			if !yield(t.Target.Public, t.Metadata) {
				return
			}
		}
	})
}

// joinTargets adds the other nodes' targets to those that this node knows. While a target moves, two nodes list it, and
// the latest scrape counts.
func joinTargets(known, theirs []api.Target) []api.Target {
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
