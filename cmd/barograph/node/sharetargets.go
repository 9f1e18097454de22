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

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/discovery"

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

	// The following fields are guarded by sharing.mu.
	since    time.Time // start of this node's discovery; zero: it does not discover
	ready    bool      // this node accepts targets
	lost     time.Time // time at which other nodes became responsible for discovery; zero: this node is responsible
	digests  [2]uint64
	compared time.Time
	differ   share.Differences
	warned   map[placement.NodeID]bool

	changed atomic.Bool // the configuration file has changed since the digests were computed
	asking  atomic.Bool // a node is being asked for its differences

	mu struct { // locked after sharing.mu
		sync.Mutex
		jobs      []*job.Config // jobs of the configuration file
		sums      []uint64      // hashes of the jobs without secrets
		discovers bool
	}
}

// scrape starts to scrape this node's share of the targets. apply must be called with the jobs of each configuration.
func (s *sharing) scrape(scraper *scrape.Scraper) (apply func([]*job.Config)) {
	t := &scrapeSharing{sharing: s, scraper: scraper, warned: map[placement.NodeID]bool{}}
	return func(jobs []*job.Config) {
		sums := make([]uint64, len(jobs))
		for i, c := range jobs {
			sums[i] = xxhash.Sum64String(c.String())
		}
		t.mu.Lock()
		t.mu.jobs, t.mu.sums = jobs, sums
		t.applyLocked()
		t.mu.Unlock()
		t.changed.Store(true)
		s.scrapes.CompareAndSwap(nil, t)
		s.update()
	}
}

// applyLocked passes the jobs to the scraper. If this node does not discover, they have only static targets.
func (t *scrapeSharing) applyLocked() {
	jobs := t.mu.jobs
	if !t.mu.discovers {
		jobs = make([]*job.Config, len(jobs))
		for i, c := range t.mu.jobs {
			own := *c
			own.Discovery = slices.DeleteFunc(slices.Clone(c.Discovery), func(d discovery.Config) bool {
				_, static := d.(discovery.StaticConfig)
				return !static
			})
			jobs[i] = &own
		}
	}
	t.scraper.Apply(jobs)
}

func (t *scrapeSharing) discover(all bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.discovers = all
	t.applyLocked()
}

// mine reports whether this node scrapes a target: each node scrapes its own targets, and a share of the others.
func (s *sharing) mine(t *job.Target) bool {
	if t.Own {
		return true
	}
	mine := s.targets.Load().Has(t.Hash(), time.Now())
	if mine && t.Loopback {
		if _, told := s.loopback.LoadOrStore(t.Config.JobName, true); !told {
			s.member.node.logger.Warn("A localhost target sets the label instance, so its series would be the same on all nodes: only this node "+
				"scrapes it. Remove the label to have each node scrape its own, with its name as instance", "job", t.Config.JobName, "target", t.URL)
		}
	}
	return mine
}

// jobs returns the digests of this node's jobs.
func (t *scrapeSharing) jobs() []share.Job {
	known := map[string]scrape.Digest{}
	for _, d := range t.scraper.Digest() {
		known[d.Job] = d
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	jobs := make([]share.Job, len(t.mu.jobs))
	for i, c := range t.mu.jobs {
		d := known[c.JobName]
		jobs[i] = share.Job{Name: c.JobName, Config: t.mu.sums[i], Targets: d.Targets, Sum: d.Sum}
	}
	return jobs
}

// describe sets the fields of the share.Word about targets.
func (t *scrapeSharing) describe(own *share.Word, now time.Time) {
	if t.changed.Swap(false) || now.Sub(t.compared) >= compareEvery {
		t.digests[0], t.digests[1] = share.Digest(t.jobs())
	}
	t.ready = !t.since.IsZero() && (t.ready || t.scraper.Answered() || now.Sub(t.since) >= share.Patience)
	own.Targets, own.Discovers, own.Jobs, own.Known = t.ready, t.ready, t.digests[0], t.digests[1]
}

// follow starts or stops this node's discovery, and compares the nodes' jobs and targets.
func (t *scrapeSharing) follow(discover []share.Node, words map[placement.NodeID]share.Word, now time.Time) {
	self := t.sharing.member.cluster.Self()
	mine := slices.ContainsFunc(discover, func(n share.Node) bool { return n.ID == self })
	switch {
	case mine && t.since.IsZero():
		t.since, t.lost = now, time.Time{}
		t.discover(true)
	case mine:
		t.lost = time.Time{}
	case t.since.IsZero():
	case t.lost.IsZero():
		t.lost = now
	case now.Sub(t.lost) >= share.Keep:
		t.since = time.Time{}
		t.discover(false)
	}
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
	to, ok := r.cluster.Peer(id)
	p := r.cluster.Placement()
	if !ok || p == nil {
		return
	}
	name := id.String()
	if n, ok := p.Node(id); ok {
		name = n.Name
	}
	ctx, cancel := context.WithTimeout(context.Background(), compareTime)
	defer cancel()
	var theirs []share.Job
	answer, err := r.cluster.RPC().Call(ctx, to, jobsMethod, nil)
	if err == nil {
		err = json.Unmarshal(answer, &theirs)
	}
	var why string
	if words := share.Compare(r.node.cfg.Name, t.jobs(), name, theirs); err != nil {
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
func (s *sharing) serveJobs(calls *rpc.Transport) {
	calls.Handle(rpc.Method{Name: jobsMethod, MaxMessage: maxJobs}, rpc.Unary(func(context.Context, rpc.Identity, []byte) ([]byte, error) {
		scrapes := s.scrapes.Load()
		if scrapes == nil {
			return nil, &rpc.Error{Code: rpc.Unavailable, Text: "this node does not scrape yet"}
		}
		return json.Marshal(scrapes.jobs())
	}))
}

// shareTargetsLocked updates this node's share of the targets. words includes this node's own, and is modified.
func (s *sharing) shareTargetsLocked(nodes []share.Node, words map[placement.NodeID]share.Word, now time.Time) {
	own, most := words[s.member.cluster.Self()], s.member.node.file.Load().Barograph.Scrape.Nodes
	discover, scrape := share.Scrapers(nodes, most, func(id placement.NodeID) bool { return words[id].Targets })
	// While a new configuration file is rolled out, only nodes with the same jobs share their targets. A target in both
	// files is then scraped twice, with the same timestamps.
	scrape = slices.DeleteFunc(slices.Clone(scrape), func(n share.Node) bool {
		theirs := words[n.ID].Jobs
		return theirs != 0 && own.Jobs != 0 && theirs != own.Jobs
	})
	s.targets.Store(s.targets.Load().With(scrape, now))
	s.metrics.scrape.Set(float64(len(scrape)))
	if scrapes := s.scrapes.Load(); scrapes != nil && !s.mu.left {
		scrapes.follow(discover, words, now)
	}
}
