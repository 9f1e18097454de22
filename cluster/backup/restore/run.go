package restore

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
)

const (
	// maxDownloads is the number of objects that are read at a time.
	maxDownloads = 8
	// maxPrefetchBytes bounds the objects that are being downloaded, or wait to be decoded.
	maxPrefetchBytes = 32 << 20
	// batchBytes is the memory of decoded objects at which a batch is sent. Each request becomes a part on the target, so
	// small objects are merged first.
	batchBytes = 64 << 20
)

// Sink takes the restored series. *bulk.Sender implements it.
type Sink interface {
	// Add must not keep the series.
	Add(chunk.Series) error
	// Flush returns when everything that was added is stored.
	Flush() error
}

// download is a data object on its way, or the loss of a list.
type download struct {
	day  int64
	loss *Loss

	item
	// overlaps is set if other segments may have samples of the same series for the same timestamps or windows.
	overlaps bool

	done chan struct{} // closed when data and err are set
	data []byte
	err  error
}

// run is the state of Plan.Run. Apart from prefetched, its fields belong to the goroutine that sends.
type run struct {
	*Plan
	sink       Sink
	progress   func(samples int64)
	prefetched *semaphore.Weighted

	batch  batch
	memory int64 // of the batch
	losses []Loss
}

// Run sends the planned samples to sink, and flushes it. It calls progress with each amount of Read.Samples that it has dealt
// with. It returns the objects that it had to skip, also after an error.
func (p *Plan) Run(ctx context.Context, sink Sink, progress func(samples int64)) ([]Loss, error) {
	r := &run{Plan: p, sink: sink, progress: progress, prefetched: semaphore.NewWeighted(maxPrefetchBytes)}
	downloads := make(chan *download, maxDownloads-1)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(downloads)
		return r.prefetch(ctx, g, downloads)
	})
	g.Go(func() error { return r.send(ctx, downloads) })
	if err := g.Wait(); err != nil {
		return r.losses, err
	}
	return r.losses, sink.Flush()
}

func (it item) weight() int64 { return min(max(it.Size, 0), maxPrefetchBytes) }

// prefetch starts the downloads in g, and queues them in the order in which they are sent.
func (r *run) prefetch(ctx context.Context, g *errgroup.Group, downloads chan<- *download) error {
	queue := func(d *download) error {
		select {
		case downloads <- d:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, day := range r.days {
		segments, loss, err := r.backup.segments(ctx, day)
		if err == nil && loss != nil {
			err = queue(&download{day: day.Start, loss: loss})
		}
		if err != nil {
			return err
		}
		overlapping := r.overlapping(segments)
		for _, it := range r.items(segments) {
			if err := r.prefetched.Acquire(ctx, it.weight()); err != nil {
				return err
			}
			d := &download{day: day.Start, item: it, overlaps: overlapping[it.segment], done: make(chan struct{})}
			if err := queue(d); err != nil {
				return err
			}
			g.Go(func() error {
				defer close(d.done)
				d.data, d.err = r.backup.Cluster.archive.Get(ctx, it.Ref)
				return nil
			})
		}
	}
	return nil
}

func (r *run) send(ctx context.Context, downloads <-chan *download) error {
	day := int64(0)
	for d := range downloads {
		if d.day != day {
			if err := r.endDay(ctx); err != nil {
				return err
			}
		} else if r.memory >= batchBytes {
			if err := r.sendBatch(ctx); err != nil {
				return err
			}
		}
		if day = d.day; d.loss != nil {
			r.losses = append(r.losses, *d.loss)
			continue
		}
		<-d.done
		err := d.err
		if err == nil {
			err = r.decode(d)
		} else {
			r.progress(d.Samples)
		}
		r.prefetched.Release(d.weight())
		if isLost(err) {
			r.losses = append(r.losses, r.backup.Cluster.dataLoss(d.Object, err))
		} else if err != nil {
			return err
		}
	}
	return r.endDay(ctx)
}

// decode adds what is sent of an object to the batch, or to the Sorter. A series that cannot be decoded does not cost the others.
func (r *run) decode(d *download) error {
	it, memory := d.item, int64(0)
	all, err := bundle.Decode(d.data, func(n int64) error {
		memory += n
		return nil
	})
	f, kept, skipped := r.filter(it), all[:0], it.Samples
	for _, s := range all {
		chunks, corrupt := f.apply(s)
		if corrupt != nil {
			err = fmt.Errorf("series %s: %w", s.Labels, corrupt)
		} else if s.Chunks = chunks; len(chunks) > 0 {
			kept, skipped = append(kept, s), skipped-chunk.CountSamples(chunks)
		}
	}
	r.progress(skipped)
	if d.overlaps {
		if err := r.sort(kept); err != nil {
			return err
		}
	} else if len(kept) > 0 {
		r.batch, r.memory = append(r.batch, kept), r.memory+memory
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %w", r.backup.Cluster.archive.Path(it.Key), archive.ErrCorrupt, err)
	}
	return nil
}

func (r *run) sendBatch(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	r.memory = 0
	return r.batch.drain(func(s chunk.Series, samples int64) error {
		r.progress(samples)
		return r.sink.Add(s)
	})
}
