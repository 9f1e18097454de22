package scrape

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
)

// finder runs the service discoveries of all jobs. A discovery with the same configuration in several jobs runs only once,
// since each is a client of some API.
type finder struct {
	options discover.Options // except for the job's name
	changed chan struct{}    // something was found

	running sync.WaitGroup
	mu      struct {
		sync.Mutex
		jobs map[string][]*search
	}
}

// search is a running discovery. It is nil for one that this node leaves to others.
type search struct {
	config discovery.Config
	stop   context.CancelFunc // nil for static targets

	// Guarded by finder.mu.
	groups   discover.Groups
	answered bool
	updates  uint64
}

// found is the result of a job's discoveries.
type found struct {
	groups []*targetgroup.Group // in a stable order
	// complete is set when each discovery has sent a result since it started.
	complete bool
	// states has the state of each discovery, except for static targets.
	states []share.Discovery
	// paused is set if the job has discoveries that this node leaves to others.
	paused bool
	// version changes when the groups may have changed.
	version uint64
}

// set starts and stops discoveries so that exactly those of the given jobs run for which discovers returns true.
func (f *finder) set(ctx context.Context, jobs []*job.Config, discovers func(job string) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []*search
	for _, searches := range f.mu.jobs {
		all = append(all, searches...)
	}
	all = slices.DeleteFunc(all, func(s *search) bool { return s == nil })
	needed := map[*search]bool{}
	next := make(map[string][]*search, len(jobs))
	for _, c := range jobs {
		searches := make([]*search, 0, len(c.Discovery))
		for _, d := range c.Discovery {
			if _, static := d.(discovery.StaticConfig); !static && discovers != nil && !discovers(c.JobName) {
				searches = append(searches, nil)
				continue
			}
			s := same(all, d)
			if s == nil {
				s = f.begin(ctx, c.JobName, d)
				all = append(all, s)
			}
			needed[s] = true
			searches = append(searches, s)
		}
		next[c.JobName] = searches
	}
	for _, s := range all {
		if !needed[s] && s.stop != nil {
			s.stop()
		}
	}
	f.mu.jobs = next
}

// same returns the search with this configuration. Static targets need no sharing.
func same(all []*search, c discovery.Config) *search {
	if _, fixed := c.(discovery.StaticConfig); fixed {
		return nil
	}
	i := slices.IndexFunc(all, func(s *search) bool {
		return reflect.TypeOf(s.config) == reflect.TypeOf(c) && reflect.DeepEqual(s.config, c)
	})
	if i < 0 {
		return nil
	}
	return all[i]
}

func (f *finder) begin(ctx context.Context, set string, c discovery.Config) *search {
	s := &search{config: c, groups: discover.Groups{}}
	if fixed, ok := c.(discovery.StaticConfig); ok {
		s.found(fixed)
		return s
	}
	o := f.options
	o.Set = set
	o.Jobs = func() []string { return f.jobsOf(s) }
	ctx, s.stop = context.WithCancel(ctx)
	f.running.Go(func() {
		discover.Run(ctx, discover.New(c, o), func(groups []*targetgroup.Group) {
			f.mu.Lock()
			s.found(groups)
			f.mu.Unlock()
			wake(f.changed)
		})
	})
	return s
}

// jobsOf returns the jobs that share a search.
func (f *finder) jobsOf(s *search) (jobs []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, searches := range f.mu.jobs {
		if slices.Contains(searches, s) {
			jobs = append(jobs, name)
		}
	}
	return jobs
}

// found records an update.
func (s *search) found(groups []*targetgroup.Group) {
	s.answered = true
	s.updates++
	s.groups.Update(groups)
}

func (s *search) state() share.Discovery {
	switch {
	case len(s.groups) > 0:
		return share.Found
	case s.answered:
		return share.Empty
	}
	return share.Silent
}

// of returns the discovered targets of a job.
func (f *finder) of(name string) found {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := found{complete: true}
	for _, s := range f.mu.jobs[name] {
		if s == nil {
			all.states, all.paused = append(all.states, share.Silent), true
			continue
		}
		if s.stop != nil {
			all.states = append(all.states, s.state())
		}
		all.groups = append(all.groups, s.groups.Sorted()...)
		all.complete = all.complete && s.answered
		all.version += s.updates
	}
	return all
}

// wake sends to c, which has capacity 1, without blocking.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
