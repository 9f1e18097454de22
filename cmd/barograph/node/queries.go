package node

import (
	"context"
	"path/filepath"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/process/gctuner"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/index"
)

// openQueryPath builds the query engine and Prometheus' HTTP API.
func (s *stack) openQueryPath(c *scope) (err error) {
	opts := s.options.Query.Options()
	s.memory.LimitQueries(&opts)
	opts.RuleConcurrency = s.cfg.Rules.MaxConcurrentEvals
	opts.MaxConnections = s.maxConnections
	opts.Features = s.cfg.EnabledFeatures()
	opts.SubqueryStep = func() time.Duration { return time.Duration(s.file.Load().Global.EvaluationInterval) }
	opts.ActiveQueries = filepath.Join(s.cfg.Storage.Path, "active-queries")
	counter := s.openUsage()
	opts.OnQuery, opts.OnRead, opts.ExpiryStamp = s.logQuery, counter.Record, s.expiryStamp
	opts.Clock, opts.Logger, opts.Registerer = s.clock, s.logger, s.registry
	opts.Missing = func() []coverage.Missing { return append(s.inheritedLosses(), s.missing()...) }
	opts.Unfilled = s.unfilled
	s.erase = s.db.Delete
	if m := s.member; m != nil {
		opts.Cluster, s.erase = m.querier(s.fitness.Fit), m.replicas.DeleteSeries
	}
	if s.engine, err = querier.New(s.db, opts); err != nil {
		return err
	}
	c.onStop(s.engine.Close)
	s.watchConfig(func(f *config.File) { s.engine.SetBlocks(f.Barograph.BlockedQueries) })
	s.collector.Follow(gctuner.Queries{Used: s.engine.UsedBytes, MaxBytes: s.engine.MaxBytes(), MaxHeap: s.memory.MaxHeap(opts.MaxMemory)})
	served := s.apiOptions()
	s.sources.Engine, s.sources.Regions = s.engine, s.regions
	served.Admin.Shutdown = c.shutdown
	served.OnRead, served.Usage = counter.Record, s.reportUsage(counter)
	queries, err := api.New(served)
	if err != nil {
		return err
	}
	for _, r := range queries.Routes() {
		s.routes = append(s.routes, route{r.Method + " " + r.Path, r.Handler})
	}
	return nil
}

// apiOptions returns the options of the query API.
func (s *stack) apiOptions() api.Options {
	engine, db := s.engine, s.db
	running := api.NewClusterQueries(s.peers, engine)
	s.allTargets = s.targets(s.peers)
	opts := api.Options{
		Engine: engine, OmittedDeltas: func(from string) { s.metrics.omittedDeltas.WithLabelValues(from).Inc() },
		Store: api.Store{
			Stats:     func(_ context.Context, limit int) (api.TSDBStats, error) { return tsdbStats(db.Stats(limit)), nil },
			Blocks:    func(context.Context) ([]api.Block, error) { return blocks(db.Stats(0).Parts), nil },
			WALReplay: func() (api.WALReplay, error) { return s.walReplay(), nil },
		},
		Admin: api.Admin{
			Enabled:         s.cfg.Web.EnableAdminAPI,
			Delete:          s.deleteSeries,
			CleanTombstones: db.CleanTombstones,
			Snapshot:        s.snapshot,
			Flush:           db.Flush,
			Seal:            db.Seal,
			Downsample:      downsample(db),
			EndQuery:        running.End,
		},
		Status:         s.status(),
		Targets:        s.allTargets,
		ExternalLabels: func() labels.Labels { return s.file.Load().ExternalLabels() },
		Rules:          s.ruleGroups,
		RulesStopped:   func() error { return peers.CheckLeader(s.peers) },
		Alertmanagers:  s.notifier.Alertmanagers,
		SentLabels:     s.sentLabels,
		Running:        running.Running,
		Expensive:      running.Expensive,
		Regions:        s.openRegions(),
		LookbackDelta:  time.Duration(s.options.Query.LookbackDelta),
		Clock:          s.clock,
		Logger:         s.logger,
		Registerer:     s.registry,
	}
	if m := s.member; m != nil {
		opts.Store.Stats, opts.Admin.CleanTombstones = s.clusterStats, m.replicas.CleanTombstones
	}
	return opts
}

// clusterStats returns the statistics of the heads of all nodes.
func (s *stack) clusterStats(ctx context.Context, limit int) (api.TSDBStats, error) {
	c, err := s.engine.Cardinality(ctx, querier.Counted{Ranking: limit})
	if err != nil {
		return api.TSDBStats{}, err
	}
	return api.RankedStats(c, limit), nil
}

func tsdbStats(s storage.Stats) api.TSDBStats {
	ranked := func(stats []index.Stat) []api.Ranked {
		out := make([]api.Ranked, len(stats))
		for i, st := range stats {
			out[i] = api.Ranked{Name: st.Name, Value: st.Value}
		}
		return out
	}
	return api.TSDBStats{
		HeadStats: api.HeadStats{
			NumSeries: uint64(s.Head.Series), NumLabelPairs: s.Index.LabelPairs, ChunkCount: s.Head.Chunks,
			MinTime: s.Head.MinTime, MaxTime: s.Head.MaxTime,
		},
		SeriesCountByMetricName:     ranked(s.Index.SeriesByMetric),
		LabelValueCountByLabelName:  ranked(s.Index.ValuesByName),
		MemoryInBytesByLabelName:    ranked(s.Index.BytesByName),
		SeriesCountByLabelValuePair: ranked(s.Index.SeriesByPair),
	}
}

// blocks describes parts in the format of Prometheus' blocks. A part's ID is computed from its name.
func blocks(parts []storage.PartStats) []api.Block {
	out := make([]api.Block, len(parts))
	for i, p := range parts {
		var id ulid.ULID
		_ = id.SetTime(uint64(max(p.MinT, 0))) // Times after the year 10889 become zero.
		hash := xxhash.Sum64String(p.Name)
		for j := range 8 {
			id[8+j] = byte(hash >> (8 * j))
		}
		out[i] = api.Block{
			ULID: id.String(), MinTime: p.MinT, MaxTime: p.MaxT + 1,
			Stats:      api.BlockStats{NumSamples: uint64(p.Samples), NumSeries: uint64(p.Series)},
			Compaction: api.BlockCompaction{Level: 1, Sources: []string{id.String()}},
			Version:    1,
		}
	}
	return out
}
