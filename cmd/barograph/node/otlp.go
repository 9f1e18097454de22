package node

import (
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/otlp"
)

// openOTLP opens the routes for metrics by OTLP over HTTP.
func (n *Node) openOTLP(s *stack, _ *member) (door, error) {
	h := otlp.New(s.arrivals.outside(s.appender), s.intake, otlp.Options{
		Lookback:          time.Duration(n.options.Query.LookbackDelta),
		TypeAndUnitLabels: n.cfg.Feature("type-and-unit-labels"),
		Logger:            n.logger,
		Registerer:        n.registry,
	})
	n.follow(func(f *config.File) { h.Set(f.OTLPSettings()) })
	metrics := s.writes.Guard(n.acknowledged(h))
	return door{routes: []route{{"POST /api/v1/otlp/v1/metrics", metrics}, {"POST /otlp/v1/metrics", metrics}}}, nil
}
