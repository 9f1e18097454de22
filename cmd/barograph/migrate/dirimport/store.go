package dirimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/replica/horizon"
	nodelosses "github.com/barograph-db/barograph/cluster/replica/losses"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/overlay"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/spool"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/wal"
)

const (
	// allTimes is a retention that keeps all samples.
	allTimes = 200 * 365 * 24 * time.Hour
	// storeCacheBytes is small because each block of a store is read about once.
	storeCacheBytes = 8 << 20
	// maxPieceBits limits how finely a time range is divided by fingerprint. A piece this small is read whatever its size.
	maxPieceBits = 12
	// corruptPieceBits is how finely a range with corrupt data is divided, to read the rest of it.
	corruptPieceBits = 8
)

// store is the data directory of a Barograph node, or a snapshot of one.
type store struct {
	path   string
	db     *storage.DB
	lost   func(error)
	budget int   // bytes for one piece
	bits   uint8 // The previous time range was read in 1<<bits pieces.

	// lacks is what its node is known to have lacked, and replica which shards it had. That is nil if it is unknown.
	lacks   catalog.SnapshotCoverage
	replica *catalog.Snapshot
}

// has reports whether the directory has a file or folder. Opening the store has added none.
func (s *store) has(name string) bool {
	_, err := os.Stat(filepath.Join(s.path, name))
	return !errors.Is(err, os.ErrNotExist)
}

// expectsSnapshotFiles reports whether the directory is a snapshot that was taken with a catalog and a coverage. Snapshots have had
// those for as long as they have had a version. A node that starts on one deletes both files, and creates a write-ahead log.
func (s *store) expectsSnapshotFiles() bool {
	return s.db.Loss() == integrity.SnapshotRestored && s.has("version") && !s.has("wal")
}

// belongsToSite reports whether the directory is that of a node with barograph.follow.
func (s *store) belongsToSite() bool { return s.has("role.json") }

// openStore opens a store without changing it.
func openStore(path string, lost func(error)) (*store, error) {
	s := &store{path: path, lost: func(err error) { lost(fmt.Errorf("%s: %w", path, err)) }}
	var opened atomic.Bool // From then on, reads return their errors.
	defer opened.Store(true)
	fs := overlay.New(vfs.Default)
	dir := nodelosses.OpenDirectory(fs, path)
	db, err := storage.Open(path, storage.Options{
		FS: fs, Retention: allTimes, CacheBytes: storeCacheBytes,
		Events: storage.Events{
			WAL: wal.Events{Damaged: func(d wal.Damage) { lost(fmt.Errorf("%s: corrupt records of the write-ahead log", d.Path)) }},
			Damaged: func(d integrity.Damage) {
				if !opened.Load() {
					s.lost(fmt.Errorf("the part %s, %s: %w", d.Part, between(series.Span{Mint: d.Mint, Maxt: d.Maxt}), d.Err))
				}
			},
		},
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	s.db = db
	if db.Created() && db.Loss() == integrity.NoLoss {
		s.lost(errors.New("all samples, because its folder store is empty"))
	}
	s.readLosses(dir)
	return s, nil
}

// readLosses reads what the files of a data directory say. A snapshot has none of them.
func (s *store) readLosses(dir nodelosses.Directory) {
	var err error
	if s.lacks.Cluster, s.lacks.Replica, err = dir.Losses(s.db.Loss(), time.Now()); err != nil {
		s.lost(fmt.Errorf("the record of its losses, so samples may be missing: %w", err))
	}

	remembered, ok := cluster.Remember(vfs.Default, s.path)
	if !ok {
		return
	}

	// A member keeps a horizon only while some other node has older samples.
	before, hasDropped, err := horizon.Saved(vfs.Default, s.path)
	if err != nil {
		s.lost(fmt.Errorf("the record of the days that it has dropped, so samples may be missing: %w", err))
	} else if hasDropped {
		s.lacks.Replica = s.lacks.Replica.Merge(coverage.Lacking(coverage.Missing{Cause: coverage.Dropped, Mint: math.MinInt64, Maxt: before - 1}))
	}

	clusterID, self, p := remembered.Place()
	s.replica = &catalog.Snapshot{ClusterID: clusterID.String(), NodeID: self.String(), ShardCount: len(p.Shards)}
	for shard := range p.Shards {
		if p.HoldsComplete(series.Shard(shard), self) {
			s.replica.Shards = append(s.replica.Shards, shard)
		}
	}
}

func (s *store) extents() (all []extent) {
	stats := s.db.Stats(0)
	if h := stats.Head; h.MinTime <= h.MaxTime {
		all = append(all, extent{Mint: h.MinTime, Maxt: h.MaxTime, samples: h.Samples})
	}
	for _, p := range stats.Parts {
		all = append(all, extent{Mint: p.MinT, Maxt: p.MaxT, samples: p.Samples, downsampled: !strings.HasPrefix(p.Name, "raw/")})
	}
	return all
}

// read returns the series of a time range.
func (s *store) read(ctx context.Context, span series.Span) run {
	return flatten(func(each func([]chunk.Series) error) error { return s.pieces(ctx, span, each) })
}

// errEnough ends a reading whose consumer has stopped.
var errEnough = errors.New("no more series are needed")

// flatten makes a run of the pieces that a function passes on.
func flatten(pieces func(each func([]chunk.Series) error) error) run {
	return func(yield func(chunk.Series, error) bool) {
		err := pieces(func(piece []chunk.Series) error {
			for _, one := range piece {
				if !yield(one, nil) {
					return errEnough
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) {
			yield(chunk.Series{}, err)
		}
	}
}

var errPieceTooLarge = errors.New("the piece exceeds its memory budget")

// pieces passes the series of a time range to each, one range of fingerprints at a time. It halves the ranges whenever
// one exceeds the budget or has corrupt data.
func (s *store) pieces(ctx context.Context, span series.Span, each func([]chunk.Series) error) error {
	var (
		bits, largest = s.bits, int64(0)
		unread        int // among 1<<bits pieces
		cause         error
	)
	for shard := 0; shard < 1<<bits; shard++ {
		piece, size, err := s.piece(ctx, span, bits, series.Shard(shard))
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errPieceTooLarge), err != nil && bits < corruptPieceBits:
			bits, shard, unread = bits+1, 2*shard-1, 2*unread
		case err != nil:
			unread, cause = unread+1, cmp.Or(cause, err)
		default:
			largest = max(largest, size)
			if err := each(piece); err != nil {
				return err
			}
		}
	}
	if unread > 0 {
		s.lost(fmt.Errorf("about %.3g %% of the series, %s: %w", 100*float64(unread)/float64(int(1)<<bits), between(span), cause))
	}
	for s.bits = bits; s.bits > 0 && 4*largest < int64(s.budget); largest *= 2 {
		s.bits--
	}
	return nil
}

// piece returns the series of one of 1<<bits shards, and the memory that reading them took.
func (s *store) piece(ctx context.Context, span series.Span, bits uint8, shard series.Shard) (all []chunk.Series, size int64, _ error) {
	var taken atomic.Int64
	shards := &series.ShardSet{Bits: bits}
	shards.Add(shard)
	set, err := s.db.Select(ctx, series.Selector{Mint: span.Mint, Maxt: span.Maxt, Shards: shards, Take: func(bytes int64) error {
		if taken.Add(bytes) > int64(s.budget) && bits < maxPieceBits {
			return errPieceTooLarge
		}
		return ctx.Err()
	}})
	if err != nil {
		return nil, 0, err
	}
	for set.Next() {
		one := set.At()
		if one.Chunks, err = chunk.Clip(one.Chunks, span.Mint, span.Maxt); err != nil {
			s.lost(fmt.Errorf("%s, %s: %w", one.Labels, between(span), err))
		} else if len(one.Chunks) > 0 {
			all = append(all, one)
		}
	}
	return all, taken.Load(), errors.Join(set.Err(), set.Close())
}

// readRelabelled returns the series of a time range under other labels. These have other fingerprints, so the whole
// range is read and sorted before the first series is returned.
func (s *store) readRelabelled(ctx context.Context, span series.Span, relabel func(labels.Labels) labels.Labels) run {
	return flatten(func(each func([]chunk.Series) error) (err error) {
		sp := spool.New(s.budget)
		defer func() { err = errors.Join(err, sp.Close()) }()
		sorter := newSorter(sp)
		var scratch labels.ScratchBuilder
		err = s.pieces(ctx, span, func(piece []chunk.Series) error {
			for i := range piece {
				one := &piece[i]
				one.Labels = series.FromLabels(nil, relabel(one.Labels.Labels(&scratch)))
				one.Fingerprint = one.Labels.Fingerprint()
			}
			return sorter.add(chunk.JoinSeries(piece))
		})
		if err != nil {
			return err
		}
		return sorter.read(each)
	})
}
