package node

import (
	"context"
	"net/http"

	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// openBulk builds the path of encoded chunks, from their route to the replicas.
func (s *stack) openBulk(*scope) error {
	opts := bulk.ClusterOptions{
		Peers: s.peers, Limits: s.limits, WaitForMerges: s.db.WaitForMerges, Logger: s.logger, Registerer: s.registry,
		Backfill: func(ctx context.Context, all []chunk.Series, leftOut func(series.Fingerprint, chunk.LeftOut)) error {
			_, err := s.db.Backfill(ctx, all, leftOut)
			return err
		},
		SizeCut: func(since int64) (bulk.SizeCut, error) {
			cut, err := s.db.SizeCut(since)
			return bulk.SizeCut(cut), err
		},
	}
	if s.member != nil {
		opts.Member = s.member.replicas
	}
	replicas := bulk.NewCluster(opts)
	s.imports = replicas
	s.replication.ImportThrough(replicas)
	h := bulk.NewHandler(replicas, s.intake, bulk.HandlerOptions{
		ClusterID: s.clusterID, Standby: s.duties.Mirrors, MaxFuture: s.options.Limits.MaxFuture(),
		Retention: s.retention.Longest, RawRetention: s.retention.Raw,
		RetentionText: func() string { return s.retention.InForce().Times().String() },
		Expiry:        s.db.Expiry, Slowdown: s.admission.Slowdown, Merge: s.mergeImport, Registerer: s.registry,
		TextAsChunks: s.textAsChunks, Relabeling: s.relabeling,
	})
	s.routes = append(s.routes,
		route{"GET " + bulk.Path, http.HandlerFunc(h.ServeTarget)},
		route{"POST " + bulk.Path, s.writes.Guard(s.acknowledged(h))})
	return nil
}

// textAsChunks reports whether nothing happens to received samples that imported chunks would bypass.
func (s *stack) textAsChunks() bool {
	f := s.file.Load()
	return f.RemoteWrite.IsZero() && len(f.ReceiveRules()) == 0 && s.cfg.Storage.OutOfOrderWindow == 0
}
