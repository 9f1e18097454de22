package scrape

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// Scraper scrapes the targets of all jobs.
type Scraper struct {
	opts    Options
	hasher  *ingest.Hasher
	metrics *metrics
	queue   *queue
	finder  *finder
	memory  *memory

	// turns has a token for each processor. Responses are parsed only with a token, so that the node has time for other work
	// when all targets respond at once.
	turns   chan struct{}
	applied chan struct{} // the jobs have changed
	sooner  chan struct{} // the first entry of the schedule may have changed

	mu struct {
		sync.Mutex
		jobs       []*job.Config // in force
		pools      map[string]*pool
		failures   failureLogs
		schedule   schedule
		duplicates Duplicates
		discovers  func(job string) bool // nil: all jobs
		described  []share.Job           // nil until the first jobs are in force
	}
}

// New returns a Scraper without jobs. It starts nothing.
func New(opts Options) (*Scraper, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("scraping: %w", err)
	}
	opts.EnsureDefaults()
	s := &Scraper{
		opts: opts, hasher: ingest.NewHasher(), metrics: newMetrics(opts.Registerer, &opts),
		turns: make(chan struct{}, runtime.GOMAXPROCS(0)), applied: make(chan struct{}, 1), sooner: make(chan struct{}, 1),
	}
	s.memory = newMemory(opts.MemoryBytes, s.metrics.memoryWaits)
	s.memory.observe(opts.Registerer)
	s.queue = &queue{
		appender: opts.Appender, limit: opts.BacklogBytes, logger: opts.Logger, metrics: s.metrics,
		more: make(chan struct{}, 1), filled: make(chan struct{}, 1), refused: map[ingest.Reason]time.Time{},
	}
	s.finder = &finder{changed: make(chan struct{}, 1), options: discover.Options{
		UserAgent: opts.UserAgent, Dial: opts.Dial, Logger: opts.Logger, Metrics: opts.Discovery,
	}}
	s.mu.pools = map[string]*pool{}
	return s, nil
}

// Apply sets the jobs. Unchanged ones are not interrupted.
func (s *Scraper) Apply(jobs []*job.Config) {
	s.mu.Lock()
	s.mu.jobs = jobs
	s.mu.Unlock()
	wake(s.applied)
}

// Discover limits service discovery to the jobs for which f returns true. The others have only their static targets. Targets
// that are dropped for this reason get no stale markers, since other nodes go on scraping them.
func (s *Scraper) Discover(f func(job string) bool) {
	s.mu.Lock()
	s.mu.discovers = f
	s.mu.Unlock()
	wake(s.applied)
}

// Run scrapes until ctx ends. Running scrapes may then finish within a short time.
func (s *Scraper) Run(ctx context.Context) {
	late, cut := context.WithCancel(context.WithoutCancel(ctx))
	defer cut()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-late.Done():
		case <-time.After(s.opts.StopTime):
			cut()
		}
	})()

	var parts sync.WaitGroup
	parts.Go(func() { s.keep(ctx) })
	parts.Go(func() { s.queue.run(ctx) })
	s.serve(ctx, late)
	parts.Wait()
	s.finder.running.Wait()
	s.queue.end()

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.mu.pools {
		p.client.close()
	}
	if err := s.mu.failures.close(); err != nil {
		s.opts.Logger.Warn("Could not close a scrape_failure_log_file", "err", err)
	}
}

// longestWait is the maximum time between checks of the clock, which may have been set.
const longestWait = time.Minute

// serve scrapes each target at its times until ctx ends, and returns when all scrapes have ended.
func (s *Scraper) serve(ctx, late context.Context) {
	var scrapes sync.WaitGroup
	defer scrapes.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	before := s.opts.Now()
	for ctx.Err() == nil {
		now := s.opts.Now().Round(0) // The monotonic clock is never set back.
		if before.Sub(now) > time.Second {
			s.opts.Logger.Info("The clock was set back; rescheduling all scrapes", "by", before.Sub(now))
			s.mu.Lock()
			s.mu.schedule.reset(now)
			s.mu.Unlock()
		}
		before = now
		visits, wait := s.due(now)
		for _, v := range visits {
			switch {
			case v.last: // Even if the target is another node's by now: that node may never have scraped it.
				live := s.forget(v.loop)
				if s.again(v); v.ends && len(live) > 0 {
					scrapes.Go(func() { s.end(ctx, v, live) })
				}
			case s.isMine(v.plan):
				scrapes.Go(func() {
					s.scrape(late, v)
					s.again(v)
				})
			default:
				s.skip(v)
				s.again(v)
			}
		}
		if len(visits) > 0 {
			continue
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-s.sooner:
		}
	}
}

// due returns the targets that are due, or how long to wait for the next one.
func (s *Scraper) due(now time.Time) (visits []visit, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := s.mu.schedule.take(now); l != nil; l = s.mu.schedule.take(now) {
		at, skipped := l.current(now)
		s.metrics.skipped.Add(float64(skipped))
		s.metrics.delay.Observe(now.Sub(at).Seconds())
		l.busy = true
		visits = append(visits, visit{loop: l, plan: l.plan, at: at, last: l.gone, ends: l.gone && !l.left})
	}
	wait = longestWait
	if len(s.mu.schedule) > 0 {
		wait = min(wait, s.mu.schedule[0].due.Sub(now))
	}
	return visits, wait
}

// again schedules the next iteration of the loop, unless this was the last.
func (s *Scraper) again(v visit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v.busy = false
	if v.last && v.gone {
		v.over = true
		return
	}
	s.mu.schedule.put(v.loop, v.next(v.at))
	if v.place == 0 {
		wake(s.sooner)
	}
}

// keep updates the targets when the configuration or discovered targets change, until ctx ends.
func (s *Scraper) keep(ctx context.Context) {
	retry := time.NewTimer(retryAfter)
	defer retry.Stop()
	for {
		configured := false
		select {
		case <-ctx.Done():
			return
		case <-s.applied:
			s.configure(ctx)
			configured = true
		case <-s.finder.changed:
		case <-retry.C:
		}
		begun := time.Now()
		if !s.syncAll(configured) {
			retry.Reset(retryAfter)
		}
		// Some discoveries send each change separately.
		if !backoff.Sleep(ctx, min(max(leastPause, 10*time.Since(begun)), mostPause)) {
			return
		}
	}
}

const (
	// leastPause is the minimum time between two updates of targets.
	leastPause = 100 * time.Millisecond
	// retryAfter is the time after which an incomplete job is checked again.
	retryAfter = 5 * time.Second
)

// syncAll updates the targets of all jobs. It returns false if results are missing or something must be retried.
func (s *Scraper) syncAll(configured bool) (complete bool) {
	complete, changed := true, configured
	for _, p := range s.pools() {
		synced, done := s.sync(p)
		complete, changed = complete && done, changed || synced
	}
	if changed {
		s.separate()
		if s.describe() {
			s.opts.Changed()
		}
	}
	return complete
}

func (s *Scraper) pools() []*pool {
	s.mu.Lock()
	defer s.mu.Unlock()
	pools := make([]*pool, 0, len(s.mu.pools))
	for _, p := range s.mu.pools {
		pools = append(pools, p)
	}
	return pools
}
