package scrape

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/prometheus/prometheus/model/textparse"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// pool is the state of a job. Only Scraper.keep changes it, while holding Scraper.mu.
type pool struct {
	config *job.Config
	sum    uint64    // hash of config, without secrets
	since  time.Time // start of the current configuration

	client  *client
	err     error // why there is no client
	current bool  // client and loops match the configuration

	found   found // discovered groups on which the targets are based
	settled bool  // targets that were not found have been removed
	loops   []*loop
	dropped []*job.Target
	invalid []*job.InvalidError

	droppedCount int
	complaint    string // last logged error about targets
	warning      string // last logged warning about targets
}

// keepTime is how long targets of a discovery are kept that has not sent a result since it started.
const keepTime = 30 * time.Second

var errTargetLimit = errors.New("target_limit is exceeded")

// configure applies the jobs that were last passed to Apply.
func (s *Scraper) configure(ctx context.Context) {
	s.mu.Lock()
	jobs, discovers, old := s.mu.jobs, s.mu.discovers, s.mu.pools
	s.mu.Unlock()
	s.finder.set(ctx, jobs, discovers)

	paths := map[string]bool{}
	pools := make(map[string]*pool, len(jobs))
	for _, c := range jobs {
		paths[c.ScrapeFailureLogFile] = true
		p := old[c.JobName]
		switch {
		case p == nil:
			p = new(pool).with(c)
		case !reflect.DeepEqual(p.config, c):
			p = p.with(c)
		}
		pools[c.JobName] = p
		s.metrics.targetLimit.WithLabelValues(c.JobName).Set(float64(c.TargetLimit))
	}
	failures, err := openFailureLogs(paths)
	if err != nil {
		s.opts.Logger.Error("Could not open a scrape_failure_log_file; failed scrapes are not logged there", "err", err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for name, p := range old {
		if pools[name] == nil {
			for _, l := range p.loops {
				l.gone = true
			}
			s.metrics.forget(name)
			defer p.client.close()
		}
	}
	s.mu.pools = pools
	_ = s.mu.failures.close() // Nothing more is written to them.
	s.mu.failures = failures
}

// with returns the pool with a new configuration.
func (p *pool) with(c *job.Config) *pool {
	next := *p
	next.config, next.since, next.current = c, time.Now(), false
	next.sum = c.Digest()
	return &next
}

// sync updates the loops of a job to the discovered targets. complete is false if results are missing or something must be
// retried.
func (s *Scraper) sync(p *pool) (changed, complete bool) {
	f := s.finder.of(p.config.JobName)
	settled := f.complete || time.Since(p.since) >= keepTime
	if p.current && f.version == p.found.version && f.paused == p.found.paused && settled == p.settled {
		return false, f.complete
	}
	renew := !p.current
	if renew {
		s.connect(p)
	}
	begun := time.Now()
	active, dropped, errs := p.config.Targets(f.groups)
	s.complain(p, active, errs)
	known := make([]*job.Target, len(p.loops))
	for i, l := range p.loops {
		known[i] = l.plan.target
	}
	from := match(known, active)
	plans := make([]*plan, len(active))
	for i, t := range active {
		var before *plan
		if k := from[i]; k >= 0 && !renew {
			before = p.loops[k].plan
		}
		plans[i] = s.plan(p, t, before, len(active))
	}
	p.client.keep(active)
	s.follow(p, plans, from, settled, f.paused)

	var invalid []*job.InvalidError
	for _, err := range errs {
		if e, ok := errors.AsType[*job.InvalidError](err); ok {
			invalid = append(invalid, e)
		}
	}

	s.mu.Lock()
	p.found, p.settled, p.current = f, settled, p.err == nil
	p.dropped, p.droppedCount, p.invalid = dropped, len(dropped), invalid
	if most := int(p.config.KeepDroppedTargets); most > 0 && len(dropped) > most {
		p.dropped = dropped[:most:most]
	}
	s.mu.Unlock()

	name, groups := p.config.JobName, 0
	for _, g := range f.groups {
		groups += len(g.Targets)
	}
	s.metrics.discovered.WithLabelValues(name).Set(float64(groups))
	s.metrics.targets.WithLabelValues(name).Set(float64(len(active)))
	s.metrics.syncFailures.WithLabelValues(name).Add(float64(len(errs)))
	s.metrics.syncs.Observe(time.Since(begun).Seconds())
	return true, f.complete && p.err == nil
}

// connect creates a new HTTP client for the job.
func (s *Scraper) connect(p *pool) {
	old, before := p.client, p.err
	p.client, p.err = newClient(&s.opts, p.config)
	if p.err != nil && (before == nil || before.Error() != p.err.Error()) { // Log it once, since it is retried.
		s.opts.Logger.Error("Could not set up the HTTP client of a scrape job; retrying", "scrape_pool", p.config.JobName, "err", p.err)
	}
	old.close()
}

// plan returns the plan for scraping t. before is its previous plan, if any.
func (s *Scraper) plan(p *pool, t *job.Target, before *plan, targets int) *plan {
	next := &plan{target: t, moves: s.recentZoneChanges(before, t)}
	if before != nil && before.target.Config == t.Config && before.target.Same(t) && before.client != nil {
		next.client, next.request, next.rules = before.client, before.request, before.rules
		next.own.Store(before.own.Load())
	} else {
		next.rules = s.rules(t)
		if next.err = p.err; next.err == nil {
			next.client, next.request, next.err = p.client.of(t)
		}
	}
	if limit := int(p.config.TargetLimit); next.err == nil && limit > 0 && targets > limit {
		next.err = fmt.Errorf("%w: there are %d targets, the limit is %d", errTargetLimit, targets, limit)
	}
	return next
}

// rules returns the settings for parsing the response of t.
func (s *Scraper) rules(t *job.Target) *exposition.Rules {
	c := t.Config
	return &exposition.Rules{
		Labels:      t.SampleLabels,
		ShareLabels: true,
		Parser: textparse.ParserOptions{
			EnableTypeAndUnitLabels:                 s.opts.TypeAndUnitLabels,
			IgnoreNativeHistograms:                  !t.NativeHistograms,
			ConvertClassicHistogramsToNHCB:          t.ConvertHistograms,
			KeepClassicOnClassicAndNativeHistograms: t.ClassicHistograms,
			OpenMetricsSkipSTSeries:                 s.opts.StartTimes,
			EnableOpenMetrics2:                      s.opts.OpenMetrics2,
			FallbackContentType:                     c.ScrapeFallbackProtocol.ContentType(),
		},
		Names:            c.MetricNameValidationScheme,
		IgnoreTimestamps: !c.HonorTimestamps,
		TrackTimestamps:  c.TrackTimestampsStaleness,
		SampleLimit:      int(c.SampleLimit),
		LabelLimit:       int(c.LabelLimit),
		LabelNameLength:  int(c.LabelNameLengthLimit),
		LabelValueLength: int(c.LabelValueLengthLimit),
		BucketLimit:      int(c.NativeHistogramBucketLimit),
		MinBucketFactor:  c.NativeHistogramMinBucketFactor,
	}
}

// follow applies the plans to the loops of the job. If settled is set, targets without a plan are gone. If paused is set,
// other nodes may still have them.
func (s *Scraper) follow(p *pool, plans []*plan, from []int, settled, paused bool) {
	now := s.opts.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	loops := make([]*loop, 0, len(plans))
	goesOn := make(map[*loop]bool, len(plans))
	for i, next := range plans {
		var l *loop
		if from[i] >= 0 && !p.loops[from[i]].over {
			l = p.loops[from[i]]
		} else {
			l = &loop{plan: next}
			s.mu.schedule.put(l, next.target.Next(now))
		}
		changed := l.plan.target.Interval != next.target.Interval
		l.plan, l.gone, l.left = next, false, false
		if changed && !l.busy {
			s.mu.schedule.move(l, l.next(now))
		}
		loops, goesOn[l] = append(loops, l), true
	}
	for _, l := range p.loops {
		if !goesOn[l] && !l.over {
			if settled && !l.gone {
				l.gone, l.left = true, paused
			}
			loops = append(loops, l)
		}
	}
	p.loops = loops
	wake(s.sooner)
}

// complain logs errors and warnings about targets, once for as long as they are the same.
func (s *Scraper) complain(p *pool, active []*job.Target, errs []error) {
	complaint := ""
	if len(errs) > 0 {
		complaint = errs[0].Error()
	}
	if complaint != p.complaint && complaint != "" {
		s.opts.Logger.Error("Ignoring invalid targets", "scrape_pool", p.config.JobName, "targets", len(errs), "err", complaint)
	}
	p.complaint = complaint

	warning, suspect := "", 0
	for _, t := range active {
		if w := t.Warning(); w != "" {
			warning, suspect = cmp.Or(warning, w), suspect+1
		}
	}
	if warning != p.warning && warning != "" {
		s.opts.Logger.Warn("Some targets can never be scraped", "scrape_pool", p.config.JobName, "targets", suspect, "warning", warning)
	}
	p.warning = warning
}
