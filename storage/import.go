package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"time"
	"unsafe"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// importBytes is the amount of encoded samples in memory during an import. Each batch becomes a part for each of its days.
const importBytes = 32 << 20

// ImportInfo describes the result of an import.
type ImportInfo struct {
	Parts   int
	Series  int64 // counted once in each part
	Samples int64
	Bytes   int64 // of the parts on disk
}

// Import stores samples from another node unchanged. They become parts at once, one for each day (UTC), even if that day is
// sealed here, has just begun, or is in the head. Such a part is read together with all others of the day and merged by the
// next seal, which drops duplicates, so a set may be imported again. When Import returns without an error the whole set is
// on disk; after an error part of it may be. Import closes the set. History reports its times as copied.
func (db *DB) Import(ctx context.Context, set chunk.SeriesSet) (info ImportInfo, err error) {
	defer func() { err = errors.Join(err, set.Close()) }()
	in := db.newImporting(&info, changes.Copied)
	for set.Next() {
		if err := ctx.Err(); err != nil {
			return info, err
		}
		if err := in.add(set.At()); err != nil {
			return info, err
		}
		if in.bytes >= importBytes {
			if err := in.write(ctx); err != nil {
				return info, err
			}
		}
	}
	if err := set.Err(); err != nil {
		return info, err
	}
	return info, in.write(ctx)
}

// importing is the state of an import.
type importing struct {
	db     *DB
	info   *ImportInfo
	cause  changes.Cause
	parts  map[keys.Part]*importedPart // without sequence numbers
	bytes  int64
	format byte // what the data directory must be marked with

	workers         int
	unfinished      []unfinishedSeries
	unfinishedBytes int64
}

// unfinishedSeries is a series that waits for the workers.
type unfinishedSeries struct {
	partRow
	part   keys.Part
	finish finisher
}

// importedPart has the series of a part that is yet to be written and, if it is downsampled, their one-day windows.
type importedPart struct{ series, days []chunk.Series }

func (db *DB) newImporting(info *ImportInfo, cause changes.Cause) *importing {
	return &importing{db: db, info: info, cause: cause, parts: map[keys.Part]*importedPart{}, workers: maintenanceWorkers(runtime.GOMAXPROCS(0))}
}

// add adds a series to the raw parts of the days on which its chunks begin.
func (in *importing) add(s chunk.Series) error {
	for chunks := s.Chunks; len(chunks) > 0; {
		start := floor(chunks[0].MinT, dayMillis)
		n := 1
		for n < len(chunks) && chunks[n].MinT < start+dayMillis {
			n++
		}
		s.Chunks, chunks = chunks[:n], chunks[n:]
		if err := in.addTo(keys.Part{Tier: keys.Raw, Start: start}, s, condense); err != nil {
			return err
		}
	}
	return nil
}

// addTo adds a series to a part, without expired samples. The finisher must suit the tier of the part.
func (in *importing) addTo(name keys.Part, s chunk.Series, finish finisher) error {
	left, err := hideExpired([]chunk.Series{s}, in.db.policies.Load().hidingFrom(s.Chunks[0].MinT))
	if err != nil || len(left) == 0 {
		return err
	}
	s = left[0]
	s.Chunks = slices.Clone(s.Chunks) // The caller may reuse the list.
	in.unfinished = append(in.unfinished, unfinishedSeries{Series: s, part: name, finish: finish})
	in.unfinishedBytes += memoryOf(s)
	if in.unfinishedBytes < int64(in.workers)*mergeWorkerBytes {
		return nil
	}
	return in.finishAll()
}

// finishAll finishes the series that wait for it, and adds them to their parts. Computing windows is most of the work of a move.
func (in *importing) finishAll() error {
	err := withWorkers(in.workers, in.unfinished, func(s *unfinishedSeries) (err error) {
		if s.partRow, err = s.finish.row(s.Series); err != nil {
			return fmt.Errorf("import chunks of %s: %w", s.Labels, err)
		}
		return nil
	})
	if err != nil {
		return err
	}

	for _, s := range in.unfinished {
		if len(s.Chunks) == 0 {
			continue
		}
		if err := eachRow(s.part, dayMillis, s.partRow, in.addFinished); err != nil {
			return err
		}
	}
	clear(in.unfinished)
	in.unfinished, in.unfinishedBytes = in.unfinished[:0], 0
	return nil
}

func (in *importing) addFinished(name keys.Part, row partRow) error {
	s, days := row.Series, row.daysSeries()
	p := in.parts[name]
	if p == nil {
		p = &importedPart{}
		in.parts[name] = p
	}
	p.series, in.bytes = append(p.series, s), in.bytes+memoryOf(s)
	if name.Tier != keys.Raw {
		p.days, in.bytes = append(p.days, days), in.bytes+memoryOf(days)
		in.format |= withWindows
	}
	if s.NewSince03() {
		in.format |= withStarts
	}
	for _, c := range s.Chunks {
		if c.Downsampled() {
			in.format |= withWindows
		}
		if c.WindowMinutes != 0 {
			in.format |= withWidths
		}
	}
	return nil
}

// memoryOf returns the memory that a series takes.
func memoryOf(s chunk.Series) int64 {
	n := int(unsafe.Sizeof(s)) + len(s.Labels) + len(s.Chunks)*int(unsafe.Sizeof(chunk.Chunk{}))
	for i := range s.Chunks {
		n += len(s.Chunks[i].Data)
	}
	return int64(n)
}

// write writes the collected series as parts. Flushes, seals and deletions are excluded while a part gets its number and is
// ingested, since deletions depend on the numbers.
func (in *importing) write(ctx context.Context) error {
	if err := in.finishAll(); err != nil || len(in.parts) == 0 {
		return err
	}
	db := in.db
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	// The reserve is for samples written to this node.
	if err := db.room(in.bytes + db.reserve()); err != nil {
		return fmt.Errorf("import: %w", err)
	}
	if err := db.format.add(in.format); err != nil {
		return fmt.Errorf("import: %w", err)
	}
	end, err := db.beginChange(in.cause, in.spans()...)
	defer end()
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	builders, err := in.build(db.parts.takeSeq())
	clear(in.parts)
	in.bytes = 0
	if err != nil {
		discard(builders)
		return fmt.Errorf("import: %w", err)
	}
	written, parts, err := db.ingest(ctx, builders)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	db.parts.add(parts...)
	_ = recordManifest(db.opts.FS, db.path(storeDir)) // The next generation does so too, and reports a failure.
	for _, p := range parts {
		m := p.Meta()
		changed := chunk.Interval{MinT: m.MinT, MaxT: m.MaxT}.Widen(widths[m.Part.Tier])
		db.changes.Add(series.Span{Mint: changed.MinT, Maxt: changed.MaxT})
		db.arrivals.imports.add(floor(m.Part.Start, dayMillis))
	}
	in.info.Parts += written.Parts
	in.info.Series += written.Series
	in.info.Samples += written.Samples
	in.info.Bytes += written.Bytes
	db.metrics.imported.Add(float64(written.Samples))
	return nil
}

// spans returns the time range of each collected part.
func (in *importing) spans() (spans []series.Span) {
	for name, p := range in.parts {
		all := hull(p.series[0].Chunks)
		for _, s := range p.series {
			one := hull(s.Chunks)
			all = chunk.Interval{MinT: min(all.MinT, one.MinT), MaxT: max(all.MaxT, one.MaxT)}
		}
		all = all.Widen(widths[name.Tier])
		spans = append(spans, series.Span{Mint: all.MinT, Maxt: all.MaxT})
	}
	return spans
}

// build returns the builders of the collected parts, also after an error.
func (in *importing) build(seq uint32) (builders []*block.Builder, err error) {
	add := func(name keys.Part, all []chunk.Series) error {
		// None of it is in the log, so the part has no mark.
		b := in.db.newBuilder(block.Meta{Part: name, ShardBits: in.db.ShardBits(), BandBits: in.db.importBandBits(all)})
		builders = append(builders, b)
		for _, s := range all {
			if err := b.Add(s); err != nil {
				return err
			}
		}
		return nil
	}
	for _, name := range slices.SortedFunc(maps.Keys(in.parts), keys.Compare) {
		p := in.parts[name]
		name.Seq = seq
		if err = add(name, p.series); err == nil && name.Tier != keys.Raw {
			err = add(daysOf(name), p.days)
		}
		if err != nil {
			break
		}
	}
	return builders, err
}

const (
	// maxUnmergedParts is the backlog of merges at which moves and imports pause. It is above maxImportedParts, so that a single
	// day or month is merged before then.
	maxUnmergedParts = 2 * maxImportedParts
	// backlogInterval is how often a paused move checks the backlog.
	backlogInterval = time.Second
)

// WaitForMerges waits while too many parts await merging and a rewrite is in progress. A move or an import calls it before each request,
// since it can add parts faster than they are merged, and each costs memory and slows queries. It never waits for merges that are
// not due or that fail. The caller must not hold up deletions meanwhile.
func (db *DB) WaitForMerges(ctx context.Context) error {
	for db.rewriting.locked() && unmergedParts(db.parts.snapshot()) > maxUnmergedParts {
		select {
		case <-time.After(backlogInterval):
			db.metrics.mergeWait.Add(backlogInterval.Seconds())
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// unmergedParts counts the parts that start on the same day as the previous one.
func unmergedParts(parts []*part) (n int) {
	dayOf := func(p *part) int64 { return floor(p.Meta().Part.Start, dayMillis) }
	for i := 1; i < len(parts); i++ {
		if dayOf(parts[i]) == dayOf(parts[i-1]) && !isOverflow(parts, i) {
			n++
		}
	}
	return n
}
