package storage

import (
	"context"
	"fmt"
	"slices"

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

		built.tables = append(built.tables, paths...)
		built.info.Bytes += meta.Bytes
		if meta.Part.Tier == keys.D1 {
			built.parts[len(built.parts)-1].days = block.Open(meta, db.cache)
			continue
		}
		built.parts = append(built.parts, db.newPart(meta))
		built.info.Parts++
		built.info.Series += meta.Series
		built.info.Samples += meta.Samples
	}
	return built, nil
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
