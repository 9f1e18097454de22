package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
	"unsafe"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// responseTimeout is how long a response with older samples takes, at Settings.Rate.
	responseTimeout = 5 * time.Second
	// maxStored is how many bytes of a response are in memory until they are imported.
	maxStored = 64 << 20
	// storedBatch is how many bytes of them are decompressed at a time.
	storedBatch = 16 << 20
)

var errNoProgress = errors.New("the primary has sent nothing of what was requested")

// storedResponse is a response with series as the other site has stored them.
type storedResponse struct {
	blocks [][]byte
	// read is what the blocks cover, and missing are the partitions that the other site can't read at the moment.
	read    feed.TimeRange
	missing feed.Partitions
	// next is where the next page begins, or 0 if the blocks end with a partition.
	next feed.Prefix
}

// touched returns the partitions that are read, and the one in which the page ends.
func (r *storedResponse) touched() feed.TimeRange {
	all := r.read
	if r.next > 0 {
		all.Partitions = all.Partitions.With(feed.OnePartition(r.next.Partition()))
	}
	return all
}

// Page selects stored series of the other site.
type Page struct {
	feed.TimeRange
	// Paged lets a response end within a partition. From is then where it begins: 0, or a prefix in the first partition.
	Paged bool
	From  feed.Prefix
}

// ReadStored reads one response of bounded size, within Settings.Rate, and calls store with sorted batches of its series. It
// returns the partitions that are done: none, if the other site can't read any at the moment.
func (p *Peer) ReadStored(ctx context.Context, of feed.TimeRange, store func([]chunk.Series) error) (done feed.Partitions, err error) {
	rest, err := p.ReadPage(ctx, Page{TimeRange: of}, store)
	return of.Partitions.Without(rest.Partitions), err
}

// ReadPage is like ReadStored, but returns what is left to read. That is the same page after an error, or if the other site can't
// read any of it at the moment.
func (p *Peer) ReadPage(ctx context.Context, page Page, store func([]chunk.Series) error) (rest Page, _ error) {
	stored, err := p.fetchStored(ctx, page)
	if err != nil {
		return page, err
	}
	if err := inBatches(wire.StoredIn(stored.blocks), stored.touched(), store); err != nil {
		return page, err
	}

	rest = page
	rest.Partitions = page.Partitions.Without(stored.read.Partitions)

	// A prefix must not skip a partition that was unreadable.
	switch first := rest.Partitions.First(1); {
	case stored.next > 0 && first == feed.OnePartition(stored.next.Partition()):
		rest.From = stored.next
	case first != page.Partitions.First(1):
		rest.From = 0
	}
	return rest, nil
}

// bytesIn returns the size of a response that takes some time at Settings.Rate.
func (p *Peer) bytesIn(d time.Duration) uint64 {
	return max(uint64(float64(p.settings.Rate)*d.Seconds()), 1)
}

// fetchStored reads some partitions of a time range into memory.
func (p *Peer) fetchStored(ctx context.Context, of Page) (*storedResponse, error) {
	q := &wire.Request{
		Stored: true, Paged: of.Paged, From: of.From,
		MaxBytes: min(p.bytesIn(responseTimeout), maxStored), TimeRanges: []feed.TimeRange{of.TimeRange},
	}
	resp, err := p.request(ctx, q, p.throttle)
	if err != nil {
		return nil, err
	}
	defer resp.Close()

	stored := &storedResponse{read: feed.TimeRange{Span: of.Span}}
	for {
		event, err := resp.Next()
		switch {
		case errors.Is(err, io.EOF) && stored.touched().Partitions.With(stored.missing).Empty():
			return nil, errNoProgress
		case errors.Is(err, io.EOF):
			return stored, nil
		case err != nil:
			return nil, fmt.Errorf("the response of the primary was cut off: %w", err)
		case event.Record != nil:
			stored.blocks = append(stored.blocks, slices.Clone(event.Record))
		case event.NextPage > of.From:
			stored.next = event.NextPage
		case event.Read != nil && event.Read.Missing:
			stored.missing = stored.missing.With(event.Read.Partitions.And(of.Partitions))
		case event.Read != nil:
			stored.read.Partitions = stored.read.Partitions.With(event.Read.Partitions.And(of.Partitions))
		}
	}
}

// importStored copies some partitions of a time range as the primary has stored them.
func (w *worker) importStored(ctx context.Context, peer *Peer, t task) (result, error) {
	of := t.Ranges[0]

	// Blocks are imported whole, so they wait until the primary has applied these deletions.
	if slices.ContainsFunc(w.ownDeletions(), func(d feed.Deletion) bool { return d.Overlaps(of.Span) }) {
		return result{Postponed: []feed.TimeRange{of}}, nil
	}

	stored, err := peer.fetchStored(ctx, Page{TimeRange: of, Paged: t.Paged, From: t.From})
	if err != nil {
		return result{}, err
	}
	if err := w.mayStore(ctx); err != nil {
		return result{}, err
	}
	if len(stored.blocks) > 0 {
		if err := w.opts.Import(ctx, stored.touched(), stored.blocks); err != nil {
			return result{}, fmt.Errorf("store old samples of the region: %w", err)
		}
	}
	missing := feed.TimeRange{Span: of.Span, Partitions: stored.missing}
	return result{Done: appendRange(nil, stored.read), Postponed: appendRange(nil, missing), Next: stored.next}, nil
}

// inBatches calls store with sorted batches of what a set has of a time range, including the windows that reach into it.
func inBatches(set chunk.SeriesSet, of feed.TimeRange, store func([]chunk.Series) error) error {
	var batch []chunk.Series
	shards, bytes := of.Partitions.Shards(), 0
	for set.Next() {
		s := set.At()
		if !shards.Has(s.Fingerprint) {
			continue
		}
		if n := len(batch); n > 0 && (bytes >= storedBatch || series.Compare(batch[n-1].Fingerprint, batch[n-1].Labels, s.Fingerprint, s.Labels) >= 0) {
			if err := store(batch); err != nil {
				return err
			}
			batch, bytes = nil, 0
		}
		var kept []chunk.Chunk
		for i, c := range s.Chunks {
			mint := of.Mint
			if width := c.Width(); width > 0 && mint > c.MinT {
				mint -= width
			}
			clipped, err := chunk.Clip(s.Chunks[i:i+1], mint, of.Maxt)
			if err != nil {
				return fmt.Errorf("chunks of %s: %w", s.Labels, err)
			}
			kept, bytes = append(kept, clipped...), bytes+len(c.Data)+int(unsafe.Sizeof(c))
		}
		if bytes += len(s.Labels); len(kept) > 0 {
			slices.SortStableFunc(kept, func(a, b chunk.Chunk) int { return cmp.Compare(a.MinT, b.MinT) })
			batch = append(batch, chunk.Series{Fingerprint: s.Fingerprint, Labels: s.Labels, Chunks: kept})
		}
	}
	if err := set.Err(); err != nil || len(batch) == 0 {
		return err
	}
	return store(batch)
}
