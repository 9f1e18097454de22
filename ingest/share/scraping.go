package share

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

const (
	// jobsMethod asks a node for the digests of its scrape jobs.
	jobsMethod   = "share.Jobs"
	maxJobsBytes = 16 << 20
	// compareInterval is the time between two comparisons of the nodes' jobs.
	compareInterval = 10 * time.Second
	// compareTimeout is the timeout for a node's jobs.
	compareTimeout = 5 * time.Second
	// maxDifferences is how many differences between two nodes are reported.
	maxDifferences = 5
)

// Scraper discovers and scrapes the targets of a node.
type Scraper interface {
	// Jobs returns the state of all jobs, or nil before the configuration is applied.
	Jobs() []Job
	// Discover runs the service discovery of the jobs for which the function returns true, and stops that of the others.
	Discover(func(job string) bool)
}

// Drift is a lasting difference between the scrape jobs or targets of another node and those of this one.
type Drift struct {
	Node       string // its name
	Difference string
}

// scraping is this node's part in discovering and scraping targets.
type scraping struct {
	targets atomic.Pointer[Targets]
	drift   atomic.Pointer[Drift]
	drifted chan placement.NodeID // unbuffered: one node at a time is asked for its jobs
	// loopback has the names of the jobs for which the node has logged that it alone scrapes a localhost target.
	loopback sync.Map
	// hasAllJobs is the result of HasAllJobs.
	hasAllJobs atomic.Bool

	// The remaining fields are guarded by Sharing.mu.
	scraper   Scraper         // nil until the node scrapes targets
	jobs      []Job           // as in this node's published status
	discovers map[string]bool // jobs whose service discovery runs on this node
	digests   [2]uint64
	compared  time.Time
	differ    Differences
	warned    map[placement.NodeID]bool
}

// Scrape has a scraper discover this node's share of the targets. The scraper must ask OwnsTarget before each scrape, and call
// Update when its jobs change.
func (s *Sharing) Scrape(scraper Scraper) {
	scraper.Discover(func(string) bool { return false })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scraping.scraper = scraper
}

// OwnsTarget reports whether this node scrapes a target: each node scrapes its local targets, and a share of the others.
func (s *Sharing) OwnsTarget(target *job.Target) bool {
	if target.Own {
		return true
	}
	name := target.Config.JobName
	mine := s.scraping.targets.Load().hasInZone(name, target.Zone, target.Hash(), time.Now())
	if mine && target.Loopback {
		if _, logged := s.scraping.loopback.LoadOrStore(name, true); !logged {
			s.opts.Logger.Warn("A localhost target sets the label instance, so its series would be the same on all nodes: only this node "+
				"scrapes it. Remove the label to have each node scrape its own, with its name as instance", "job", name, "target", target)
		}
	}
	return mine
}

// Drift returns the latest difference that was found and may still exist, or nil.
func (s *Sharing) Drift() *Drift { return s.scraping.drift.Load() }

// HasAllJobs reports whether no other node had a scrape job that this one lacks, at the last update. It is false if that is unknown:
// while a node is down or starting, or has jobs that differ from those of this node in any way.
func (s *Sharing) HasAllJobs() bool { return s.scraping.hasAllJobs.Load() }

// hasAllJobs computes HasAllJobs from the statuses of the living nodes, including this one.
func (s *Sharing) hasAllJobs(statuses map[placement.NodeID]NodeState) bool {
	p := s.peers.Placement()
	if p == nil {
		return false
	}

	// The digest of a node that has published none is 0, which differs from that of an empty configuration.
	self := s.peers.Self()
	noJobs, _ := Digest(nil)
	for _, n := range p.Nodes {
		jobs := statuses[n.ID].Jobs
		addsNone := jobs == noJobs || jobs != 0 && jobs == statuses[self].Jobs
		if n.ID != self && !addsNone {
			return false
		}
	}
	return true
}

// describeJobsLocked sets the fields of this node's Word that are about targets.
func (s *Sharing) describeJobsLocked(own *NodeState, now time.Time) {
	t := &s.scraping
	if t.scraper == nil {
		return
	}
	if t.jobs = t.scraper.Jobs(); t.jobs == nil {
		return
	}

	own.Zonal = true
	jobs, known := Digest(t.jobs)
	for _, j := range t.jobs {
		known += j.Zones
	}

	// Targets may change all the time, so their digest is not published at once.
	if jobs != t.digests[0] || now.Sub(t.compared) >= compareInterval {
		t.digests = [2]uint64{jobs, known}
	}
	own.Describe(t.jobs)
	own.Jobs, own.Known = t.digests[0], t.digests[1]
	own.Discovers = !slices.ContainsFunc(t.jobs, func(j Job) bool { return !t.discovers[j.Name] })
}

// shareTargetsLocked updates this node's share of the targets, and starts or stops its service discoveries.
// statuses includes this node's own, and is modified.
func (s *Sharing) shareTargetsLocked(nodes []Node, statuses map[placement.NodeID]NodeState, now time.Time) {
	t := &s.scraping
	targets := t.targets.Load().With(t.jobs, Cluster{Nodes: nodes, States: statuses, MaxScrapers: s.opts.MaxScrapers()}, now)
	t.targets.Store(targets)
	s.metrics.scrape.Set(float64(targets.Scrapers()))

	discovers, all := make(map[string]bool, len(t.jobs)), true
	for _, j := range t.jobs {
		discovers[j.Name] = targets.Discovers(j.Name, now)
		all = all && discovers[j.Name]
	}
	if !maps.Equal(discovers, t.discovers) {
		t.discovers = discovers
		// With all, a job that a reload adds or renames need not wait for the next update.
		t.scraper.Discover(func(job string) bool { return all || discovers[job] })
	}
	s.compareLocked(statuses, now)
}

// compareLocked compares the digests of the nodes' jobs and targets.
func (s *Sharing) compareLocked(statuses map[placement.NodeID]NodeState, now time.Time) {
	t, self := &s.scraping, s.peers.Self()
	if now.Sub(t.compared) < compareInterval {
		return
	}
	t.compared = now
	own := statuses[self]
	// Nodes without jobs are starting or stopping.
	maps.DeleteFunc(statuses, func(id placement.NodeID, other NodeState) bool { return id == self || other.Jobs == 0 })
	differ := t.differ.Look(now, own, statuses)
	s.metrics.differ.Set(float64(len(differ)))
	if len(differ) == 0 {
		t.drift.Store(nil)
	}
	maps.DeleteFunc(t.warned, func(id placement.NodeID, _ bool) bool { return !slices.Contains(differ, id) })
	for _, id := range differ {
		if t.warned[id] {
			continue
		}
		select {
		case t.drifted <- id:
			t.warned[id] = true
		default: // The next comparison tries again.
		}
	}
}

// explainDrifts asks the nodes whose digests differ for their jobs, and logs the differences, until ctx ends.
func (s *Sharing) explainDrifts(ctx context.Context) {
	for {
		select {
		case id := <-s.scraping.drifted:
			if d := s.explainDrift(ctx, id); d != nil && ctx.Err() == nil {
				s.scraping.drift.Store(d)
				s.opts.Logger.Warn("The scrape jobs or targets of another node have differed from this node's for 5 minutes. Nodes with different jobs don't share targets, "+
					"and a target unknown to the node that should scrape it is not scraped. Use the same configuration on all nodes", "node", d.Node, "difference", d.Difference)
			}
		case <-ctx.Done():
			return
		}
	}
}

// explainDrift returns nil if the difference has disappeared meanwhile.
func (s *Sharing) explainDrift(ctx context.Context, id placement.NodeID) *Drift {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	name := peers.Name(s.peers, id)
	var theirs []Job
	response, err := s.peers.Call(ctx, id, jobsMethod, nil)
	if err == nil {
		err = json.Unmarshal(response, &theirs)
	}
	if err != nil {
		return &Drift{Node: name, Difference: "not known: " + err.Error()}
	}
	differences := Compare(peers.Name(s.peers, s.peers.Self()), s.jobs(), name, theirs)
	if len(differences) == 0 {
		return nil
	}
	return &Drift{Node: name, Difference: strings.Join(differences[:min(len(differences), maxDifferences)], "; ")}
}

// jobs returns the present jobs of this node, or nil if it does not scrape yet.
func (s *Sharing) jobs() []Job {
	s.mu.Lock()
	scraper := s.scraping.scraper
	s.mu.Unlock()
	if scraper == nil {
		return nil
	}
	return scraper.Jobs()
}

func (s *Sharing) serveJobs(context.Context, rpc.Identity, []byte) ([]byte, error) {
	jobs := s.jobs()
	if jobs == nil {
		return nil, &rpc.Error{Code: rpc.Unavailable, Text: "this node does not scrape yet"}
	}
	return json.Marshal(jobs)
}
