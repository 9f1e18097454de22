package node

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
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
)

const (
	// jobsMethod asks a node for the digests of its scrape jobs.
	jobsMethod = "share.Jobs"
	maxJobs    = 16 << 20 // bytes
	// compareEvery is the interval between comparisons of the nodes' jobs.
	compareEvery = 10 * time.Second
	// compareTime is the timeout for a node's answer.
	compareTime = 5 * time.Second
)

// scrapeSharing is this node's part in discovering and scraping targets.
type scrapeSharing struct {
	sharing *sharing
	scraper *scrape.Scraper
	targets atomic.Pointer[share.Targets]
	asking  atomic.Bool // a node is being asked for its differences
	// loopback has the names of the jobs for which the node has logged that it alone scrapes a localhost target.
	loopback sync.Map

	// The following fields are guarded by sharing.mu.
	jobs      []share.Job     // as in this node's published status
	discovers map[string]bool // jobs whose service discovery runs on this node
	digests   [2]uint64
	compared  time.Time
	differ    share.Differences
	warned    map[placement.NodeID]bool
}

func newScrapeSharing(s *sharing) *scrapeSharing {
	t := &scrapeSharing{sharing: s, warned: map[placement.NodeID]bool{}}
	t.targets.Store(share.NewTargets(s.member.cluster.Self()))
	return t
}

// start has the scraper discover and scrape this node's share of the targets.
func (t *scrapeSharing) start(scraper *scrape.Scraper) {
	t.scraper = scraper
	scraper.Discover(func(string) bool { return false })
	t.sharing.scrapes.Store(t)
}

// mine reports whether this node scrapes a target: each node scrapes its own targets, and a share of the others.
func (t *scrapeSharing) mine(target *job.Target) bool {
	if target.Own {
		return true
	}
	name := target.Config.JobName
	mine := t.targets.Load().Has(name, target.Hash(), time.Now())
	if mine && target.Loopback {
		if _, told := t.loopback.LoadOrStore(name, true); !told {
			t.sharing.member.node.logger.Warn("A localhost target sets the label instance, so its series would be the same on all nodes: only this node "+
				"scrapes it. Remove the label to have each node scrape its own, with its name as instance", "job", name, "target", target)
		}
	}
	return mine
}

// describe sets the fields of the share.Word about targets.
func (t *scrapeSharing) describe(own *share.Word, now time.Time) {
	if t.jobs = t.scraper.Jobs(); t.jobs == nil {
		return
	}
	// Targets may change all the time, so their digest is not published at once.
	if jobs, known := share.Digest(t.jobs); jobs != t.digests[0] || now.Sub(t.compared) >= compareEvery {
		t.digests = [2]uint64{jobs, known}
	}
	own.Describe(t.jobs)
	own.Jobs, own.Known = t.digests[0], t.digests[1]
	own.Discovers = !slices.ContainsFunc(t.jobs, func(j share.Job) bool { return !t.discovers[j.Name] })
}

// shareTargetsLocked updates this node's share of the targets, and starts or stops its service discoveries. A node that
// shuts down keeps its share to the end. words includes this node's own, and is modified.
func (s *sharing) shareTargetsLocked(nodes []share.Node, words map[placement.NodeID]share.Word, now time.Time) {
	if !words[s.member.cluster.Self()].Scrapes {
		return
	}
	t := s.scrapes.Load()
	c := share.Cluster{Nodes: nodes, Words: words, MaxScrapers: s.member.node.file.Load().Barograph.Scrape.Nodes}
	targets := t.targets.Load().With(t.jobs, c, now)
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
	t.compare(words, now)
}

// compare compares the jobs and targets of the nodes.
func (t *scrapeSharing) compare(words map[placement.NodeID]share.Word, now time.Time) {
	self := t.sharing.member.cluster.Self()
	if now.Sub(t.compared) < compareEvery {
		return
	}
	t.compared = now
	own := words[self]
	maps.DeleteFunc(words, func(id placement.NodeID, w share.Word) bool { return id == self || w.Jobs == 0 }) // Nodes without jobs are starting or stopping.
	differ := t.differ.Look(now, own, words)
	t.sharing.metrics.differ.Set(float64(len(differ)))
	if len(differ) == 0 {
		t.sharing.member.node.troubles.differs.Store(nil)
	}
	for id := range t.warned {
		if !slices.Contains(differ, id) {
			delete(t.warned, id)
		}
	}
	for _, id := range differ {
		if !t.warned[id] && t.asking.CompareAndSwap(false, true) {
			t.warned[id] = true
			t.sharing.member.running.Go(func() {
				defer t.asking.Store(false)
				t.warn(id)
			})
		}
	}
}

// warn logs the differences between a node's jobs and those of this node.
func (t *scrapeSharing) warn(id placement.NodeID) {
	r := t.sharing.member
	p := r.cluster.Placement()
	if p == nil {
		return
	}
	name := id.String()
	if n, ok := p.Node(id); ok {
		name = n.Name
	}
	ctx, cancel := context.WithTimeout(context.Background(), compareTime)
	defer cancel()
	var theirs []share.Job
	answer, err := r.cluster.Call(ctx, id, jobsMethod, nil)
	if err == nil {
		err = json.Unmarshal(answer, &theirs)
	}
	var why string
	if words := share.Compare(r.node.cfg.Name, t.scraper.Jobs(), name, theirs); err != nil {
		why = "not known: " + err.Error()
	} else if why = strings.Join(words[:min(len(words), 5)], "; "); why == "" {
		return // The difference has disappeared meanwhile.
	}
	difference := name + "\n" + why
	r.node.troubles.differs.Store(&difference)
	r.node.logger.Warn("The scrape jobs or targets of another node have differed from this node's for 5 minutes. Nodes with different jobs don't share targets, "+
		"and a target unknown to the node that should scrape it is not scraped. Use the same configuration on all nodes", "node", name, "difference", why)
}

// serveJobs registers the method for other nodes.
func (s *sharing) serveJobs(calls peers.Peers) {
	calls.Handle(rpc.Method{Name: jobsMethod, MaxMessage: maxJobs}, rpc.Unary(func(context.Context, rpc.Identity, []byte) ([]byte, error) {
		scrapes := s.scrapes.Load()
		if scrapes == nil || scrapes.scraper.Jobs() == nil {
			return nil, &rpc.Error{Code: rpc.Unavailable, Text: "this node does not scrape yet"}
		}
		return json.Marshal(scrapes.scraper.Jobs())
	}))
}
