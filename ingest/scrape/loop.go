package scrape

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// plan has the settings for scraping a target. It is immutable; a reload or a discovery creates a new one.
type plan struct {
	target  *job.Target
	client  *http.Client
	request *http.Request
	rules   *exposition.Rules
	// err is why the target can't be scraped; then it is down.
	err error
	// moves has the recent changes of the target's zone.
	moves []zoneChange
	// own is set while the target responds as a push port of this cluster.
	own atomic.Bool
}

// loop is the state of a target between scrapes.
type loop struct {
	// Guarded by Scraper.mu.
	plan  *plan
	due   time.Time
	shift time.Duration // added to the target's times if another target has the same labels
	place int           // index in the schedule, while it is waiting
	busy  bool          // it is being scraped, and does not wait
	gone  bool          // the target is gone: its series end at the next time
	left  bool          // it is gone only because this node does not discover it any more, so its series go on
	over  bool          // its series have ended

	status atomic.Pointer[Status]
	reader atomic.Pointer[exposition.Reader]

	// Owned by the goroutine that scrapes.
	rules    *exposition.Rules // of the reader
	reporter *reporter
	// described is the time when all metadata was last stored.
	described  time.Time
	scraped    time.Time // timestamp of this node's last scrape
	warned     time.Time // last log message about samples that are out of order
	overLimits overLimits
	kept       int64 // see memory.keep
	// Sizes of the last response, as received and decompressed.
	receivedBytes, textBytes int
}

// next returns the first time of the loop after t.
func (l *loop) next(t time.Time) time.Time { return l.plan.target.Next(t.Add(-l.shift)).Add(l.shift) }

// describeEvery is the interval at which unchanged metadata is stored again, since the storage drops metadata that is not
// repeated.
const describeEvery = 10 * time.Minute

// visit is one iteration of a loop.
type visit struct {
	*loop
	plan *plan
	at   time.Time // timestamp of the samples
	last bool      // the target is gone
	ends bool      // its series end, too
}

// scrape scrapes the target and stores the samples. When ctx ends nothing is stored any more.
func (s *Scraper) scrape(ctx context.Context, v visit) {
	reader := v.reader.Load()
	if reader == nil {
		reader = exposition.NewReader(s.hasher, v.plan.rules)
		v.reader.Store(reader)
	} else if v.rules != v.plan.rules {
		reader.SetRules(v.plan.rules)
	}
	v.rules = v.plan.rules
	if v.reporter == nil {
		r, err := newReporter(s.hasher, v.plan.target.Public)
		if err != nil { // The error says which label is invalid.
			s.opts.Logger.Error("Ignoring a target with invalid labels", "target", v.plan.target, "err", err)
			return
		}
		v.reporter = r
	}
	v.scraped = v.at
	s.gather(ctx, v, reader)
	s.memory.keep(v.loop, reader.Bytes())
}

// outcome is the result of a scrape.
type outcome struct {
	samples              *exposition.Samples
	exposed, kept, added int
	bytes                int // -1 if the response was too large
	err                  error
}

// gather stores the samples of the target and the report, unless the node stops meanwhile.
func (s *Scraper) gather(ctx context.Context, v visit, reader *exposition.Reader) {
	begun := time.Now()
	o := s.read(ctx, v, reader)
	if ctx.Err() != nil {
		return
	}
	took, c := time.Since(begun), v.plan.target.Config
	st := &Status{Health: Up, LastScrape: v.at, LastDuration: took, LastSamples: o.exposed}
	up := 1.0
	var exposed exposedReport
	if o.err != nil {
		st.Health, st.LastError, up = Down, o.err.Error(), 0
		s.failed(v, o.err)
		o.samples, _ = reader.Read(nil, "") // This ends all its series.
	} else {
		v.overLimits.update(o.samples, s.opts.LabelLimits())
		st.LastError = cmp.Or(v.overLimits.message, describeInvalidHistograms(o.samples, s.opts.HistogramBuckets()))
		s.dropOutOfOrder(v, o.samples)
		exposed = v.reporter.findExposed(o.samples, v.at.UnixMilli())
	}
	values := report{
		up, took.Seconds(), float64(o.exposed), float64(o.kept), float64(o.added),
		v.plan.target.Timeout.Seconds(), float64(c.SampleLimit), float64(o.bytes),
	}
	n := usual
	if *c.ExtraScrapeMetrics {
		n = len(values)
	}
	s.queue.add(v.plan.target.Hash(), func(b *batch) {
		b.AddAll(o.samples, v.at.UnixMilli())
		for _, gone := range o.samples.Gone {
			b.Add(gone, v.at.UnixMilli(), stale)
		}
		if v.at.Sub(v.described) >= describeEvery {
			if !v.described.IsZero() {
				b.AddMetadata(reader.Metadata()...)
			}
			v.described = v.at
		}
		v.reporter.add(&b.Batch, v.at.UnixMilli(), &values, n, exposed)
	})

	v.status.Store(st)
	s.metrics.scrapes.WithLabelValues(string(st.Health)).Inc()
	s.metrics.duration.Observe(took.Seconds())
}

// dropOutOfOrder removes samples with older timestamps than the target has exposed before.
func (s *Scraper) dropOutOfOrder(v visit, samples *exposition.Samples) {
	dropped, example := samples.DropOutOfOrder(v.at.UnixMilli())
	if dropped == 0 {
		return
	}
	s.metrics.outOfOrder.Add(float64(dropped))
	if time.Since(v.warned) >= tellEvery {
		v.warned = time.Now()
		s.opts.Logger.Warn("Dropping out-of-order samples: the target has exposed newer timestamps for their series. "+
			"Check whether metric_relabel_configs drop a label that tells series apart",
			"scrape_pool", v.plan.target.Config.JobName, "target", v.plan.target, "samples", dropped, "series", example.Labels().String())
	}
}

// read fetches and parses the response of the target.
func (s *Scraper) read(ctx context.Context, v visit, reader *exposition.Reader) (o outcome) {
	o.samples = &exposition.Samples{}
	if o.err = v.plan.err; o.err != nil {
		return o
	}
	defer func() {
		if errors.Is(o.err, errFull) {
			o.bytes, o.err = -1, s.memory.tooLarge(v.plan.target)
		}
	}()
	answer := buffer{budget: &s.memory.received}
	defer answer.free()
	received, header, err := s.fetch(ctx, v, &answer)
	if errors.Is(err, errOwn) { // Its samples are already stored.
		return o
	}
	if o.err = err; err != nil {
		return o
	}
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
	case <-ctx.Done():
		return o
	}
	text := buffer{budget: &s.memory.parsed}
	defer text.free()
	body, err := s.unpack(ctx, v, header.Get("Content-Encoding"), received, &text)
	if o.err = err; err != nil {
		return o
	}
	o.bytes, v.receivedBytes, v.textBytes = len(body), len(received), len(body)
	reader.SetLimit(s.memory.readerLimit(ctx, v.loop, &text.reservation))
	o.samples, o.err = reader.Read(body, header.Get("Content-Type"))
	o.exposed, o.kept, o.added = o.samples.Exposed, o.samples.Kept, o.samples.Added
	s.metrics.samples.Add(float64(o.kept))
	s.metrics.duplicates.Add(float64(o.samples.Duplicates))
	if o.err == nil { // A target that is refused for its size must not keep memory.
		answer.expectAgain()
		text.expectAgain()
	}
	return o
}

// failed counts and logs a failed scrape.
func (s *Scraper) failed(v visit, err error) {
	for _, limit := range []struct {
		err error
		key string
	}{
		{errBodySize, limitBody},
		{exposition.ErrSampleLimit, limitSamples},
		{exposition.ErrLabelLimit, limitLabels},
		{exposition.ErrBucketLimit, limitBuckets},
		{errTargetLimit, limitTargets},
		{errMemory, limitMemory},
	} {
		if errors.Is(err, limit.err) {
			s.metrics.exceeded.WithLabelValues(limit.key).Inc()
		}
	}
	c := v.plan.target.Config
	err = c.Redactor().Error(err) // It may quote the response.
	s.opts.Logger.Debug("Scrape failed", "scrape_pool", c.JobName, "target", v.plan.target, "err", err)
	s.mu.Lock()
	log := s.mu.failures[c.ScrapeFailureLogFile]
	s.mu.Unlock()
	if log != nil {
		log.Error(err.Error(), "job_name", c.JobName, "target", v.plan.target.String()) //nolint:sloglint // As in Prometheus' file.
	}
}
