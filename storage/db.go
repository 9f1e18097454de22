package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/summaries"
	"github.com/barograph-db/barograph/storage/wal"
)

// The directories in a data directory.
const (
	lockFile     = "LOCK"
	storeDir     = "store"     // Pebble
	walDir       = "wal"       // segments and checkpoints
	buildDir     = "build"     // tables to be ingested by Pebble, and spilled chunks; emptied at start
	snapshotsDir = "snapshots" // see Snapshot
)

// MarkerPrefix begins the paths of files in a data directory that Open leaves alone, but that releases up to 0.4 delete. The
// absence of such a file tells its owner that one of those has run.
const MarkerPrefix = buildDir + "/marker-"

// The kinds of WAL records.
const (
	KindFrame     wal.Kind = 1 // a frame
	KindChange    wal.Kind = 2 // a frame, followed by its entry in the change log
	KindChangeLog wal.Kind = 3 // a snapshot of the change log
)

// DB is the storage of one node.
type DB struct {
	opts    Options
	dir     string
	metrics *metrics

	lock  io.Closer
	store *pebble.DB
	disk  *diskfull.FS // file system of the store
	wal   *wal.WAL
	head  *head.Head
	// changes records changes of what a selection returns.
	changes *changes.Log
	readers readerPool
	journal journal
	// encoder encodes frames for the log.
	encoder   *frame.Encoder
	cache     *block.Cache
	summaries *summaries.Cache
	// lastSummaryID is the highest summaries.PartID so far.
	lastSummaryID atomic.Uint32
	created       bool // the store was created by this Open
	replayed      bool // Open found series in the log
	quarantine    quarantine
	loss          integrity.Loss // the verdict of Open
	generation    generation
	// undecodable is set if a record of the log had a valid checksum, but could not be decoded.
	undecodable atomic.Bool

	// barrier makes writing a record and applying it to the head one step with respect to a cut of the log.
	barrier sync.RWMutex
	parts   partList
	deletes tombstones
	// policies is replaced under the maintenance lock.
	policies atomic.Pointer[policies]
	// retention is the one in force. That of opts is only the first.
	retention atomic.Pointer[Retention]
	// shardBits is that of the data directory. It is changed under the maintenance lock.
	shardBits atomic.Uint32

	full atomic.Bool // the disk is nearly full; writes are rejected
	// spilling is locked until the outcome of a spill is known, so that writers who wait for it don't repeat a failed one.
	spilling sync.Mutex
	// spillFailed is the time of the last failed spill, in Unix nanoseconds.
	spillFailed atomic.Int64
	// lostParts does not change after Open.
	lostParts []integrity.LostPart
	// mixedWidths says that any part may have downsampled histograms of any width: the format has withWidths.
	mixedWidths atomic.Bool
	// hasDoubtfulManifest says that Open has found a manifest that may have been cut short.
	hasDoubtfulManifest bool
	interrupting        atomic.Bool // see Interrupt
	closed              atomic.Bool
	// reading is read-locked while parts are read, and locked by Close.
	reading sync.RWMutex

	// rewriting is locked by long work: see withRewriting.
	rewriting fifoLock
	// maintenance is locked by short work, such as flushes, checkpoints, deletions, imports and snapshots. It guards the fields
	// below, and its holder may call their methods. Exceptions are noted in their types.
	maintenance  fifoLock
	maintainedAt time.Time // when scheduled short work last began, by the system clock

	// These are the jobs of maintenance. Maintain runs them.
	flusher      flusher
	checkpointer checkpointer
	retainer     retainer
	sealer       sealer
	downsampler  downsampler
	reclaimer    reclaimer
	sweeper      sweeper

	// The jobs share these.
	rewriter   rewriter
	obsolete   obsoleteParts
	arrivals   arrivals
	clockWatch clockWatch
	format     formatMark
}

// Open opens the data directory dir, creating it if it is missing, and reads the log. Corruption is reported by
// Options.Events and metrics and is no error. An error means that dir can't be used.
func Open(dir string, opts Options) (*DB, error) { return OpenContext(context.Background(), dir, opts) }

// OpenContext is Open, but stops reading the log when ctx ends, and returns its error.
func OpenContext(ctx context.Context, dir string, opts Options) (_ *DB, err error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	db := &DB{opts: opts, dir: dir, metrics: newMetrics(opts.Registerer), encoder: frame.NewEncoder(), changes: changes.New()}
	db.initMaintenance()
	db.journal.advanced = make(chan struct{}, 1)
	db.retention.Store(opts.retention())
	opts.Probe.metrics.Store(db.metrics)
	defer func() {
		if err != nil {
			_ = db.release()
		}
	}()
	if err := db.makeDirs(); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	if db.lock, err = opts.FS.Lock(db.path(lockFile)); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrLocked, dir, err)
	}
	if opts.Locked != nil {
		if err := opts.Locked(); err != nil && !lacksSpace(err) {
			return nil, err
		}
	}
	if err := db.resumeWrites(); err != nil {
		return nil, err
	}
	if err := db.openStore(); err != nil {
		return nil, err
	}
	if err := db.emptyBuildDir(); err != nil {
		return nil, err
	}
	db.background("remove unfinished snapshots", db.removeUnfinishedSnapshots())
	if err := db.openHead(ctx); err != nil {
		return nil, err
	}
	if err := db.format.upgradeLog(); err != nil {
		return nil, err
	}
	db.metrics.observe(db)
	return db, nil
}

// initMaintenance creates the locks and the jobs. Opening the store and the log then restores their state.
func (db *DB) initMaintenance() {
	db.rewriting, db.maintenance = newFIFOLock(), newFIFOLock()

	db.flusher = flusher{db: db}
	db.checkpointer = checkpointer{db: db}
	db.retainer = retainer{db: db}
	db.retainer.keptFrom.Store(math.MinInt64)
	db.sealer = sealer{db: db}
	db.downsampler = downsampler{db: db, retryAt: map[int64]int64{}}
	db.reclaimer = reclaimer{db: db}
	db.sweeper = sweeper{db: db}

	db.rewriter = rewriter{db: db}
	db.obsolete = obsoleteParts{db: db}
	db.arrivals = arrivals{db: db, imports: importBursts{}}
	db.clockWatch = clockWatch{db: db}
	db.format = formatMark{db: db}
}

func (db *DB) path(elem ...string) string {
	return db.opts.FS.PathJoin(append([]string{db.dir}, elem...)...)
}

// dirMode keeps users other than the owner and its group from reading the data.
const dirMode = 0o750

// makeDirs creates the directories and makes them durable. Those that exist keep their modes.
func (db *DB) makeDirs() error {
	fs := db.opts.FS
	for _, d := range []string{db.path(buildDir), db.path(storeDir), db.path(walDir)} {
		if err := fs.MkdirAll(d, dirMode); err != nil {
			return err
		}
	}
	return errors.Join(diskfull.SyncDir(fs, db.dir), diskfull.SyncDir(fs, fs.PathDir(db.dir)))
}

// scratchFile matches the files in buildDir that Open deletes. The others have MarkerPrefix, or belong to whoever has mistaken a
// directory of theirs for a data directory. A node expects every release to delete its file tenure.
var scratchFile = regexp.MustCompile(`\.(sst|chunks)$|^tenure(\.new)?$`)

func (db *DB) emptyBuildDir() error {
	names, err := db.opts.FS.List(db.path(buildDir))
	if err != nil {
		return fmt.Errorf("list orphaned tables: %w", err)
	}
	for _, name := range names {
		if !scratchFile.MatchString(filepath.Base(name)) {
			continue
		}
		if err := db.opts.FS.RemoveAll(db.path(buildDir, filepath.Base(name))); err != nil {
			return fmt.Errorf("remove orphaned table: %w", err)
		}
	}
	return nil
}

// storeFS returns the file system for Pebble, on which writes wait while the disk is full.
func (db *DB) storeFS() vfs.FS {
	db.disk = diskfull.New(db.opts.FS, func(waiting bool, err error) {
		if waiting {
			db.metrics.waiting.Set(1)
		} else {
			db.metrics.waiting.Set(0)
		}
		if f := db.opts.Events.Waiting; f != nil {
			f(waiting, err)
		}
	})
	return db.disk
}

func (db *DB) openStore() error {
	torn, err := checkManifest(db.opts.FS, db.path(storeDir))
	if err != nil {
		return fmt.Errorf("open store: %w", err)
	}
	if torn > 0 {
		db.metrics.corruptions.Inc()
		db.background("open store", fmt.Errorf("the manifest ends with an incomplete record of %d bytes", torn))
		if err := db.distrustOldManifest(); err != nil {
			return fmt.Errorf("open store: %w", err)
		}
	}
	db.cache = block.NewCache(db.opts.CacheBytes, db.opts.Registerer)
	db.opts.Probe.cache.Store(db.cache)
	db.summaries = summaries.NewCache(db.opts.SummaryBytes, db.opts.Registerer)
	options := block.PebbleOptions(db.storeFS(), db.opts.CacheBytes, func(err error) { db.background("keep the store", err) })
	options.MaxOpenFiles = db.opts.OpenTables
	store, err := pebble.Open(db.path(storeDir), options)
	if err != nil {
		return fmt.Errorf("open store: %w", err)
	}
	db.store = store
	if err := db.format.load(); err != nil {
		return err
	}
	if err := db.tolerate(block.DropOrphans(context.Background(), store)); err != nil {
		return fmt.Errorf("finish dropping parts: %w", err)
	}
	metas, err := block.List(store)
	damaged := err != nil
	db.unreadable(err)
	if err := db.tolerate(err); err != nil {
		return fmt.Errorf("list parts: %w", err)
	}
	for _, m := range metas {
		db.parts.nextSeq = max(db.parts.nextSeq, m.Part.Seq+1)
	}
	metas, err = db.obsolete.dropReplaced(context.Background(), metas)
	if err := db.tolerate(err); err != nil {
		return fmt.Errorf("drop replaced parts: %w", err)
	}
	if err := db.reclaimer.load(); err != nil {
		return err
	}
	metas, days := db.splitDays(metas)
	for _, m := range metas {
		if damaged {
			if err := block.Probe(store, m.Part); errors.Is(err, block.ErrCorrupt) {
				db.damaged(m, err)
			}
		}
		p := db.newPart(m)
		if d, ok := days[m.Part]; ok {
			p.days = block.Open(d, db.cache)
		}
		db.hide(p, db.reclaimer.dropped.hides(m.Part.Seq, db.ShardBits()))
		db.parts.add(p)
		if m.FlushedBefore < maxTime {
			db.flusher.flushedBefore = max(db.flusher.flushedBefore, m.FlushedBefore)
		}
	}
	if err := errors.Join(db.deletes.load(store), db.loadPolicies()); err != nil {
		return err
	}
	// Parts that have a tombstone, or had dropped shards, may be gone. Their sequence numbers must not be reused, since the
	// new parts would be hidden.
	db.parts.nextSeq = max(db.parts.nextSeq, db.deletes.nextSeq(), db.reclaimer.dropped.nextSeq())
	if damaged {
		db.parts.nextSeq += hiddenSeqs
	}
	return nil
}

// hiddenSeqs is a gap left in the sequence numbers if some parts can't be read, since theirs may be the highest. Each flush
// takes one number, so only as many unreadable parts could exceed the gap.
const hiddenSeqs = 1 << 16

// tolerate reports corruption and ignores it: an unreadable part must not make all others unavailable.
func (db *DB) tolerate(err error) error {
	if !errors.Is(err, block.ErrCorrupt) {
		return err
	}
	db.metrics.corruptions.Inc()
	db.background("read parts", err)
	return nil
}

func (db *DB) openHead(ctx context.Context) error {
	begin := time.Now()
	db.head = head.New(head.Options{
		OutOfOrderWindow: milliseconds(db.opts.OutOfOrderWindow),
		SlotMillis:       db.opts.Slot.Milliseconds(),
		MaxExemplars:     db.opts.MaxExemplars,
		Bytes:            db.opts.SeriesBytes,
		Spill: head.SpillOptions{
			FS: db.opts.FS, Dir: db.path(buildDir), Bytes: db.opts.ClosedBytes, Paused: db.spillPaused,
			Reread: db.reread, Restored: db.opts.Events.Restored,
		},
		Changes:     db.changes,
		Interrupted: db.interruption(context.Background()),
		Registerer:  db.opts.Registerer,
	})
	db.opts.Probe.head.Store(db.head)
	marks := db.parts.flushCursors()
	w, err := wal.Open(db.opts.FS, db.path(walDir), wal.Options{
		Sync:         db.opts.WALSync,
		SegmentBytes: db.opts.WALSegmentBytes,
		FirstSegment: marks.nextSegment(),
		Events:       db.opts.Events.WAL,
		Registerer:   db.opts.Registerer,
	})
	if err != nil {
		return fmt.Errorf("open write-ahead log: %w", err)
	}
	db.wal = w
	db.opts.Probe.wal.Store(w)
	info, err := db.replay(ctx, marks)
	if err != nil {
		return fmt.Errorf("read write-ahead log: %w", err)
	}
	db.replayed = info.Series > 0
	info.Duration = time.Since(begin)
	if f := db.opts.Events.Replayed; f != nil {
		f(info)
	}
	return nil
}

// milliseconds converts d. A negative d stays below zero, however small.
func milliseconds(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}

// Run does all background work (commit, spill, flush, checkpoint, retention, checks of the disk) until ctx ends. It returns when
// all of it has stopped and everything appended is on disk.
func (db *DB) Run(ctx context.Context) error {
	db.putOffFirstFlush(db.opts.Clock.Now())
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, db.Interrupt)()
	g.Go(func() error { return db.wal.Run(ctx) })
	g.Go(func() error { return db.every(ctx, shrinkInterval, func() { db.head.Shrink(ctx) }) })
	g.Go(func() error { return db.keepSpilling(ctx) })
	g.Go(func() error { return db.every(ctx, spaceInterval, db.checkSpace) })
	g.Go(func() error {
		return db.every(ctx, maintainInterval, func() { db.maintainAll(ctx, db.opts.Clock.Now) })
	})
	g.Go(func() error { return db.every(ctx, maintainInterval, func() { db.maintainBesideRewrite(ctx) }) })
	return g.Wait()
}

// Intervals for checking free disk space and the need for maintenance. Both checks are cheap. The first interval limits how
// much can be written into the reserve.
const (
	spaceInterval    = 500 * time.Millisecond
	maintainInterval = 5 * time.Second
)

// shrinkInterval is the longest time for which full chunks of a backlog stay unencoded in memory, and are slower to read. A large
// import is flushed more often than that.
const shrinkInterval = time.Minute

func (db *DB) every(ctx context.Context, d time.Duration, f func()) error {
	t := time.NewTicker(d)
	defer t.Stop()
	for {
		f()
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
	}
}

// Close waits for calls in progress and releases the data directory. Run must have returned.
func (db *DB) Close() error {
	if db.closed.Swap(true) {
		return ErrClosed
	}
	db.rewriting.Lock()
	defer db.rewriting.Unlock()
	_ = db.awaitBuilds(context.Background()) // It only fails when its context ends.
	db.maintenance.Lock()
	defer db.maintenance.Unlock()
	db.reading.Lock()
	defer db.reading.Unlock()
	return db.release()
}

// beginRead keeps the parts open until db.reading is read-unlocked.
func (db *DB) beginRead() error {
	db.reading.RLock()
	if db.closed.Load() {
		db.reading.RUnlock()
		return ErrClosed
	}
	return nil
}

// beginMaintenance begins short work. Until db.maintenance is unlocked, everything stays open and nobody else changes the list of parts.
func (db *DB) beginMaintenance() error {
	db.maintenance.Lock()
	if db.closed.Load() {
		db.maintenance.Unlock()
		return ErrClosed
	}
	return nil
}

func (db *DB) release() error {
	var errs []error
	if db.wal != nil {
		db.logRewrites()
		err := db.wal.Close()
		if err == nil && db.closed.Load() { // An Open that has failed must leave the evidence of a loss.
			db.recordCleanStop()
		}
		errs = append(errs, err)
	}
	if db.head != nil {
		db.head.Close()
	}
	if db.store != nil {
		db.disk.GiveUp()
		err := db.store.Close()
		if err == nil && db.closed.Load() {
			_ = recordManifest(db.opts.FS, db.path(storeDir)) // The disk may be full. The next Open then checks less.
		}
		errs = append(errs, err)
	}
	if db.cache != nil {
		db.cache.Close()
	}
	if db.lock != nil {
		errs = append(errs, db.lock.Close())
	}
	return errors.Join(errs...)
}
