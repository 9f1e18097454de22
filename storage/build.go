package storage

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/base/tasks"
	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/keys"
)

// encodingWorkers returns the number of goroutines that encode the series of a flush or a merge. All replicas do that at the same
// time, so most cores are left to writes and queries.
func encodingWorkers(series, cores int) int {
	const minSeriesPerWorker = 8 << 10
	return min(maintenanceWorkers(cores), 1+series/minSeriesPerWorker)
}

func maintenanceWorkers(cores int) int { return min(max(cores/4, 2), cores) }

// moveWorkers is maintenanceWorkers for a move. It gets more cores, since the cluster may lack a replica until it ends, and the
// other replicas do not have the same work at the same time.
func moveWorkers(cores int) int { return max(cores/2, maintenanceWorkers(cores)) }

// withWorkers calls do for all items, in so many goroutines, and returns the first error. Profiles show them as tasks of a kind.
func withWorkers[T any](ctx context.Context, kind string, workers int, items []T, do func(context.Context, *T) error) error {
	var taken atomic.Int64
	var group errgroup.Group
	for lane := range min(workers, len(items)) {
		group.Go(func() (err error) {
			tasks.Do(ctx, kind, lane, func(ctx context.Context) {
				for i := taken.Add(1) - 1; i < int64(len(items)); i = taken.Add(1) - 1 {
					err = do(ctx, &items[i])
					if err != nil {
						return
					}
				}
			})
			return err
		})
	}
	return group.Wait()
}

// discard removes everything that builders have written.
func discard(builders []*block.Builder) {
	for _, b := range builders {
		_ = b.Discard() // Leftovers are removed at the next start.
	}
}

// newBuilder returns the builder of a part that is imported or rewritten.
func (db *DB) newBuilder(m block.Meta) *block.Builder {
	b := block.NewBuilder(db.opts.FS, db.path(buildDir), db.store, m)
	b.Summarize()
	return b
}

// ingest ingests the tables of all builders into Pebble in one step. A builder of one-day windows must follow that of its part.
func (db *DB) ingest(ctx context.Context, builders []*block.Builder) (FlushInfo, []*part, error) {
	built, err := db.finishParts(builders)
	if err == nil {
		err = db.ingestBuilt(ctx, built)
	}
	if err != nil {
		return FlushInfo{}, nil, err
	}
	return built.info, built.parts, nil
}

// builtParts are parts whose tables are complete, but not yet in Pebble.
type builtParts struct {
	parts  []*part
	tables []string
	info   FlushInfo
}

// finishParts is the first half of ingest, which writes the indexes and needs no lock. After an error no files are left.
func (db *DB) finishParts(builders []*block.Builder) (builtParts, error) {
	var built builtParts
	for _, b := range builders {
		paths, meta, err := b.Finish()
		if err != nil {
			discard(builders)
			return builtParts{}, fmt.Errorf("write part %s: %w", meta.Part, err)
		}
		db.addBuilt(&built, paths, meta)
	}
	return built, nil
}

// maxConcurrentBuilders is enough for a downsampled part and its one-day windows. Each builder takes up to 16 MiB for its index,
// and each of its two open tables a zstd encoder for every core.
const maxConcurrentBuilders = 2

// finishPartsConcurrently is finishParts with so many workers, of which each builder takes two.
func (db *DB) finishPartsConcurrently(ctx context.Context, builders []*block.Builder, workers int) (builtParts, error) {
	type job struct {
		builder *block.Builder
		paths   []string
		meta    block.Meta
	}
	jobs := make([]job, len(builders))
	for i, b := range builders {
		jobs[i].builder = b
	}

	concurrent := min(max(workers/2, 1), maxConcurrentBuilders)
	err := withWorkers(ctx, "part", concurrent, jobs, func(ctx context.Context, j *job) (err error) {
		j.paths, j.meta, err = j.builder.FinishConcurrently(ctx)
		return err
	})
	if err != nil {
		discard(builders)
		return builtParts{}, err
	}

	var built builtParts
	for _, j := range jobs {
		db.addBuilt(&built, j.paths, j.meta)
	}
	return built, nil
}

// addBuilt adds the result of a builder. One-day windows belong to the part before them.
func (db *DB) addBuilt(built *builtParts, paths []string, meta block.Meta) {
	built.tables = append(built.tables, paths...)
	built.info.Bytes += meta.Bytes
	if meta.Part.Tier == keys.D1 {
		built.parts[len(built.parts)-1].days = block.Open(meta, db.cache)
		return
	}

	built.parts = append(built.parts, db.newPart(meta))
	built.info.Parts++
	built.info.Series += meta.Series
	built.info.Samples += meta.Samples
}

// ingestBuilt is the second half of ingest. It removes the tables from the build directory, also after an error.
func (db *DB) ingestBuilt(ctx context.Context, built builtParts) error {
	if len(built.parts) == 0 {
		return nil
	}
	defer func() {
		for _, t := range built.tables { // Pebble has its own links to the tables it ingested.
			_ = db.opts.FS.Remove(t)
		}
	}()

	if err := db.storeRoom(); err != nil {
		return err
	}
	// Release 0.6.0 would take the header of a part with bands for a corrupt one, and misread widened histograms.
	isNew := func(p *part) bool {
		return p.Meta().BandBits > 0 || p.Meta().Part.Tier != keys.Raw
	}
	if slices.ContainsFunc(built.parts, isNew) {
		if err := db.format.add(withBands); err != nil {
			return err
		}
	}
	if err := db.store.Ingest(ctx, built.tables); err != nil {
		return fmt.Errorf("ingest %d parts: %w", len(built.parts), err)
	}
	return nil
}
