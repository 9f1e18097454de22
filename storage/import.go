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
		if err := in.add(ctx, set.At()); err != nil {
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
	// usedTimes has the columns of timestamps that the series since the last write refer to.
	usedTimes map[*chunk.Times]bool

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
	in := &importing{db: db, info: info, cause: cause, parts: map[keys.Part]*importedPart{}, usedTimes: map[*chunk.Times]bool{}}
	cores := runtime.GOMAXPROCS(0)
	in.workers = maintenanceWorkers(cores)
	if in.isMove() {
		in.workers = moveWorkers(cores)
	}
	return in
}

func (in *importing) isMove() bool { return in.cause == changes.Copied }

// add adds a series to the raw parts of the days on which its chunks begin.
func (in *importing) add(ctx context.Context, s chunk.Series) error {
	for chunks := s.Chunks; len(chunks) > 0; {
		start := floor(chunks[0].MinT, dayMillis)
		n := 1
		for n < len(chunks) && chunks[n].MinT < start+dayMillis {
			n++
		}
		s.Chunks, chunks = chunks[:n], chunks[n:]
		if err := in.addTo(ctx, keys.Part{Tier: keys.Raw, Start: start}, s, condense); err != nil {
			return err
		}
	}
	return nil
}

// addTo adds a series to a part, without expired samples. The finisher must suit the tier of the part.
func (in *importing) addTo(ctx context.Context, name keys.Part, s chunk.Series, finish finisher) error {
	left, err := hideExpired([]chunk.Series{s}, in.db.policies.Load().hidingFrom(s.Chunks[0].MinT))
	if err != nil || len(left) == 0 {
		return err
	}
	s = left[0]
	s.Chunks = slices.Clone(s.Chunks) // The caller may reuse the list.
	in.keepOnlySharedTimes(s.Chunks)
	in.unfinished = append(in.unfinished, unfinishedSeries{Series: s, part: name, finish: finish})
	in.unfinishedBytes += memoryOf(s)
	if in.unfinishedBytes < int64(in.workers)*mergeWorkerBytes {
		return nil
	}
	return in.finishAll(ctx)
}

// keepOnlySharedTimes gives the first chunk that uses a column of timestamps a transient copy of it. A batch has few series of each
// target, so most columns are used once. Kept decoded until the part is written, they would take more memory than the batch itself.
func (in *importing) keepOnlySharedTimes(chunks []chunk.Chunk) {
	for i := range chunks {
		if c := &chunks[i]; c.Times != nil && !in.usedTimes[c.Times] {
			in.usedTimes[c.Times] = true
			c.Times = c.Times.Transient()
		}
	}
}

// finishAll finishes the series that wait for it, and adds them to their parts. Computing windows is most of the work of a move.
func (in *importing) finishAll(ctx context.Context) error {
	err := withWorkers(ctx, "series", in.workers, in.unfinished, func(_ context.Context, s *unfinishedSeries) (err error) {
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

// write writes the collected series as parts.
func (in *importing) write(ctx context.Context) error {
	if err := in.finishAll(ctx); err != nil {
		return err
	}

	// Building takes the most memory, so not even the capacity of these is kept.
	in.unfinished, in.usedTimes = nil, map[*chunk.Times]bool{}
	if len(in.parts) == 0 {
		return nil
	}

	db, spans := in.db, in.spans()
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

	// The parts are numbered before they are built, so each deletion from now on applies to them.
	seq, endBuild := db.parts.beginBuild()
	defer endBuild()
	builders, built, err := in.build(ctx, seq)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}

	// The change must be on record before a restart could find the parts.
	end, err := db.beginChange(in.cause, spans...)
	defer end()
	if err != nil {
		discard(builders)
		return fmt.Errorf("import: %w", err)
	}
	if err := db.ingestBuilt(ctx, built); err != nil {
		return fmt.Errorf("import: %w", err)
	}

	written, parts := built.info, built.parts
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

// build writes the tables of the collected parts. After an error no files are left.
//
// The caller holds the maintenance lock. A move releases it meanwhile, and uses several cores. Other imports keep it, since their
// requests come several at a time, and the memory of their builders would add up.
func (in *importing) build(ctx context.Context, seq uint32) (builders []*block.Builder, built builtParts, err error) {
	if in.isMove() {
		in.db.maintenance.Unlock()
		defer in.db.maintenance.Lock()
	}

	builders, err = in.newBuilders(seq)
	clear(in.parts)
	in.bytes = 0
	switch {
	case err != nil:
		discard(builders)
	case in.isMove():
		built, err = in.db.finishPartsConcurrently(ctx, builders, in.workers)
	default:
		built, err = in.db.finishParts(builders)
	}
	return builders, built, err
}

// newBuilders returns the builders of the collected parts, also after an error.
func (in *importing) newBuilders(seq uint32) (builders []*block.Builder, err error) {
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
