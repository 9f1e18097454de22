package share

import (
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Discovery is the state of one service discovery on one node.
type Discovery byte

// States of a discovery.
const (
	Silent Discovery = iota // it has not answered since it started, or it does not run
	Empty                   // it has answered, and has no targets
	Found                   // it has targets
)

// Describe sets the fields of a status about scraping, except for the digests. jobs must be sorted by name.
func (w *NodeState) Describe(jobs []Job) {
	var all []byte
	w.Scrapes, w.Targets = true, true
	for _, j := range jobs {
		for _, d := range j.Discoveries {
			all, w.Targets = append(all, byte(d)), w.Targets && d != Silent
		}
	}
	w.Discoveries = string(all[:min(len(all), maxDiscoveries)])
}

// discovery returns the state of a node's discovery i.
func (w NodeState) discovery(i int) Discovery {
	if i >= len(w.Discoveries) { // It publishes at most maxDiscoveries.
		return Found
	}
	return Discovery(w.Discoveries[i])
}

// Cluster is what a node knows about the scraping of all nodes.
type Cluster struct {
	Nodes  []Node
	States map[placement.NodeID]NodeState // including that of the node itself
	// MaxScrapers limits the number of nodes that discover and scrape each job; 0 means all.
	MaxScrapers int
}

// Targets is the distribution of each job's targets as seen by one node.
type Targets struct {
	self     placement.NodeID
	jobs     map[string]jobShares
	scrapers int
	cluster  Cluster // from which it was computed
}

type jobShares struct {
	*Shares
	discover bool      // this node should run the job's discoveries
	until    time.Time // if not, it still runs them until then
}

// NewTargets returns the Targets of a node that knows no jobs.
func NewTargets(self placement.NodeID) *Targets { return &Targets{self: self} }

// With returns the Targets from now on. jobs are those that the node's own status describes.
func (t *Targets) With(jobs []Job, c Cluster, now time.Time) *Targets {
	if was := t.cluster; c.MaxScrapers == was.MaxScrapers && slices.Equal(c.Nodes, was.Nodes) && maps.EqualFunc(c.States, was.States, NodeState.SameTargets) {
		return t
	}
	own := c.States[t.self]
	nodes := slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return !c.States[n.ID].Scrapes && !c.States[n.ID].Targets })
	if c.MaxScrapers > 0 {
		nodes = byRank(nodes)
	}
	// While a new configuration file is rolled out, only nodes with the same jobs share their targets. A target in both
	// files is then scraped twice, with the same timestamps.
	differs := func(n Node) bool { return c.States[n.ID].Jobs != own.Jobs }
	isSelf := func(n Node) bool { return n.ID == t.self }
	peers := slices.DeleteFunc(slices.Clone(nodes), differs)

	next := &Targets{self: t.self, jobs: make(map[string]jobShares, len(jobs))}
	next.cluster = Cluster{slices.Clone(c.Nodes), maps.Clone(c.States), c.MaxScrapers}
	scrapers := map[placement.NodeID]bool{}
	from := 0
	for _, j := range jobs {
		ready := readyFor(peers, c.States, from, from+len(j.Discoveries))
		from += len(j.Discoveries)
		if len(ready) == 0 { // Each node knows targets that another does not, so each scrapes all of its own.
			ready[t.self] = true
		}
		discover, scrape := Scrapers(nodes, c.MaxScrapers, func(id placement.NodeID) bool {
			return ready[id] || c.States[id].Jobs != own.Jobs && c.States[id].Targets
		})
		scrape = slices.DeleteFunc(scrape, differs)
		for _, n := range scrape {
			scrapers[n.ID] = true
		}
		s, known := t.jobs[j.Name]
		if !known {
			s.Shares = New(t.self)
		}
		was := s.discover
		if s.Shares, s.discover = s.With(scrape, now), slices.ContainsFunc(discover, isSelf); was && !s.discover {
			s.until = now.Add(Keep)
		}
		next.jobs[j.Name] = s
	}
	if next.scrapers = len(scrapers); len(jobs) == 0 {
		_, scrape := Scrapers(peers, c.MaxScrapers, func(placement.NodeID) bool { return true })
		next.scrapers = len(scrape)
	}
	return next
}

// readyFor returns the nodes that can take a share of the job whose discoveries have the indexes [from, to). If any node has
// found targets, these are the nodes that have found some too, and have an answer from every discovery in which any has.
func readyFor(nodes []Node, words map[placement.NodeID]NodeState, from, to int) map[placement.NodeID]bool {
	var needed []int
	for i := from; i < to; i++ {
		if slices.ContainsFunc(nodes, func(n Node) bool { return words[n.ID].discovery(i) == Found }) {
			needed = append(needed, i)
		}
	}
	ready := make(map[placement.NodeID]bool, len(nodes))
	for _, n := range nodes {
		w := words[n.ID]
		has := func(d Discovery) bool {
			return slices.ContainsFunc(needed, func(i int) bool { return w.discovery(i) == d })
		}
		if len(needed) == 0 || has(Found) && !has(Silent) {
			ready[n.ID] = true
		}
	}
	return ready
}

// Has reports whether this node scrapes the target of a job with that key, if the target names no zone.
func (t *Targets) Has(job string, key uint64, now time.Time) bool {
	return t.hasInZone(job, "", key, now)
}

// hasInZone reports whether this node scrapes the target of a job with that zone and key.
func (t *Targets) hasInZone(job, zone string, key uint64, now time.Time) bool {
	s, ok := t.jobs[job]
	return ok && s.hasInZone(zone, key, now)
}

// Discovers reports whether this node runs the service discoveries of a job.
func (t *Targets) Discovers(job string, now time.Time) bool {
	s := t.jobs[job]
	return s.discover || now.Before(s.until)
}

// Scrapers returns the number of nodes that have a share of any job or, if there are no jobs, would have one.
func (t *Targets) Scrapers() int { return t.scrapers }
