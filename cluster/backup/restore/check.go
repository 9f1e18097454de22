package restore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/backup/archive"
)

// maxChecks is the number of data objects that Check decodes at a time.
const maxChecks = 4

// ErrPruned means that the cluster pruned a backup while it was being checked.
var ErrPruned = errors.New("the cluster has pruned this backup in the meantime")

// Damage is an object that a kept backup needs, but that is missing, corrupt or unreadable.
type Damage struct {
	Loss
	// Backups has the times of the backups that need it, in ascending order.
	Backups []int64
}

// Check is the verification of a cluster's backups.
type Check struct {
	// Backups and Objects count the manifests, and all objects that they name.
	Backups, Objects int
	// Reads and ReadBytes describe the data objects that Run downloads.
	Reads     int
	ReadBytes int64

	backup *Backup
	// users has the times of the backups that consist of a manifest, a catalog or a list, by its key in the bucket.
	users map[string][]int64
	data  map[string]*dataObject
	reads []*dataObject
	// losses are those of manifests, catalogs and lists.
	losses []Loss
}

type dataObject struct {
	archive.Object
	lists []string // their keys in the bucket
	read  bool
}

// NewCheck reads all manifests, catalogs and lists of the backup's cluster. It plans to download the data objects of this
// backup or, with all, of every backup. Other data objects only have to exist.
func (b *Backup) NewCheck(ctx context.Context, all bool) (*Check, error) {
	c := &Check{backup: b, users: map[string][]int64{}, data: map[string]*dataObject{}}
	// Objects are written before their manifest, so a listing after that of the manifests has all that are not pruned.
	exists, err := b.Cluster.archive.Keys(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Concat(b.Cluster.Entries[b.entry:], b.Cluster.Entries[:b.entry]) { // Each list is read only once.
		chosen := e == b.Cluster.Entries[b.entry]
		if err := c.addBackup(ctx, e, func(key string) bool { return all || chosen || !exists[key] }); err != nil {
			return nil, err
		}
	}
	c.Backups, c.Objects, c.Reads = len(b.Cluster.Entries), len(c.users)+len(c.data), len(c.reads)
	return c, nil
}

// use records that a backup needs an object, and reports whether it is the first one.
func (c *Check) use(key string, backup int64) (path string, first bool) {
	path = c.backup.Cluster.archive.Path(key)
	c.users[path] = append(c.users[path], backup)
	return path, len(c.users[path]) == 1
}

// note records a loss, and returns any other error.
func (c *Check) note(l Loss) error {
	if !isLost(l.Err) {
		return l.Err
	}
	c.losses = append(c.losses, l)
	return nil
}

func (c *Check) addBackup(ctx context.Context, e archive.Entry, read func(key string) bool) error {
	a := c.backup.Cluster.archive
	path, _ := c.use(e.Key, e.Time)
	m, err := a.Manifest(ctx, e)
	if err != nil {
		return c.note(Loss{Kind: KindManifest, Key: path, Err: err})
	}
	if m.Catalog.Key != "" {
		if path, first := c.use(m.Catalog.Key, e.Time); first {
			_, err := a.Catalog(ctx, m)
			if err := c.note(Loss{Kind: KindCatalog, Key: path, Err: err}); err != nil {
				return err
			}
		}
	}
	for _, d := range m.Days {
		path, first := c.use(d.List.Key, e.Time)
		if !first {
			continue
		}
		segments, err := a.Segments(ctx, d)
		if err := c.note(c.backup.Cluster.listLoss(d, err)); err != nil {
			return err
		}
		for _, s := range segments {
			for _, o := range s.Objects {
				c.addData(o, path, read(o.Key))
			}
		}
	}
	return nil
}

func (c *Check) addData(o archive.Object, list string, read bool) {
	d := c.data[o.Key]
	if d == nil {
		d = &dataObject{Object: o}
		c.data[o.Key] = d
	}
	if d.lists = append(d.lists, list); read && !d.read {
		d.read, c.reads, c.ReadBytes = true, append(c.reads, d), c.ReadBytes+o.Size
	}
}

// Run downloads and decodes the planned data objects, and returns all damage, sorted by key. It calls progress, possibly
// concurrently, with the size of each object.
func (c *Check) Run(ctx context.Context, progress func(bytes int64)) ([]Damage, error) {
	cluster := c.backup.Cluster
	var (
		mu    sync.Mutex
		found []Damage
	)
	for _, l := range c.losses {
		found = append(found, Damage{l, c.backupsOf(l.Key)})
	}
	g, reading := errgroup.WithContext(ctx)
	g.SetLimit(maxChecks)
	for _, d := range c.reads {
		if reading.Err() != nil {
			break
		}
		g.Go(func() error {
			_, err := cluster.archive.Series(reading, d.Object, nil)
			if progress(d.Size); !isLost(err) {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			found = append(found, Damage{cluster.dataLoss(d.Object, err), c.backupsOf(d.lists...)})
			return nil
		})
	}
	if err := cmp.Or(g.Wait(), ctx.Err()); err != nil || len(found) == 0 {
		return nil, err
	}
	return c.withoutPruned(ctx, found)
}

// backupsOf returns the times of the backups that need any of some objects.
func (c *Check) backupsOf(keys ...string) []int64 {
	times := map[int64]bool{}
	for _, key := range keys {
		for _, t := range c.users[key] {
			times[t] = true
		}
	}
	return slices.Sorted(maps.Keys(times))
}

// withoutPruned removes the backups that have been pruned since they were listed. A manifest is pruned before its objects,
// so an object that a remaining manifest names is really lost.
func (c *Check) withoutPruned(ctx context.Context, found []Damage) ([]Damage, error) {
	entries, err := c.backup.Cluster.archive.Manifests(ctx)
	if err != nil {
		return nil, err
	}
	kept := map[int64]bool{}
	for _, e := range entries {
		kept[e.Time] = true
	}
	if !kept[c.backup.Manifest.Time] {
		return nil, ErrPruned
	}
	for i := range found {
		found[i].Backups = slices.DeleteFunc(found[i].Backups, func(t int64) bool { return !kept[t] })
	}
	found = slices.DeleteFunc(found, func(d Damage) bool { return len(d.Backups) == 0 })
	slices.SortFunc(found, func(a, b Damage) int { return cmp.Compare(a.Key, b.Key) })
	return found, nil
}
