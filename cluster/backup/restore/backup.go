package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/series"
)

// ErrTooEarly means that a cluster has no backup that is as old as requested.
var ErrTooEarly = errors.New("all backups are newer")

// Kind is the kind of an object.
type Kind string

// The kinds of objects.
const (
	KindManifest Kind = "manifest"
	KindCatalog  Kind = "catalog"
	KindList     Kind = "list"
	KindData     Kind = "data"
	// KindDeletion stands for deletions in a catalog whose matchers exceed the limits. Their samples are not left out.
	KindDeletion Kind = "deletion"
)

// Loss is an object that is missing, corrupt or unreadable.
type Loss struct {
	Kind Kind
	// Key is the object's key in the bucket. Err includes it.
	Key string
	Err error
	// Span and Samples describe the contents of a list or a data object. Series is only known for a data object.
	Span    series.Span
	Samples int64
	Series  int
	// Fallback is the time of the earlier backup whose version of the object was used instead, or 0.
	Fallback int64
}

func (c *Cluster) listLoss(d archive.Day, err error) Loss {
	return Loss{Kind: KindList, Key: c.archive.Path(d.List.Key), Err: err, Span: d.Span(), Samples: d.Samples}
}

func (c *Cluster) dataLoss(o archive.Object, err error) Loss {
	return Loss{Kind: KindData, Key: c.archive.Path(o.Key), Err: err, Span: o.Span(), Samples: o.Samples, Series: o.Series}
}

// Deletion is a deletion with the backup that can undo it.
type Deletion struct {
	archive.Deletion
	// Before is the time of the newest backup from before the deletion, or 0 if there is none.
	Before int64

	before int // its position in Cluster.Entries, or -1
}

// Backup is a manifest with its catalog.
type Backup struct {
	Cluster  *Cluster
	Manifest *archive.Manifest
	Catalog  *catalog.Catalog
	// Deletions are those of the catalog, the oldest first.
	Deletions []Deletion
	// Losses are the newer manifests, and the catalog, that could not be read.
	Losses []Loss

	entry int // in Cluster.Entries
}

// OpenSecond is Open for a time in whole seconds, which stands for the whole second. If the cluster began a deletion in that
// second, the backup precedes it.
func (c *Cluster) OpenSecond(ctx context.Context, start int64) (*Backup, error) {
	b, err := c.Open(ctx, start+999)
	if err != nil {
		return nil, err
	}
	for _, d := range b.Deletions {
		if start <= d.At && d.At <= start+999 {
			return c.open(ctx, d.before)
		}
	}
	return b, nil
}

// Open returns the newest readable backup that is not after asOf. The error is archive.ErrForked if there are several branches.
func (c *Cluster) Open(ctx context.Context, asOf int64) (*Backup, error) {
	if len(c.Branches) > 1 {
		return nil, archive.ErrForked
	}
	// The exact time of a backup selects it, even if the clock was set back afterwards.
	for i, e := range slices.Backward(c.Entries) {
		if e.Time == asOf {
			return c.open(ctx, i)
		}
	}
	return c.open(ctx, c.Entries.At(asOf))
}

func (c *Cluster) open(ctx context.Context, entry int) (*Backup, error) {
	b := &Backup{Cluster: c, entry: entry}
	if b.entry < 0 {
		return nil, ErrTooEarly
	}
	for ; ; b.entry-- {
		e := c.Entries[b.entry]
		m, err := c.archive.Manifest(ctx, e)
		if b.Manifest = m; err == nil {
			break
		}
		if !isLost(err) {
			return nil, err
		}
		b.Losses = append(b.Losses, Loss{Kind: KindManifest, Key: c.archive.Path(e.Key), Err: err})
		if b.entry == 0 {
			return nil, fmt.Errorf("no manifest can be read: %w", b.Losses[0].Err)
		}
	}
	for i := range b.Losses {
		b.Losses[i].Fallback = b.Manifest.Time
	}
	if err := b.readCatalog(ctx); err != nil {
		return nil, err
	}
	deletions, err := archive.Compile(b.Catalog.Deletions, c.limits)
	if key := c.archive.Path(b.Manifest.Catalog.Key); err != nil {
		b.Losses = append(b.Losses, Loss{Kind: KindDeletion, Key: key, Err: fmt.Errorf("%s: %w", key, err)})
	}
	precedes := b.finder(ctx)
	for _, d := range deletions {
		one := Deletion{Deletion: d, before: precedes(d)}
		if one.before >= 0 {
			one.Before = c.Entries[one.before].Time
		}
		b.Deletions = append(b.Deletions, one)
	}
	return b, nil
}

// finder returns a function that returns the position of the last backup before one of this backup's deletions, or -1. If the
// times show that the clock was wrong, it reads manifests to see which of them reflect the deletion.
func (b *Backup) finder(ctx context.Context) func(archive.Deletion) int {
	entries, read := b.Cluster.Entries[:b.entry], map[int]*archive.Manifest{}
	ascending := slices.IsSortedFunc(b.Cluster.Entries[:b.entry+1], func(a, b archive.Entry) int { return cmp.Compare(a.Time, b.Time) })
	return func(d archive.Deletion) int {
		return sort.Search(len(entries), func(i int) bool {
			if ascending && d.At <= b.Manifest.Time || entries[i].Number == 0 {
				return entries[i].Time >= d.At
			}
			if _, tried := read[i]; !tried {
				read[i], _ = b.Cluster.archive.Manifest(ctx, entries[i]) // Without it, its time has to do.
			}
			if read[i] == nil {
				return entries[i].Time >= d.At
			}
			return read[i].Deleted >= d.Number
		}) - 1
	}
}

// readCatalog reads the backup's catalog or, if that is lost, the newest earlier one.
func (b *Backup) readCatalog(ctx context.Context) (err error) {
	c := b.Cluster
	if b.Catalog, err = c.archive.Catalog(ctx, b.Manifest); !isLost(err) {
		return err
	}
	loss := Loss{Kind: KindCatalog, Key: c.archive.Path(b.Manifest.Catalog.Key), Err: err}
	tried := map[string]bool{"": true, b.Manifest.Catalog.Key: true}
	b.Catalog = &catalog.Catalog{}
	err = c.walk(ctx, b.entry-1, func(m *archive.Manifest) (bool, error) {
		if tried[m.Catalog.Key] {
			return false, nil
		}
		tried[m.Catalog.Key] = true
		earlier, err := c.archive.Catalog(ctx, m)
		if err == nil {
			b.Catalog, loss.Fallback = earlier, m.Time
		}
		return true, err
	})
	b.Losses = append(b.Losses, loss)
	return err
}

// segments reads the list of a day or, if that is lost, the newest earlier version of it. The deletions of this backup apply
// to an earlier list too, because they are numbered.
func (b *Backup) segments(ctx context.Context, d archive.Day) ([]archive.Segment, *Loss, error) {
	c := b.Cluster
	segments, err := c.archive.Segments(ctx, d)
	if !isLost(err) {
		return segments, nil, err
	}
	loss := c.listLoss(d, err)
	tried := map[string]bool{d.List.Key: true}
	err = c.walk(ctx, b.entry-1, func(m *archive.Manifest) (_ bool, err error) {
		i := slices.IndexFunc(m.Days, func(o archive.Day) bool { return o.Start == d.Start })
		if i < 0 || tried[m.Days[i].List.Key] {
			return false, nil
		}
		tried[m.Days[i].List.Key] = true
		if segments, err = c.archive.Segments(ctx, m.Days[i]); err == nil {
			loss.Fallback = m.Time
		}
		return true, err
	})
	return segments, &loss, err
}
