package node

import (
	"context"
	"net"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/scrape"
)

// openScraping prepares the scraping of the configuration file's targets.
func (n *Node) openScraping(s *stack, others *member) (door, error) {
	opts := scrape.Options{
		Appender:          s.appender,
		Now:               n.limits.Now,
		Own:               s.pushing.own,
		External:          n.external,
		UserAgent:         "Barograph/" + version.Version,
		StartTimes:        n.cfg.Feature("st-storage") || n.cfg.Feature("created-timestamp-zero-ingestion"),
		TypeAndUnitLabels: n.cfg.Feature("type-and-unit-labels"),
		OpenMetrics2:      n.cfg.Feature("openmetrics2"),
		Zstd:              n.cfg.Feature("zstd-scrape"),
		LabelLimits:       n.limits.LabelLimits,
		MemoryBytes:       int64(n.memory),
		Discovery:         n.discovery,
		Logger:            n.logger,
		Registerer:        n.registry,
	}
	if _, port, err := net.SplitHostPort(n.listeners[0].Addr().String()); err == nil {
		opts.ListenPort = port
	}
	if network := n.cfg.network; network != nil {
		opts.Dial = func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }
	}
	var shared *scrapeSharing
	if others != nil {
		shared = newScrapeSharing(others.sharing)
		opts.Mine, opts.Changed = shared.mine, others.sharing.update
	}
	scraper, err := scrape.New(opts)
	if err != nil {
		return door{}, err
	}
	if shared != nil {
		shared.start(scraper)
	}
	n.follow(func(f *config.File) { scraper.Apply(f.Jobs()) })
	n.scraper.Store(scraper)
	return door{run: func(ctx context.Context) error {
		if others != nil { // The other nodes take over before this one stops.
			var end context.CancelFunc
			ctx, end = others.sharing.until(ctx)
			defer end()
		}
		scraper.Run(ctx)
		return nil
	}}, nil
}
