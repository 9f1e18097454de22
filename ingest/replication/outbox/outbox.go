package outbox

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// ErrFull is returned if there is not enough disk space to buffer a frame.
var ErrFull = errors.New("the outbox's disk is nearly full")

// Labels returns the labels for a reference in a frame. If it returns nil, Put fails.
type Labels func(series.Ref) series.Labels

// Outbox buffers frames for peers.
type Outbox struct {
	opts    Options
	db      *pebble.DB
	disk    *diskfull.FS
	metrics *metrics
	changed chan struct{}
	changes atomic.Uint64
	room    room
	known   atomic.Bool

	mu struct {
		sync.Mutex
		peers map[placement.NodeID]*queue
	}
}

// Open opens the outbox in its directory, which it creates. A corrupt one is replaced.
func Open(opts Options) (*Outbox, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	m := newMetrics()
	disk := diskfull.New(opts.FS, func(waiting bool, err error) {
		if waiting {
			m.waiting.Set(1)
			opts.Logger.Error("Disk full: the outbox is paused until space is available", "err", err)
		} else {
			m.waiting.Set(0)
			opts.Logger.Info("Disk space is available again; the outbox continues")
		}
	})
	o, err := open(opts, disk, m)
	if isDamage(err) {
		opts.Logger.Error("The outbox is corrupt; starting with an empty one. Repair copies the lost samples to the other nodes", "err", err)
		if err = opts.FS.RemoveAll(opts.Dir); err == nil {
			o, err = open(opts, disk, m)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open the outbox: %w; if it is corrupt, remove %s: repair then copies the lost samples to the other nodes", err, opts.Dir)
	}
	m.register(opts.Registerer, func() float64 { return float64(o.lacking()) }, o.isFull)
	return o, nil
}

func open(opts Options, disk *diskfull.FS, m *metrics) (*Outbox, error) {
	// Pebble would create a directory that every user can read.
	if err := disk.MkdirAll(opts.Dir, 0o750); err != nil {
		return nil, err
	}

	log := logger{opts.Logger}
	options := &pebble.Options{
		FS:                 disk,
		FormatMajorVersion: diskfull.Format,
		// Data is read once, soon after it was written and in order, and then deleted.
		MemTableSize: 4 << 20,
		CacheSize:    1 << 20,
		Logger:       log,
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) { log.Errorf("%v", err) },
			// By default Pebble terminates the process. Corrupt segments are dropped when they are read.
			DataCorruption: func(i pebble.DataCorruptionInfo) { log.Errorf("%s is damaged: %v", i.Path, i.Details) },
		},
	}
	options.Experimental.CompactionScheduler = diskfull.Compactions()
	db, err := pebble.Open(opts.Dir, options)
	if err != nil {
		return nil, err
	}
	o := &Outbox{opts: opts, db: db, disk: disk, metrics: m, changed: make(chan struct{}, 1)}
	o.mu.peers = map[placement.NodeID]*queue{}
	if err := o.load(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return o, nil
}

// isDamage reports whether a store can't be opened because it is corrupt, as far as Pebble's error tells.
func isDamage(err error) bool {
	return pebble.IsCorruptionError(err) || errors.Is(err, errFormat) || errors.Is(err, os.ErrNotExist)
}

// Known reports whether it is known which samples peers lack. It is not for a new outbox, since the previous one may have
// been corrupt or removed.
func (o *Outbox) Known() bool { return o.known.Load() }

// Begin ends that state by recording gaps: the peers may lack any samples in a time range, in milliseconds, until it is
// repaired.
func (o *Outbox) Begin(peers []placement.NodeID, mint, maxt int64) error {
	for _, peer := range peers {
		if err := o.queue(peer).lose(span{mint, maxt}); err != nil {
			return err
		}
	}
	if err := o.db.Set([]byte{knownKey}, nil, pebble.Sync); err != nil {
		return fmt.Errorf("start the outbox: %w", err)
	}
	o.known.Store(true)
	return nil
}

// Lose records gaps for samples that were never buffered: the peers lack samples in a time range, in milliseconds, until it is
// repaired. When it returns without an error, the gaps are on disk.
func (o *Outbox) Lose(peers []placement.NodeID, mint, maxt int64) error {
	err := o.room.check(o)
	for i := 0; i < len(peers) && err == nil; i++ {
		err = o.queue(peers[i]).lose(span{mint, maxt})
	}
	if err == nil {
		err = o.db.LogData(nil, pebble.Sync)
	}
	if err != nil {
		return fmt.Errorf("record a gap: %w", err)
	}
	return nil
}

// Close closes the outbox, which must not be used any more.
func (o *Outbox) Close() error {
	// Pebble takes corruption near the end of its log for a torn write, and forgets the rest without an error. In a table it is noticed.
	var err error
	o.room.look(o)
	if o.lacking() > 0 && !o.room.full.Load() {
		err = o.db.Flush()
	}

	o.disk.GiveUp()
	return errors.Join(err, o.db.Close())
}

// load reads the state of all queues.
func (o *Outbox) load() error {
	switch _, closer, err := o.db.Get([]byte{knownKey}); {
	case err == nil:
		o.known.Store(true)
		if err := closer.Close(); err != nil {
			return err
		}
	case !errors.Is(err, pebble.ErrNotFound):
		return err
	}
	if err := o.scan(gapKey, func(it *pebble.Iterator) ([]byte, error) {
		if len(it.Key()) != prefixBytes {
			return nil, errFormat
		}
		g, err := parseGap(it.Value())
		if err != nil {
			return nil, err
		}
		q := o.queue(placement.NodeID(it.Key()[1:]))
		q.mu.gap, q.mu.known = g, true
		return nil, nil
	}); err != nil {
		return fmt.Errorf("read gaps: %w", err)
	}
	return o.scan(recordKey, func(it *pebble.Iterator) ([]byte, error) {
		peer, segment, _, err := parseKey(it.Key())
		if err != nil {
			return nil, err
		}
		next := after(segmentKey(peer, segment))
		if !it.SeekLT(next) {
			return nil, it.Error()
		}
		e, _, err := parseRecord(it.Value())
		if err != nil { // Reading the segment will fail and be counted.
			e = extent{span: span{0, time.Now().UnixMilli()}}
		}
		q := o.queue(peer)
		q.mu.segments = append(q.mu.segments, segmentOf{number: segment, extent: e})
		if !q.mu.known { // The frame was written but not its gap, which comes later.
			q.mu.gap, q.mu.known = gapRecord{from: e.from, lost: nothing}, true
		}
		o.metrics.bytes.Add(float64(e.bytes))
		return next, nil
	})
}

// scan calls visit at each key of a kind. visit returns the key to continue at, nil for the next one.
func (o *Outbox) scan(kind byte, visit func(*pebble.Iterator) (next []byte, err error)) error {
	it, err := o.db.NewIter(&pebble.IterOptions{LowerBound: []byte{kind}, UpperBound: []byte{kind + 1}})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; {
		next, err := visit(it)
		if err != nil {
			return errors.Join(err, it.Close())
		}
		if next != nil {
			ok = it.SeekGE(bytes.Clone(next))
		} else {
			ok = it.Next()
		}
	}
	return errors.Join(it.Error(), it.Close())
}

// queue returns the queue of a peer, creating it if necessary.
func (o *Outbox) queue(peer placement.NodeID) *queue {
	o.mu.Lock()
	defer o.mu.Unlock()
	q := o.mu.peers[peer]
	if q == nil {
		q = &queue{outbox: o, peer: peer}
		q.mu.gap.lost, q.mu.losses = nothing, rand.Uint64()
		o.mu.peers[peer] = q
	}
	return q
}

// Put buffers a frame for the peer. When it returns without an error, the frame is on disk. After an error the frame may be
// lost, and its write must not be acknowledged.
func (o *Outbox) Put(peer placement.NodeID, f *frame.Frame, labels Labels) error {
	q := o.queue(peer)
	err := o.room.check(o)
	if err == nil {
		err = q.put(f, labels)
	}
	if err == nil {
		err = o.db.LogData(nil, pebble.Sync) // Concurrent calls share a sync.
	}
	if err != nil {
		if !errors.Is(err, errNoLabels) { // The write does not fail for that: its series is looked up again.
			o.metrics.refused.Add(float64(f.Samples()))
		}
		return fmt.Errorf("buffer a frame for %s: %w", peer, err)
	}
	o.metrics.kept.Add(float64(f.Samples()))
	return nil
}

// Gaps returns the times for which peers lack acknowledged samples, sorted by ID. A peer may have two gaps: an open one, and one
// for lost samples.
func (o *Outbox) Gaps() []placement.Gap {
	var gaps []placement.Gap
	for _, q := range o.queues() {
		gaps = append(gaps, q.gaps()...)
	}
	return gaps
}

// lacking returns the number of peers with gaps.
func (o *Outbox) lacking() (n int) {
	for _, q := range o.queues() {
		if len(q.gaps()) > 0 {
			n++
		}
	}
	return n
}

// Waiting returns the peers with frames to be delivered.
func (o *Outbox) Waiting() []placement.NodeID {
	var peers []placement.NodeID
	for _, q := range o.queues() {
		if q.waiting() {
			peers = append(peers, q.peer)
		}
	}
	return peers
}

// Keeps reports whether there are frames to be delivered to a peer.
func (o *Outbox) Keeps(peer placement.NodeID) bool { return o.queue(peer).waiting() }

// HasGap reports whether a peer lacks samples that this node has acknowledged, whether they are still buffered or not.
func (o *Outbox) HasGap(peer placement.NodeID) bool { return len(o.queue(peer).gaps()) > 0 }

// Bytes returns the size of the frames to be delivered to a peer.
func (o *Outbox) Bytes(peer placement.NodeID) int64 { return o.queue(peer).bytes() }

func (o *Outbox) queues() []*queue {
	o.mu.Lock()
	defer o.mu.Unlock()
	list := make([]*queue, 0, len(o.mu.peers))
	for _, q := range o.mu.peers {
		list = append(list, q)
	}
	slices.SortFunc(list, func(a, b *queue) int { return a.peer.Compare(b.peer) })
	return list
}

// Wake receives a value when gaps change. It is for one reader; several changes may become one value.
func (o *Outbox) Wake() <-chan struct{} { return o.changed }

// Changes returns the number of changes of gaps. A change caused by Put is counted before Put returns.
func (o *Outbox) Changes() uint64 { return o.changes.Load() }

func (o *Outbox) change() {
	o.changes.Add(1)
	select {
	case o.changed <- struct{}{}:
	default:
	}
}

// Lost returns the peer's lost samples; false if there are none.
func (o *Outbox) Lost(peer placement.NodeID) (placement.HintLoss, bool) { return o.queue(peer).loss() }

// Repaired records that the peer has the lost samples now. It has no effect if more samples were lost since, or the outbox
// was reopened.
func (o *Outbox) Repaired(peer placement.NodeID, l placement.HintLoss) error {
	return o.queue(peer).repaired(l)
}

// Forget drops everything for a peer that was removed.
func (o *Outbox) Forget(peer placement.NodeID) error { return o.queue(peer).forget() }

// GiveUp drops buffered samples in a time range, in milliseconds. They count as lost until they are repaired.
func (o *Outbox) GiveUp(mint, maxt int64) error {
	for _, q := range o.queues() {
		if err := q.giveUp(span{mint, maxt}); err != nil {
			return err
		}
	}
	return o.db.LogData(nil, pebble.Sync)
}

// room tracks the free disk space.
type room struct {
	looked atomic.Int64 // time of the last check, in nanoseconds
	full   atomic.Bool
	scarce atomic.Bool // the free space is less than twice the reserve
}

const lookEvery = 200 * time.Millisecond

func (r *room) check(o *Outbox) error {
	now, last := time.Now().UnixNano(), r.looked.Load()
	if now-last >= int64(lookEvery) && r.looked.CompareAndSwap(last, now) {
		r.look(o)
	}
	if r.full.Load() {
		return ErrFull
	}
	return nil
}

// look checks the free disk space. An in-memory file system does not report it.
func (r *room) look(o *Outbox) {
	u, err := o.opts.FS.GetDiskUsage(o.opts.Dir)
	if err != nil {
		return
	}
	r.scarce.Store(u.AvailBytes < 2*diskfull.Reserve(u, o.opts.Reserve))
	full := diskfull.Full(u, o.opts.Reserve, r.full.Load())
	if r.full.Swap(full) == full {
		return
	}
	if full {
		o.opts.Logger.Error("Disk nearly full: samples for unavailable nodes are not buffered, and writes that depend on it are rejected",
			"free", u.AvailBytes)
	} else {
		o.opts.Logger.Info("Disk space is available again; buffering samples for unavailable nodes", "free", u.AvailBytes)
	}
}

// isFull returns the value of the metric.
func (o *Outbox) isFull() float64 {
	if o.room.look(o); o.room.full.Load() {
		return 1
	}
	return 0
}

// logger forwards Pebble's log messages.
type logger struct{ *slog.Logger }

// Infof ignores informational messages, which are too many.
func (l logger) Infof(string, ...any) {}

// Errorf logs an error.
func (l logger) Errorf(format string, args ...any) {
	l.Error("Error in the outbox's Pebble store", "err", fmt.Sprintf(format, args...))
}

// Fatalf is called when Pebble can't continue.
func (l logger) Fatalf(format string, args ...any) {
	panic(fmt.Sprintf("the outbox's Pebble store: "+format, args...))
}
