package scrape

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// handoverTime is how long a node remembers the series of a target that another node has taken over. The target may be
// removed there before that node has scraped it, and then only this one can end the series. After the default lookback
// delta they have ended by themselves.
const handoverTime = 5 * time.Minute

// skip leaves a scrape to another node.
func (s *Scraper) skip(v visit) {
	v.status.Store(nil)
	if v.reporter != nil && v.at.Sub(v.scraped) >= handoverTime {
		s.forget(v.loop)
	}
}

// forget resets the loop, and returns its series that have no stale marker yet.
func (s *Scraper) forget(l *loop) (live []*exposition.Series) {
	if reader := l.reader.Load(); reader != nil && l.reporter != nil {
		samples, _ := reader.Read(nil, "")
		live = append(samples.Gone, l.reporter.series[:l.reporter.live]...)
	}
	l.reader.Store(nil)
	l.status.Store(nil)
	l.rules, l.reporter, l.described, l.overLimits = nil, nil, time.Time{}, overLimits{}
	s.memory.keep(l, 0)
	return live
}

// end writes stale markers for the series of a target that is gone, with the timestamp of its first missed scrape.
//
// Another target may continue some of the series. The storage drops their markers if it has a newer sample, so end first
// waits until that target has been scraped once more, unless ctx ends.
func (s *Scraper) end(ctx context.Context, v visit, live []*exposition.Series) {
	interval := v.plan.target.Interval
	backoff.Sleep(ctx, v.at.Add(interval+max(interval/10, time.Second)).Sub(s.opts.Now()))
	s.queue.add(v.plan.target.Hash(), func(b *batch) {
		b.ends = true
		for _, series := range live {
			b.AddEnd(series, v.at.UnixMilli())
		}
	})
}
