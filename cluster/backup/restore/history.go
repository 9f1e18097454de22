package restore

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Contents is the amount of data in some objects. Samples that are in several objects count several times.
type Contents struct {
	// Span covers the samples. It is undefined if there are none.
	Span           series.Span
	Samples, Bytes int64
}

func (c *Contents) add(span series.Span, samples, bytes int64) {
	if c.Samples > 0 {
		span = series.Span{Mint: min(span.Mint, c.Span.Mint), Maxt: max(span.Maxt, c.Span.Maxt)}
	}
	*c = Contents{span, c.Samples + samples, c.Bytes + bytes}
}

// Summary describes one backup.
type Summary struct {
	archive.Entry
	// Err says why the manifest cannot be read. The remaining fields are zero then.
	Err error
	Contents
	CompleteAt int64
	Missing    []archive.Range
	Coverage   coverage.Coverage
}

// History describes the newest n backups, the oldest first. It omits those that have been pruned since they were listed.
func (c *Cluster) History(ctx context.Context, n int) ([]Summary, error) {
	entries := c.Entries[max(0, len(c.Entries)-n):]
	all := make([]Summary, len(entries))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxDownloads)
	for i, e := range entries {
		g.Go(func() error {
			m, err := c.archive.Manifest(ctx, e)
			if all[i].Entry = e; isLost(err) || errors.Is(err, archive.ErrNewer) {
				all[i].Err = err
				return nil
			} else if err != nil {
				return err
			}
			all[i].CompleteAt, all[i].Missing, all[i].Coverage = m.CompleteAt, m.Missing, m.Coverage
			for _, d := range m.Days {
				all[i].add(d.Span(), d.Samples, d.Bytes)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	wasPruned := func(s Summary) bool { // The newest backup never is.
		return errors.Is(s.Err, bucket.ErrNotFound) && s.Key != entries[len(entries)-1].Key
	}
	return slices.DeleteFunc(all, wasPruned), nil
}
