package node

import (
	"context"
	"errors"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/index"
)

// apiOptions returns the options of the query API.
func (n *Node) apiOptions(engine *querier.Engine, db *storage.DB, others *member) api.Options {
	clean := db.CleanTombstones
	var caveat func() error
	if others != nil {
		clean = others.cleanTombstones
		caveat = others.caveat
	}
	return api.Options{
		Engine: engine,
		Store: api.Store{
			Stats:     tsdbStatsOf(engine, db, others != nil),
			Blocks:    func(context.Context) ([]api.Block, error) { return blocks(db.Stats(0).Parts), nil },
			WALReplay: func() (api.WALReplay, error) { return n.walReplay(), nil },
		},
		Admin: api.Admin{
			Enabled:         n.cfg.Web.EnableAdminAPI,
			CleanTombstones: clean,
			Snapshot:        db.Snapshot,
			Flush:           db.Flush,
			Seal:            db.Seal,
			Downsample:      downsample(db),
			EndQuery:        endQuery(engine, others),
		},
		Status:         n.status(),
		Targets:        n.targets(others),
		ExternalLabels: func() labels.Labels { return n.file.Load().ExternalLabels() },
		Rules:          n.ruleGroups,
		Alertmanagers:  n.notifier.Alertmanagers,
		Running:        n.running(engine, others),
		Caveat:         caveat,
		LookbackDelta:  time.Duration(n.options.Query.LookbackDelta),
		Logger:         n.logger,
		Registerer:     n.registry,
	}
}

var errIsolated = errors.New("this node can't reach most voters: the answer may lack samples that they have stored since")

// caveat returns an error for answers of a node that is isolated, since the other nodes may accept writes without it.
func (r *member) caveat() error {
	if r.cluster.Isolated() {
		return errIsolated
	}
	return nil
}

// tsdbStatsOf returns a function for the statistics of this node's head, or of all heads in a cluster.
func tsdbStatsOf(engine *querier.Engine, db *storage.DB, clustered bool) func(context.Context, int) (api.TSDBStats, error) {
	if !clustered {
		return func(_ context.Context, limit int) (api.TSDBStats, error) { return tsdbStats(db.Stats(limit)), nil }
	}
	return func(ctx context.Context, limit int) (api.TSDBStats, error) {
		c, err := engine.Cardinality(ctx, querier.Counted{Ranking: limit})
		if err != nil {
			return api.TSDBStats{}, err
		}
		return api.RankedStats(c, limit), nil
	}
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
