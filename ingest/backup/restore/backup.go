package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/backup/archive"
	"github.com/barograph-db/barograph/ingest/catalog"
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

// Deletion is a deletion that the cluster carried out before a backup.
type Deletion struct {
	Number uint64
	// At is the time of the request.
	At       int64
	Span     series.Span
	Matchers []*labels.Matcher
	// Before is the time of the newest backup from before the deletion, or 0 if there is none.
	Before int64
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

// index returns the position of the newest entry that is not after t, or -1.
func (c *Cluster) index(t int64) int {
	return sort.Search(len(c.Entries), func(i int) bool { return c.Entries[i].Time > t }) - 1
}

// Open returns the newest readable backup that is not after asOf.
func (c *Cluster) Open(ctx context.Context, asOf int64) (*Backup, error) {
	b := &Backup{Cluster: c, entry: c.index(asOf)}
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
	for _, d := range b.Catalog.Deletions {
		matchers, err := series.RestoreMatchers(d.Matchers)
		if err != nil {
			return nil, fmt.Errorf("%s: deletion %d: %w", c.archive.Path(b.Manifest.Catalog.Key), d.Number, err)
		}
		one := Deletion{Number: d.Number, At: d.At, Span: series.Span{Mint: d.Mint, Maxt: d.Maxt}, Matchers: matchers}
		if i := min(c.index(d.At-1), b.entry-1); i >= 0 {
			one.Before = c.Entries[i].Time
		}
		b.Deletions = append(b.Deletions, one)
	}
	return b, nil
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
