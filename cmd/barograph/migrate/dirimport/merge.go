package dirimport

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// run is a sequence of series in ascending order of fingerprints. It may have a series more than once. An error ends it.
type run = iter.Seq2[chunk.Series, error]

// input is a run with the name of the server that has written it. The stores of Barograph have none, since they are replicas.
type input struct {
	run    run
	origin string
}

// cursor is a position in a run.
type cursor struct {
	origin string
	next   func() (chunk.Series, error, bool)
	at     chunk.Series
	ok     bool
}

func (c *cursor) advance() (err error) {
	c.at, err, c.ok = c.next()
	return err
}

// merge calls each with every series of the runs once, in the order of series.Compare. The series has the chunks from
// all runs, sorted by MinT. Before that, it calls mixed for each series that comes from two origins.
func merge(runs []input, mixed func(ls series.Labels, a, b string), each func(chunk.Series) error) error {
	cursors := make([]*cursor, len(runs))
	for i, r := range runs {
		next, stop := iter.Pull2(r.run)
		defer stop()
		cursors[i] = &cursor{origin: r.origin, next: next}
		if err := cursors[i].advance(); err != nil {
			return err
		}
	}
	var group []chunk.Series // those with the lowest fingerprint
	for {
		if cursors = slices.DeleteFunc(cursors, func(c *cursor) bool { return !c.ok }); len(cursors) == 0 {
			return nil
		}
		lowest := slices.MinFunc(cursors, func(a, b *cursor) int { return cmp.Compare(a.at.Fingerprint, b.at.Fingerprint) }).at.Fingerprint
		group = group[:0]
		origin := ""
		for _, c := range cursors {
			for c.ok && c.at.Fingerprint == lowest {
				if len(group) == 0 {
					origin = c.origin
				} else if origin != "" && c.origin != "" && c.origin != origin && bytes.Equal(c.at.Labels, group[0].Labels) {
					mixed(c.at.Labels, origin, c.origin)
				}
				group = append(group, c.at)
				if err := c.advance(); err != nil {
					return err
				}
			}
		}
		for _, s := range chunk.JoinSeries(group) {
			if err := each(s); err != nil {
				return err
			}
		}
		clear(group)
	}
}

// compact merges the overlapping chunks of a series. Downsampled chunks cannot be merged, so it only drops their exact
// copies, which the snapshots of replicas have.
func compact(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
	if !chunk.AnyOverlap(chunks) {
		return chunks, nil
	}
	chunks, err := chunk.Compact(nil, chunks)
	return slices.CompactFunc(chunks, func(a, b chunk.Chunk) bool {
		return a.Enc == b.Enc && a.Samples == b.Samples && a.MinT == b.MinT && a.MaxT == b.MaxT && bytes.Equal(a.Data, b.Data)
	}), err
}
