package retention

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

const (
	// checkInterval is the time between two decisions, and joinInterval that while the node waits for the times of its cluster.
	checkInterval = 10 * time.Second
	joinInterval  = 200 * time.Millisecond
	// saveInterval is how often the progress of a wait is written, and so the most that a restart adds to it.
	saveInterval = time.Minute
)

// Store is this node's storage.
type Store interface {
	Extent() storage.Extent
	SetRetention(storage.Retention) error
	Restored() (time.Time, error)
}

// Options of a Keeper.
type Options struct {
	FS  vfs.FS
	Dir string // the data directory
	// Cluster is the name of the node's cluster; empty on a standalone node.
	Cluster string
	Logger  *slog.Logger

	// Clock is that of the storage. The Keeper carries its probation across restarts. Default a new one.
	Clock *wallclock.Clock
}

// Keeper makes the decisions for a node, records them, and hands them to its storage.
type Keeper struct {
	opts Options
	dir  directory
	last atomic.Pointer[outcome]

	// mu orders the decisions with their writes. Readers use last, so that they never wait for the disk.
	mu struct {
		sync.Mutex
		situation situation
		record    record
		store     Store            // nil before Open and after Close
		cluster   *cluster.Cluster // nil on a standalone node
		saved     []byte           // the encoding of the record on disk
		marked    bool             // currentFile exists
		announced []byte
		decidedAt time.Time       // by the monotonic clock
		probation wallclock.Bound // as it is on disk
		isGap     bool            // see gapFile
		reached   limitReached
	}
}

// outcome is a decision with its input. It is immutable.
type outcome struct {
	Status
	situation situation
	record    record
}

// New reads the record. It must be called before the storage is opened, and writes nothing.
func New(opts Options) *Keeper {
	if opts.Clock == nil {
		opts.Clock = wallclock.New(nil)
	}
	k := &Keeper{opts: opts, dir: directory{opts.FS, opts.Dir}}
	k.resumeProbation()
	k.mu.reached = k.dir.loadLimitReached()

	r, trust, err := k.dir.load()
	if err != nil {
		opts.Logger.Error("Could not read the recorded retention; assuming that it had no limits", "file", k.dir.path(recordFile), "err", err)
	} else if trust != missing {
		k.mu.saved = durable.Encode(r)
	}

	k.mu.record, k.mu.marked = r, trust == current
	k.mu.situation = situation{trust: trust, cluster: opts.Cluster, newData: k.dir.markedNew(opts.Cluster)}
	k.last.Store(&outcome{situation: k.mu.situation, record: r})
	return k
}

// Configure applies the settings of a start or a reload.
func (k *Keeper) Configure(settings config.RetentionSettings) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := &k.mu.situation
	s.settings = settings
	if k.mu.store != nil {
		k.updateLocked()
		return
	}

	// Nothing is decided before the data is known. Until then, the status shows the likely outcome.
	s.atStart = settings
	likely := *s
	likely.cluster = ""
	_, status := decide(k.mu.record, likely)
	k.last.Store(&outcome{Status{InForce: status.InForce, Joining: true}, *s, k.mu.record})
}

// Open makes the first decision. The store must not have begun its maintenance.
func (k *Keeper) Open(store Store) {
	k.mu.Lock()
	defer k.mu.Unlock()
	taken, err := store.Restored()
	s := &k.mu.situation
	s.fromSnapshot = err != nil || !taken.IsZero()
	if s.fromSnapshot && s.trust == current {
		s.trust = stale
	}
	k.doubtGapLocked(store.Extent())
	k.mu.store = store
	k.mu.decidedAt = time.Now()
	k.updateLocked()
}

// Close ends all writes to the data directory, which may then belong to another process.
func (k *Keeper) Close() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := k.saveProbationLocked(); err != nil {
		k.opts.Logger.Error("Could not record that the clock has jumped; check it before the next start", "err", err)
	}
	k.mu.store = nil
	return nil
}

// Announce adds the retention to the node's gossip state. It must be called before the node contacts its cluster.
func (k *Keeper) Announce(c *cluster.Cluster) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.cluster = c
	k.announceLocked()
}

// Join tells the Keeper that the node has its place. origin is the earlier of those of the data directory and the cluster.
func (k *Keeper) Join(origin cluster.Origin) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.situation.placed = true
	k.mu.situation.newData = origin >= cluster.Release040
	k.updateLocked()
}

// Run counts the wait, follows the size of the disk and retries failed writes, until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	for {
		interval := checkInterval
		if k.Status().Joining {
			interval = joinInterval
		}
		if !backoff.Sleep(ctx, interval) {
			return nil
		}

		k.mu.Lock()
		k.updateLocked()
		k.mu.Unlock()
	}
}

// Status returns the outcome of the last decision.
func (k *Keeper) Status() Status { return k.last.Load().Status }

// InForce returns the retention in force.
func (k *Keeper) InForce() config.Retention { return k.last.Load().InForce }

// Raw returns how long raw samples are kept.
func (k *Keeper) Raw() time.Duration { return time.Duration(k.InForce().Time) }

// Longest returns how long samples are kept in any form.
func (k *Keeper) Longest() time.Duration { return k.InForce().Longest() }

// MaxBytes returns the size limit in force, also if it is a percentage. 0 is no limit.
func (k *Keeper) MaxBytes() int64 {
	last := k.last.Load()
	return last.InForce.Limit().On(last.situation.diskBytes)
}

// RuleLimit returns the longest time that a retention rule may have beside these settings. A file must not become invalid
// because a flag is missing, or because of an upgrade.
func (k *Keeper) RuleLimit(s config.RetentionSettings) time.Duration {
	last := k.last.Load()
	baseline := last.record.Times
	if last.situation.trust == damaged || baseline.Raw == 0 && (k.opts.Cluster != "" || s.Malformed != "") {
		baseline = unlimited
	}
	return max(completed(written(&s), baseline).Longest(), s.WithDefaults().Longest(), s.OnNewData.Longest())
}

// updateLocked makes a decision, and carries it out.
func (k *Keeper) updateLocked() {
	s, now := &k.mu.situation, time.Now()
	s.now, s.elapsed = k.opts.Clock.Now(), now.Sub(k.mu.decidedAt)
	k.mu.decidedAt = now
	s.data = k.mu.store.Extent()
	if usage, err := k.opts.FS.GetDiskUsage(k.opts.Dir); err == nil {
		s.diskBytes = int64(usage.TotalBytes)
	}
	s.peers = nil
	if s.placed && k.mu.cluster != nil && k.mu.record.Cluster != s.cluster {
		s.peers = survey(k.mu.cluster)
	}

	r, status := decide(k.mu.record, *s)
	k.mu.record, s.trust = r, current

	// The storage comes before the record, since a shorter retention is the remedy for a full disk.
	in := status.InForce
	err := k.mu.store.SetRetention(storage.Retention{Raw: time.Duration(in.Time), Bytes: in.Limit().On(s.diskBytes), Tiers: in.Tiers.Options()})
	if err != nil {
		k.opts.Logger.Error("Could not apply the retention", "retention", in, "err", err)
	}
	if err := errors.Join(k.saveLocked(), k.saveProbationLocked(), k.noteLimitReachedLocked()); err != nil {
		status.SaveError = err.Error()
	}
	status.ClockProbation = k.probationLeftLocked()
	status.SizeReached = k.mu.reached.isNews(r.Size, s.now)

	before := k.last.Swap(&outcome{status, *s, r})
	k.log(before.Status, status)
	if k.mu.cluster != nil {
		k.announceLocked()
	}
}

// saveLocked writes the record, if it has changed.
func (k *Keeper) saveLocked() error {
	r := k.mu.record
	r.Pending.Waited = r.Pending.Waited.Truncate(saveInterval)
	if text := durable.Encode(r); !bytes.Equal(text, k.mu.saved) {
		if err := k.dir.save(r); err != nil {
			k.mu.saved, k.mu.marked = nil, false
			return err
		}
		k.mu.saved = text
	}

	if k.mu.marked {
		return nil
	}
	err := k.dir.markCurrent()
	k.mu.marked = err == nil
	return err
}

// log logs what is new in a status.
func (k *Keeper) log(before, now Status) {
	logger := k.opts.Logger
	if now.SaveError != "" && before.SaveError == "" {
		logger.Error("Could not record the retention; retrying", "err", now.SaveError)
	}
	if !now.Joining && (before.Joining || now.InForce != before.InForce) {
		logger.Info("Applied the retention", "retention", now.InForce.String())
	}
	if now.Recorded && !before.Recorded {
		logger.Warn("A retention setting is missing; keeping the recorded value", "retention", now.InForce.String())
	}
	if p := now.Pending; p != nil && before.Pending == nil {
		logger.Warn("A shorter retention will delete or downsample data after a wait", "retention", p.Times, "wait", p.Remaining.Round(time.Minute))
	}
	if now.Unconfirmed != before.Unconfirmed && now.Unconfirmed != (config.RetentionConfirmation{}) {
		logger.Warn("A retention setting that had no effect before, or is drastically small, needs --storage.retention-confirm", "value", now.Unconfirmed.String())
	}
	if now.SizeReached && !before.SizeReached {
		logger.Warn("The size limit has begun to delete samples that are within the retention time", "retention", now.InForce.String())
	}
	if now.BareSize != before.BareSize && now.BareSize != 0 {
		logger.Warn("The retention size has no unit, and is not applied", "size", int64(now.BareSize))
	}
	if now.AfterRestart != before.AfterRestart && now.AfterRestart != (config.Retention{}) {
		logger.Warn("A shorter retention needs a restart", "retention", now.AfterRestart.String())
	}
}
