package rescue

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// checkInterval is how often Run looks for a new loss.
	checkInterval = time.Second
	// retryInterval is the time between two attempts at a snapshot, each of which flushes the head.
	retryInterval = 30 * time.Second
)

var (
	errUnheard = errors.New("no other node has said yet whether the cluster has lost samples")
	errBehind  = errors.New("the cluster has lost samples, and this node has yet to receive the latest placement")
)

// Guard stands in front of every drop of a shard.
type Guard struct {
	opts    Options
	failure atomic.Pointer[error] // of the last attempt, if a snapshot may still be due

	// turn is held while the Guard decides, takes a snapshot or drops shards. It guards the remaining fields.
	turn chan struct{}
	// decided is the epoch of the latest loss that needs no further snapshot, and saved the one in recordFile.
	decided, saved uint64
	// isSafe is set until a node has first heard of the losses, if it started without samples, or has a snapshot of all of them.
	isSafe bool
	// detached is set until there is a snapshot of the detachment, and forgetDetachment until that has succeeded.
	detached         bool
	forgetDetachment func() error
	retryAt          time.Time
}

// Open reads which losses the node has already dealt with.
func Open(opts Options) *Guard {
	fs := opts.FS
	g := &Guard{opts: opts, turn: make(chan struct{}, 1), isSafe: opts.Empty}
	g.saved = readRecord(fs, fs.PathJoin(opts.Dir, recordFile)).Loss

	// A crash may have come between a snapshot and its record.
	g.decided = g.saved
	for _, snapshot := range Snapshots(fs, opts.Dir) {
		g.decided = max(g.decided, readRecord(fs, fs.PathJoin(snapshot, markerFile)).Loss)
	}
	return g
}

// SetDetached says that the node has run standalone since it was last a member. It must be called before any other method. forget
// is called once the snapshot is taken, and again until it succeeds.
func (g *Guard) SetDetached(forget func() error) {
	g.detached = true
	g.forgetDetachment = forget
}

// Failure returns why a snapshot that may be due could not be taken, or nil. It does not block.
func (g *Guard) Failure() error {
	if err := g.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Run takes a snapshot whenever one is due, until ctx ends.
func (g *Guard) Run(ctx context.Context) error {
	for backoff.Sleep(ctx, checkInterval) {
		_ = g.Check(ctx) // A failure is logged, and reported by Failure.
	}
	return nil
}

// Check takes a snapshot if one is due by what the node knows. After an error, the node must neither copy shards nor count missed
// deletions as carried out.
func (g *Guard) Check(ctx context.Context) error {
	return g.withTurn(ctx, func() error {
		if err := g.protect(ctx); !errors.Is(err, errUnheard) {
			return err
		}
		return nil
	})
}

// Drop drops shards from the storage, unless they may have the last copy of a sample that is in no snapshot.
func (g *Guard) Drop(ctx context.Context, shards *series.ShardSet, before uint32) error {
	return g.withTurn(ctx, func() error {
		if err := g.protect(ctx); err != nil {
			return err
		}
		return g.opts.Store.Drop(ctx, shards, before)
	})
}

func (g *Guard) withTurn(ctx context.Context, do func() error) error {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
		return do()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// protect returns nil if no snapshot is due any more.
func (g *Guard) protect(ctx context.Context) error {
	if err := g.Failure(); err != nil && time.Now().Before(g.retryAt) {
		return err
	}

	loss, exposed, undecided := g.newLoss()
	if err := g.snapshotIfDue(ctx, loss, exposed); err != nil {
		if ctx.Err() == nil {
			g.opts.Logger.Error("This node may have the last copy of some samples, and keeps all its shards until it has a snapshot; retrying", "err", err)
			g.failure.Store(&err)
			g.retryAt = time.Now().Add(retryInterval)
		}
		return err
	}
	g.failure.Store(nil)

	g.isSafe = g.isSafe || g.detached && undecided != nil
	g.detached = false
	g.decided = loss
	g.persist()
	return undecided
}

// newLoss returns the epoch of the latest loss that the node can decide on, and the shards that are exposed by those after decided.
// The error says why there may be a later one.
func (g *Guard) newLoss() (epoch uint64, exposed *series.ShardSet, undecided error) {
	latest, lost, heard := g.opts.LossesAfter(g.decided)
	p := g.opts.Placement()
	switch {
	case !heard || p == nil:
		return g.decided, nil, errUnheard
	case g.isSafe: // Whatever it has received since is on other nodes too.
		g.isSafe = false
		return max(latest, g.decided), nil, nil
	case latest <= g.decided:
		return g.decided, nil, nil
	case p.Epoch < max(latest, g.opts.Newest()): // It may not know yet that it was removed.
		return g.decided, nil, errBehind
	}
	return latest, exposedShards(p, g.opts.Self, lost), nil
}

// snapshotIfDue takes a snapshot if the node has run detached, or has samples of the exposed shards, which may be nil.
func (g *Guard) snapshotIfDue(ctx context.Context, loss uint64, exposed *series.ShardSet) error {
	if !g.detached {
		if exposed == nil || exposed.Len() == 0 {
			return nil
		}
		held, err := g.opts.Store.Shards(ctx)
		if err != nil || exposed.Intersect(held).Len() == 0 {
			return err
		}
	}

	fs := g.opts.FS
	name, err := g.opts.Store.Snapshot(ctx, false, func(dir string) error {
		return record{Loss: loss}.write(fs, fs.PathJoin(dir, markerFile))
	})
	if err != nil {
		return err
	}
	g.opts.Logger.Warn("This node may have the last copy of some samples, and has saved them in a snapshot; import it, and then delete it",
		"snapshot", fs.PathJoin(g.opts.Dir, snapshotsDir, name), "ran_detached", g.detached)
	return nil
}

// persist records what needs no further snapshot. If that fails, as on a full disk, the next check tries again, and a restart before
// then only repeats the decision.
func (g *Guard) persist() {
	if g.forgetDetachment != nil && g.forgetDetachment() == nil {
		g.forgetDetachment = nil
	}

	fs := g.opts.FS
	if g.saved != g.decided && (record{Loss: g.decided}).write(fs, fs.PathJoin(g.opts.Dir, recordFile)) == nil {
		g.saved = g.decided
	}
}
