package node

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/frame"
)

// targets returns the functions for the API's targets: those of this node and, by their reports, of the others.
func (n *Node) targets(p peers.Peers) api.Targets {
	all := api.NewClusterTargets(p, api.LocalTargets{Known: n.knownTargets, Inactive: n.inactiveTargets, Metadata: n.ownMetadata})
	return api.Targets{
		Active: func(ctx context.Context, discovered bool) ([]api.Target, error) {
			targets, err := all.Active(ctx, discovered)
			return n.redactTargets(targets), err
		},
		Metadata: all.Metadata,
		Inactive: all.Inactive,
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

// redactTargets hides secrets. Nodes send each other whole URLs, which identify the targets, so this is done by
// the node that answers the client.
func (n *Node) redactTargets(targets []api.Target) []api.Target {
	jobs := map[string]*job.Config{}
	for _, c := range n.file.Load().Jobs() {
		jobs[c.JobName] = c
	}
	for i := range targets {
		t := &targets[i]
		c := jobs[t.ScrapePool] // nil if only another node has the job
		r := c.Redactor()
		t.ScrapeURL, t.GlobalURL, t.LastError = r.Text(t.ScrapeURL), r.Text(t.GlobalURL), r.Text(t.LastError)
		t.DiscoveredLabels = c.RedactLabels(t.DiscoveredLabels)
	}
	return targets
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

// inactiveTargets returns the invalid targets that this node has discovered and, with withDropped, the dropped ones.
func (n *Node) inactiveTargets(withDropped bool) (targets []api.InactiveTarget) {
	s := n.scraper.Load()
	if s == nil {
		return nil
	}
	describe := func(t *job.Target) api.InactiveTarget {
		return api.InactiveTarget{DiscoveredLabels: t.Config.RedactLabels(t.Discovered()), ScrapePool: t.Config.JobName}
	}
	for _, invalid := range s.Invalid() {
		t := describe(invalid.Target)
		t.Error = invalid.Summary()
		targets = append(targets, t)
	}
	if !withDropped {
		return targets
	}
	dropped, counts := s.Dropped()
	for _, d := range dropped {
		t := describe(d)
		t.DroppedInPool = counts[t.ScrapePool]
		targets = append(targets, t)
	}
	return targets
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
