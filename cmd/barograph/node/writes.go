package node

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/web/overview"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/admission"
	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/otlp"
	"github.com/barograph-db/barograph/ingest/quota"
	"github.com/barograph-db/barograph/ingest/replication/gather"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// maxRegionClockSkew is how far the clock of a region may be ahead of its standby's.
const maxRegionClockSkew = time.Hour

// openWritePath builds the stack of appenders, and the routes for remote write and imports.
func (s *stack) openWritePath(*scope) error {
	memory := limit.NewSeriesMemory(s.limits, limit.MemoryOptions{
		Use: s.seriesMemory, Bytes: s.memory.SeriesBytes(), LabelBytes: s.memory.LabelBytes(), Registerer: s.registry,
	})
	opts := ingest.Options{
		MaxFuture:          s.options.Limits.MaxFuture(),
		Now:                s.clock.Now,
		Retention:          s.retention.Longest,
		OutOfOrderWindow:   time.Duration(s.cfg.Storage.OutOfOrderWindow),
		StartTimestampZero: s.cfg.Feature("created-timestamp-zero-ingestion"),
		CacheEntries:       s.memory.CachedSeries(),
		Guard:              s.limits,
		HistogramBuckets:   s.limits.HistogramBuckets,
		Newest:             s.db.Newest,
		LabelRoom:          memory.LabelRoom,
		Memory:             memory,
		Reserved:           s.isReserved,
		Registerer:         s.registry,
	}
	if s.duties.Mirrors {
		opts.MaxFuture += maxRegionClockSkew
	}
	if s.duties.Ingests { // All that the nodes of a standby forward has been stored already.
		opts.ForwardersNormalize = s.gate(protocol.NormalizedForwarding)
	}
	var store ingest.Store = unbatched{s.db, gather.New(s.storeOf(s.db), gather.Options{Delayed: s.admission.Observe})}
	if m := s.member; m != nil {
		store, opts.Forwarder = m.writes.Router, m.writes.Forwarder
	}
	s.openClock()
	var err error
	if opts.Elector, err = s.openElections(); err != nil {
		return err
	}
	if opts.Quotas, err = s.openQuotas(); err != nil {
		return err
	}
	writer, err := ingest.NewWriter(store, opts)
	if err != nil {
		return err
	}
	if s.member != nil {
		s.member.writes.Writer = writer
	}
	s.sources.Writer, s.sources.SeriesMemory = writer, memory
	s.relabelReceived(writer)
	s.arrivals = newArrivals(s.cfg.Rules, s.clock, s.registry)
	s.meter = overview.NewMeter()
	s.appender = s.meter.Over(s.arrivals.over(s.limits.Over(writer)))
	if s.duties.Pairs {
		s.refusals = &site.Refusals{Clock: s.clock}
		s.appender = s.refusals.Over(s.appender)
	}
	admitted := admission.Appender{Gate: s.admission, Next: s.appender, Hear: writer.Hear, Exempt: dedup.Replayed, Clock: s.clock}
	s.clients = ingest.Received(s.limits.Throttle(s.arrivals.outside(admitted)))
	s.intake = intake.New(s.limits, s.registry)
	s.routes = append(s.routes, s.writeRoutes(s.intake, s.clients, &s.writes)...)
	return nil
}

// seriesMemory returns what the series take in the head, and in the router if the head lacks them.
func (s *stack) seriesMemory() limit.MemoryUse {
	head, copied := s.db.SeriesMemory(), int64(0)
	if s.member != nil {
		copied = s.member.writes.Router.LabelBytes()
	}
	return limit.MemoryUse{
		Series: head.Series, Labels: head.LabelBytes + copied, Costs: head.CostBytes, Used: head.UsedBytes,
		LongLabels: s.db.LabelBytes() + copied,
	}
}

func (s *stack) isReserved(ls series.Labels) bool {
	return problems.IsReserved(ls, func(with series.Labels) int { return s.db.ActiveWith(with, nil) })
}

// storeOf returns the function through which frames reach the storage.
func (n *Node) storeOf(db *storage.DB) gather.Store {
	if n.cfg.wrapStore != nil {
		return n.cfg.wrapStore(db.AppendNotify)
	}
	return db.AppendNotify
}

// unbatched is the storage of a standalone node, whose requests append their own frames concurrently.
type unbatched struct {
	*storage.DB
	frames *gather.Gatherer
}

func (u unbatched) Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	return u.frames.AppendAlone(ctx, f)
}

// openQuotas creates the users' limits on active series. It returns nil on a standby, which stores all that its region has.
func (s *stack) openQuotas() (ingest.Quotas, error) {
	if !s.duties.Ingests {
		return nil, nil
	}
	opts := quota.Options{Store: s.db, Users: s.users, Registerer: s.registry}
	if m := s.member; m != nil {
		opts.Placement, opts.Self = m.writes.Router.Placement, m.cluster.Self()
	}
	quotas, err := quota.New(opts)
	s.sources.Quotas = quotas
	return quotas, err
}

// openElections creates the elections of HA pairs. In a cluster the nodes agree on the results, and a single node saves
// them in a file. It returns nil if deduplication is disabled.
func (s *stack) openElections() (ingest.Elector, error) {
	ha := s.options.HA
	if !ha.Enabled || !s.duties.Ingests { // The primary of a standby has elected already.
		return nil, nil
	}
	opts := ha.Options()
	opts.Users, opts.Logger, opts.Registerer = s.users, s.logger, s.registry
	table := dedup.NewTable()
	if s.member != nil {
		table = s.member.pairs
		opts.Propose = func(ctx context.Context, command []byte) ([]byte, error) {
			return s.peers.Propose(ctx, dedup.StateName, command)
		}
	} else {
		file, err := dedup.OpenFile(s.cfg.Storage.Path, table, s.logger)
		if err != nil {
			return nil, err
		}
		opts.Propose = file.Propose
		s.background = append(s.background, file.Run)
	}
	opts.Clock = s.clock
	e, err := dedup.New(table, opts)
	if err != nil {
		return nil, err
	}
	s.background = append(s.background, e.Run)
	s.pairs.Store(e)
	_ = e.Set(s.pairSettings(s.file.Load())) // The file may have been reloaded meanwhile.
	return e, nil
}

func (n *Node) pairSettings(f *config.File) dedup.Settings {
	s := f.Barograph.HA.Settings()
	n.memory.LimitHA(&s)
	return s
}

// openOTLP opens the routes for metrics by OTLP over HTTP.
func (s *stack) openOTLP(*scope) error {
	h := otlp.New(s.clients, s.intake, otlp.Options{
		Lookback:          time.Duration(s.options.Query.LookbackDelta),
		TypeAndUnitLabels: s.cfg.Feature("type-and-unit-labels"),
		Logger:            s.logger,
		Registerer:        s.registry,
	})
	s.watchConfig(func(f *config.File) { h.Set(f.OTLPSettings()) })
	metrics := s.writes.Guard(s.acknowledged(admission.WithArrival(s.admission.DelayRefusals(h))))
	s.routes = append(s.routes, route{"POST /api/v1/otlp/v1/metrics", metrics}, route{"POST " + otlp.Path, metrics})
	return nil
}
