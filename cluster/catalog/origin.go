package catalog

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// Origin is the snapshot on which a node was started, if there is one. The files of the snapshot record what remains to be
// done: the catalog stays until it is imported, and the description until no shards are missing.
type Origin struct {
	fs     vfs.FS
	dir    string
	logger *slog.Logger

	writing  sync.Mutex               // held while the description is changed
	snapshot atomic.Pointer[Snapshot] // with the shards that were imported since; nil if there is none
}

// OpenOrigin looks for the files of a snapshot in a data directory. It only logs a corrupt one, since the samples do not
// depend on it.
func OpenOrigin(fs vfs.FS, dir string, logger *slog.Logger) *Origin {
	o := &Origin{fs: fs, dir: dir, logger: logger}
	s, err := ReadSnapshot(fs, dir)
	if err != nil {
		logger.Error("Could not read the description of the snapshot in the data directory; it is unknown whether shards are missing", "err", err)
	}
	o.snapshot.Store(s)
	return o
}

// ClusterID returns the ID of the snapshot's cluster, or "" if there is no snapshot.
func (o *Origin) ClusterID() string {
	if s := o.snapshot.Load(); s != nil {
		return s.ClusterID
	}
	return ""
}

// Missing names the shards that the snapshot lacked and that were not imported since. It returns "" if there are none, or if
// an operator has deleted the description.
func (o *Origin) Missing() string {
	missing := MissingShards(o.snapshot.Load())
	if len(missing) == 0 {
		return ""
	}
	if _, err := o.fs.Stat(o.fs.PathJoin(o.dir, SnapshotFile)); errors.Is(err, os.ErrNotExist) {
		o.snapshot.Store(nil)
		return ""
	}
	return missing[0].String()
}

// Importer adds the entries of a catalog that the cluster lacks.
type Importer interface {
	Add(context.Context, *Catalog) (Added, error)
}

// Restore reports what the snapshot lacks, and imports its catalog. It retries until that succeeds or ctx ends.
func (o *Origin) Restore(ctx context.Context, im Importer) {
	s := o.snapshot.Load()
	if missing := o.Missing(); missing != "" {
		o.logger.Error("This node was started on a snapshot that lacks shards; import the snapshots of the other nodes with barograph import", "missing", missing)
	}
	if s != nil && s.CatchingUp {
		o.logger.Warn("The snapshot was taken while its node was catching up, so it may lack samples; import the snapshots of other nodes with barograph import",
			"node", s.NodeName)
	}
	o.logCoverage()
	c, err := ReadSnapshotCatalog(o.fs, o.dir)
	if err != nil {
		o.logger.Error("Could not read the catalog of the snapshot in the data directory; its rule groups, pushed groups and metadata are not restored", "err", err)
		return
	}
	if c != nil {
		if s != nil {
			c.Snapshots = []*Snapshot{s}
		}
		if !o.add(ctx, im, c) {
			return
		}
	}
	if err := errors.Join(o.remove(FileName), o.remove(CoverageFile), o.imported(nil)); err != nil {
		o.logger.Error("Could not delete the files of the snapshot in the data directory; the next start restores its groups again", "err", err)
	}
}

// logCoverage says what the node of the snapshot lacked.
func (o *Origin) logCoverage() {
	c, err := ReadSnapshotCoverage(o.fs, o.dir)
	if err != nil {
		o.logger.Error("Could not read the coverage of the snapshot in the data directory; it is unknown whether samples are missing", "err", err)
		return
	}
	if c != nil && !c.Cluster.Merge(c.Replica).Complete() {
		o.logger.Error("This node was started on a snapshot whose node lacked samples; restore a backup if you have one",
			"missing", c.Cluster.Merge(c.Replica).String())
	}
}

// add imports a catalog, and returns false if ctx has ended before.
func (o *Origin) add(ctx context.Context, im Importer, c *Catalog) bool {
	var all Added
	for batch := range c.batches() {
		for failures := 1; ; failures++ {
			added, err := im.Add(ctx, batch)
			if err == nil {
				all.Merge(added)
				break
			}
			if failures%maxAttempts == 0 { // The first attempts may fail while the cluster forms.
				o.logger.Warn("Could not restore the catalog of the snapshot; retrying", "err", err)
			}
			if !backoff.Sleep(ctx, retryBackoff.Delay(failures)) {
				return false
			}
		}
	}
	for _, r := range all.Rejections {
		o.logger.Error("Could not restore an entry of the snapshot's catalog", "kind", r.Kind, "name", r.Name, "err", r.Reason)
	}
	o.logger.Info("Restored the catalog of the snapshot", "rule_groups", all.RuleGroups.Added, "pushed_groups", all.PushedGroups.Added,
		"metadata", all.Metadata.Added, "rejected", all.Rejected())
	return true
}

// Discard deletes the files of the snapshot, for a node that gets groups and missing shards from elsewhere.
func (o *Origin) Discard() error {
	o.writing.Lock()
	defer o.writing.Unlock()
	o.snapshot.Store(nil)
	return errors.Join(o.remove(FileName), o.remove(CoverageFile), o.remove(SnapshotFile))
}

// imported records that the samples of other snapshots have been added.
func (o *Origin) imported(others []*Snapshot) error {
	o.writing.Lock()
	defer o.writing.Unlock()
	s := o.snapshot.Load()
	if s == nil {
		return nil
	}
	next := *s
	next.Shards = nil
	for shard, held := range s.held(others) {
		if held {
			next.Shards = append(next.Shards, shard)
		}
	}
	switch len(next.Shards) {
	case s.ShardCount:
		if err := o.remove(SnapshotFile); err != nil {
			return err
		}
		o.snapshot.Store(nil)
	case len(s.Shards):
	default:
		if err := next.save(o.fs, o.dir); err != nil {
			return err
		}
		o.snapshot.Store(&next)
	}
	return nil
}

func (o *Origin) remove(name string) error {
	err := o.fs.Remove(o.fs.PathJoin(o.dir, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, diskfull.SyncDir(o.fs, o.dir))
}
