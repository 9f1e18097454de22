package scrape

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/storage/frame"
)

// Health is the health of a target.
type Health string

// Results of the last scrape.
const (
	Unknown Health = "unknown" // not scraped yet
	Up      Health = "up"
	Down    Health = "down"
)

// Status is the status of a target. The zero value means that it was not scraped yet.
type Status struct {
	Target *job.Target
	// GlobalURL is the target's URL as seen from other machines.
	GlobalURL string
	// Mine is set if this node scrapes the target. Otherwise the fields below are empty.
	Mine bool

	Health       Health
	LastError    string    // why it is down, or which series were dropped although it is up
	LastScrape   time.Time // timestamp of its samples
	LastDuration time.Duration
	LastSamples  int // number of exposed samples

	// Metadata of the exposed metrics.
	Metadata []frame.Metadata
}

// Targets returns all targets, sorted by job and URL.
func (s *Scraper) Targets() []Status {
	s.mu.Lock()
	var loops []*loop
	var plans []*plan
	for _, p := range s.mu.pools {
		for _, l := range p.loops {
			if !l.gone {
				loops, plans = append(loops, l), append(plans, l.plan)
			}
		}
	}
	s.mu.Unlock()
	all := make([]Status, len(loops))
	for i, l := range loops {
		st, target := &all[i], plans[i].target
		if s.isMine(plans[i]) {
			if last := l.status.Load(); last != nil {
				*st = *last
			}
			if r := l.reader.Load(); r != nil {
				st.Metadata = r.Metadata()
			}
			st.Mine = true
		}
		st.Target, st.GlobalURL, st.Health = target, s.global(target.URL), cmp.Or(st.Health, Unknown)
	}
	slices.SortStableFunc(all, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.Target.Config.JobName, b.Target.Config.JobName), cmp.Compare(a.Target.URL, b.Target.URL))
	})
	return all
}

// Active returns the targets that this node scrapes.
func (s *Scraper) Active() []Status {
	return slices.DeleteFunc(s.Targets(), func(s Status) bool { return !s.Mine })
}

// Dropped returns the targets dropped by relabelling, limited by keep_dropped_targets, and their total number for each job.
func (s *Scraper) Dropped() (targets []*job.Target, counts map[string]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts = make(map[string]int, len(s.mu.pools))
	for _, name := range slices.Sorted(maps.Keys(s.mu.pools)) {
		p := s.mu.pools[name]
		targets = append(targets, p.dropped...)
		counts[name] = p.droppedCount
	}
	return targets, counts
}

// Invalid returns the discovered targets that can't be scraped, sorted by job.
func (s *Scraper) Invalid() (targets []*job.InvalidError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.mu.pools)) {
		targets = append(targets, s.mu.pools[name].invalid...)
	}
	return targets
}

// Pools returns the names of all jobs.
func (s *Scraper) Pools() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.mu.pools))
}

// ErrNoPool is returned if there is no job with that name.
var ErrNoPool = errors.New("scrape pool not found")

// Config returns the configuration of a job as YAML and its relabelling rules, both without secrets.
func (s *Scraper) Config(name string) (text string, rules []*relabel.Config, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.mu.pools[name]
	if p == nil {
		return "", nil, fmt.Errorf("%w: %q", ErrNoPool, name)
	}
	return p.config.String(), p.config.RedactedRules(), nil
}

// global replaces localhost by the name under which others reach this machine.
func (s *Scraper) global(text string) string {
	u, err := url.Parse(text)
	if err != nil || s.opts.External == nil {
		return text
	}
	if host := u.Hostname(); host != "localhost" && host != "127.0.0.1" && host != "::1" {
		return text
	}
	if port := u.Port(); port == s.opts.ListenPort {
		u.Scheme, u.Host = s.opts.External.Scheme, s.opts.External.Host // It is this node.
	} else if u.Host = s.opts.External.Hostname(); port != "" {
		u.Host = net.JoinHostPort(u.Host, port)
	}
	return u.String()
}

// Jobs returns the jobs in force for comparison with other nodes, sorted by name; nil until the first ones are. The result
// is read-only.
func (s *Scraper) Jobs() []share.Job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.described
}

// describe updates Jobs, and reports whether more than their targets has changed.
func (s *Scraper) describe() (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]share.Job, 0, len(s.mu.pools))
	for _, name := range slices.Sorted(maps.Keys(s.mu.pools)) {
		p := s.mu.pools[name]
		j := share.Job{Name: name, Config: p.sum, Discoveries: p.found.states}
		for _, l := range p.loops {
			if !l.gone && !l.plan.target.Own {
				j.Targets++
				j.Sum += l.plan.target.Hash()
				j.Zones += zoneDigest(l.plan.target)
			}
		}
		all = append(all, j)
	}
	changed = s.mu.described == nil || !slices.EqualFunc(all, s.mu.described, func(a, b share.Job) bool {
		return a.Name == b.Name && a.Config == b.Config && slices.Equal(a.Discoveries, b.Discoveries)
	})
	s.mu.described = all
	return changed
}

// label returns a label set by discovery or relabelling; "" if it is missing.
func label(t *job.Target, name string) string { return t.Labels.Get(name) }

// ScrapeInterval returns the interval as in the target's labels.
func (s *Status) ScrapeInterval() string { return label(s.Target, model.ScrapeIntervalLabel) }

// ScrapeTimeout returns the timeout as in the target's labels.
func (s *Status) ScrapeTimeout() string { return label(s.Target, model.ScrapeTimeoutLabel) }
