package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

// selfJob is the job label of the node's own series.
const selfJob = "barograph"

// selfScraper stores the node's own metrics, as if Prometheus scraped them. So even a node without clients can answer
// queries from its first second on.
type selfScraper struct {
	gatherer prometheus.Gatherer
	appender ingest.Appender

	reader *exposition.Reader
	report [5]*exposition.Series // up and scrape_*
	text   bytes.Buffer
	batch  exposition.Batch
	ended  []*exposition.Series // series that still need a stale marker
}

func newSelfScraper(g prometheus.Gatherer, a ingest.Appender, instance string) (*selfScraper, error) {
	self := &job.Target{Config: &job.Config{}, Public: labels.FromStrings("instance", instance, "job", selfJob)}
	hasher := ingest.NewHasher()
	s := &selfScraper{gatherer: g, appender: a, reader: exposition.NewReader(hasher, &exposition.Rules{Labels: self.SampleLabels})}
	b := labels.NewBuilder(self.Public)
	for i, name := range []string{
		"up", "scrape_duration_seconds", "scrape_samples_scraped", "scrape_samples_post_metric_relabeling", "scrape_series_added",
	} {
		var err error
		if s.report[i], err = exposition.NewSeries(hasher, b.Set(model.MetricNameLabel, name).Labels()); err != nil {
			return nil, fmt.Errorf("store the node's own metrics: %w", err)
		}
	}
	return s, nil
}

// timed is an appender that knows the time of the other nodes.
type timed interface {
	Times(context.Context) (earliest, latest time.Time)
}

// wrongClock is the difference to the other nodes' clocks from which on a node uses their time for its own samples.
const wrongClock = 5 * time.Second

var errTime = errors.New("the clocks of the nodes differ, and no majority agrees on the time")

// stamp returns the timestamp for a scrape: the time of the node's own clock, unless that is wrong.
func (s *selfScraper) stamp(ctx context.Context, now time.Time) (time.Time, error) {
	others, ok := s.appender.(timed)
	if !ok {
		return now, nil
	}
	earliest, latest := others.Times(ctx)
	switch {
	case earliest.IsZero() || earliest.Sub(now) < wrongClock && now.Sub(latest) < wrongClock && latest.Sub(earliest) < wrongClock:
		return now, nil
	case latest.Sub(earliest) < wrongClock:
		return latest, nil
	}
	return now, errTime
}

// scrape gathers the metrics once, and appends them with the timestamp now, together with up and scrape_*. Series that
// have disappeared since the last scrape get a stale marker.
func (s *selfScraper) scrape(ctx context.Context, now time.Time) error {
	begun := time.Now()
	now, err := s.stamp(ctx, now)
	if err != nil {
		return err
	}
	t := now.UnixMilli()
	got, err := s.gather()
	up := 1.0
	if err != nil {
		up, err = 0, fmt.Errorf("gather the node's own metrics: %w", err)
	}
	s.batch.Reset()
	s.batch.AddAll(got, t)
	for i, v := range []float64{up, time.Since(begun).Seconds(), float64(got.Exposed), float64(got.Kept), float64(got.Added)} {
		s.batch.Add(s.report[i], t, v)
	}
	s.ended = append(s.ended, got.Gone...)
	for _, gone := range s.ended {
		s.batch.Add(gone, t, math.Float64frombits(value.StaleNaN))
	}
	result, appendErr := s.batch.Append(ctx, s.appender)
	if appendErr != nil {
		return fmt.Errorf("store the node's own metrics: %w", appendErr)
	}
	s.ended = nil
	if n := s.batch.Len() - result.Written.Samples; err == nil && n > 0 {
		err = fmt.Errorf("store the node's own metrics: %d samples were rejected", n)
	}
	return err
}

// gather reads the node's own metrics as text. With an error it also returns the metrics that could be gathered.
func (s *selfScraper) gather() (*exposition.Samples, error) {
	families, err := s.gatherer.Gather()
	s.text.Reset()
	enc := expfmt.NewEncoder(&s.text, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, f := range families {
		err = errors.Join(err, enc.Encode(f))
	}
	got, readErr := s.reader.Read(s.text.Bytes(), string(expfmt.NewFormat(expfmt.TypeTextPlain)))
	return got, errors.Join(err, readErr)
}

// selfScrapeLoop stores the node's own metrics once per interval until ctx ends.
func (n *Node) selfScrapeLoop(ctx context.Context, s *selfScraper) {
	for {
		select {
		case <-ctx.Done():
			if n.monitor.Gauge().Close() { // Mark the series of problems stale; the remaining nodes report those that last.
				last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
				n.selfScrape(last, s)
				cancel()
			}
			return
		case <-time.After(time.Duration(n.file.Load().Barograph.SelfScrape.Interval)):
			n.selfScrape(ctx, s)
		}
	}
}

func (n *Node) selfScrape(ctx context.Context, s *selfScraper) {
	err := s.scrape(ctx, n.clock.Now())
	if ctx.Err() != nil {
		return
	}
	n.metrics.selfScrapes.Inc()
	if err != nil {
		n.metrics.selfScrapeFailures.Inc()
		n.logger.Warn("Could not store this node's own metrics", "err", err)
	}
}

// runSelfScrape stores the node's own metrics once, and then at each interval.
func (s *stack) runSelfScrape(c *scope) error {
	if !*s.options.SelfScrape.Enabled {
		return nil
	}
	self, err := newSelfScraper(s.gatherer, s.appender, s.instance())
	if err != nil {
		return err
	}
	s.selfScrape(c.ctx, self)
	c.run(func(ctx context.Context) error {
		s.selfScrapeLoop(ctx, self)
		return nil
	})
	return nil
}
