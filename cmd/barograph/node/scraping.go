package node

import (
	"context"
	"net"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/scrape"
)

func (s *stack) scrapeOptions() scrape.Options {
	opts := scrape.Options{
		Appender:          s.appender,
		Now:               s.limits.Now,
		External:          s.external,
		UserAgent:         "Barograph/" + version.Version,
		StartTimes:        s.cfg.Feature("st-storage") || s.cfg.Feature("created-timestamp-zero-ingestion"),
		TypeAndUnitLabels: s.cfg.Feature("type-and-unit-labels"),
		OpenMetrics2:      s.cfg.Feature("openmetrics2"),
		Zstd:              s.cfg.Feature("zstd-scrape"),
		LabelLimits:       s.limits.LabelLimits,
		HistogramBuckets:  s.limits.HistogramBuckets,
		MemoryBytes:       int64(s.memory),
		Discovery:         s.discovery,
		Logger:            s.logger,
		Registerer:        s.registry,
	}
	if _, port, err := net.SplitHostPort(s.listeners[0].Addr().String()); err == nil {
		opts.ListenPort = port
	}
	if network := s.cfg.network; network != nil {
		opts.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }
	}
	return opts
}

// runScraping scrapes the configuration file's targets.
func (s *stack) runScraping(c *scope) error {
	opts := s.scrapeOptions()
	opts.Own = s.pushPort.Recognize
	m := s.member
	if m != nil {
		opts.Mine, opts.Changed = m.sharing.OwnsTarget, m.sharing.Update
	}
	scraper, err := scrape.New(opts)
	if err != nil {
		return err
	}
	if m != nil {
		m.sharing.Scrape(scraper)
	}
	s.watchConfig(func(f *config.File) { scraper.Apply(f.Jobs()) })
	s.scraper.Store(scraper)
	s.sources.Scraper = scraper
	c.run(func(ctx context.Context) error {
		ctx, end := s.untilHandover(ctx)
		defer end()
		scraper.Run(ctx)
		return nil
	})
	return nil
}

// untilHandover returns a context for scraping or keeping pushed groups. In a cluster it outlives ctx until the other nodes have
// taken over.
func (s *stack) untilHandover(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.member == nil {
		return context.WithCancel(ctx)
	}
	return s.member.sharing.UntilHandover(ctx)
}
