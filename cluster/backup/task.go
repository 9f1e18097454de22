package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	// taskMethod takes a task and returns its result, both in JSON.
	taskMethod = "backup.task"
	// maxMessageBytes is enough for 20,000 objects, or for the expectations of 700 increments.
	maxMessageBytes = 8 << 20
	// taskTimeout bounds a task, which has at least one partition of a period to copy.
	taskTimeout = time.Hour
)

// task asks a node to upload some partitions of a time range.
type task struct {
	archive.Range
	Partitions feed.Partitions `json:"parts"`
	// Replace is set if the range is a period. Its segments then get digests.
	Replace bool `json:"replace,omitempty"`
	// Have is the digest of what the backup has. Nothing is uploaded if the cluster has the same.
	Have *archive.Digest `json:"have,omitempty"`
	// Expect describes the segments that are replaced.
	Expect []expectation `json:"expect,omitempty"`
	// Deletions may explain why the cluster lacks some of their samples.
	Deletions []catalog.Deletion `json:"deletions,omitempty"`
	// Budget is the time after which the node begins no further segment.
	Budget time.Duration `json:"budget"`

	// Manifest is the key of the last manifest, which the node must be able to read.
	Manifest string `json:"manifest"`
	// Time is the writer's, and Deleted the number of the last deletion.
	Time    int64  `json:"time"`
	Deleted uint64 `json:"deleted"`
	// Reached is the time that decides what has expired: see calendar.
	Reached int64 `json:"reached,omitempty"`
}

// result is the outcome of a task. Partitions that are neither done nor unreadable are left for another task.
type result struct {
	// Done are the partitions whose samples are all in Segments, or are Unchanged.
	Done      feed.Partitions   `json:"done"`
	Segments  []archive.Segment `json:"segments,omitempty"`
	Unchanged bool              `json:"unchanged,omitempty"`
	// Short has the partitions of Done in which the cluster has less than expected, by the key of the expectation.
	Short map[string]feed.Partitions `json:"short,omitempty"`
	// Unreadable are the partitions that can't be read at the moment, and Why is the cause.
	Unreadable feed.Partitions `json:"unreadable,omitzero"`
	Why        string          `json:"why,omitempty"`
}

var (
	// ErrNotConfigured is returned by a node without settings.
	ErrNotConfigured = errors.New("barograph.backup is not in the configuration of this node")
	// errNotShared is recognized by its text, which is therefore part of the protocol.
	errNotShared = errors.New("this node does not see the leader's backup")
)

// findManifest returns an error unless a manifest exists. It may be corrupt.
func findManifest(ctx context.Context, a *archive.Archive, key string) error {
	e, _ := archive.ParseEntry(key)
	if _, err := a.Manifest(ctx, e); errors.Is(err, bucket.ErrNotFound) || !archive.IsLost(err) {
		return err
	}
	return nil
}

// send has a node carry out a task.
func (b *Backup) send(ctx context.Context, to placement.NodeID, t task) (r result, err error) {
	ctx, cancel := context.WithTimeout(ctx, taskTimeout)
	defer cancel()
	if to == b.opts.Peers.Self() {
		return b.work(ctx, t)
	}
	if err := peers.CallJSON(ctx, b.opts.Peers, to, taskMethod, t, &r); err != nil {
		return result{}, err
	}
	if r.Done.With(r.Unreadable).And(t.Partitions).Empty() {
		return result{}, errors.New("the node has copied nothing")
	}
	return r, nil
}

// work carries out a task on this node. Tasks run one at a time, which bounds their memory.
func (b *Backup) work(ctx context.Context, t task) (result, error) {
	d := b.destination.Load()
	if d == nil {
		return result{}, ErrNotConfigured
	}
	if d.err != nil {
		return result{}, d.err
	}
	ctx, cancel := d.bind(ctx)
	defer cancel()
	select {
	case b.working <- struct{}{}:
		defer func() { <-b.working }()
	case <-ctx.Done():
		return result{}, context.Cause(ctx)
	}
	a := d.archive(b.opts.ClusterID())
	if b.seen.destination != d || b.seen.manifest != t.Manifest {
		if err := findManifest(ctx, a, t.Manifest); archive.IsLost(err) {
			return result{}, fmt.Errorf("%w in %s; all nodes need the same bucket or a shared directory: %w", errNotShared, d.Bucket, err)
		} else if err != nil {
			return result{}, err
		}
		b.seen.destination, b.seen.manifest = d, t.Manifest
	}
	c := copier{task: t, archive: a, read: b.opts.Store.Read, metrics: b.metrics, begun: time.Now(), expired: b.opts.Expired}
	c.keptFrom = b.opts.KeptFrom(time.UnixMilli(cmp.Or(t.Reached, b.now())))
	c.Expect = slices.DeleteFunc(slices.Clone(t.Expect), func(e expectation) bool { return e.Newest < c.keptFrom })
	var err error
	if c.deletions, err = archive.Compile(t.Deletions, d.RegexLimits); err != nil {
		b.opts.Logger.Warn("A deletion cannot be applied to the backup, which therefore keeps its samples", "err", err)
	}
	return c.run(ctx)
}
