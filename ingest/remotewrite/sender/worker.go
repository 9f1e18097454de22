package sender

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// batchSamples is the number of decoded samples from which a batch ends with its current partition.
	batchSamples = 1 << 16
	// maxEarlierSamples is how many samples from before its time range a batch may take along.
	maxEarlierSamples = 4 * batchSamples
)

var (
	errNoReplica = errors.New("no replica with all samples of some shards is available")
	errOvertaken = errors.New("older samples have to be sent first")
)

// run is a series with samples that have not been sent, in ascending order.
type run struct {
	*known
	id        identity
	samples   []client.Sample
	exemplars []frame.Exemplar
}

func (r run) part() series.Shard { return r.id.fingerprint.Shard(feed.PartitionBits) }

func (r run) last() int64 { return r.samples[len(r.samples)-1].T }

// worker carries out a task.
type worker struct {
	task
	opts *Options
	to   *destination
	now  int64
	// oldest is the first timestamp within sample_age_limit.
	oldest int64
	sends  *delivery

	result     result
	unreadable error
	iterator   chunk.Iterator
	exemplars  map[identity][]frame.Exemplar
	*buffers
}

// buffers are reused by later tasks. A sync.Pool would not keep them, because nodes collect garbage more often than they send.
type buffers struct {
	batch  []run
	buffer []client.Sample // of the batch
	wave   []run           // see delivery.deliver
}

// empty discards the batch.
func (b *buffers) empty() { b.buffer, b.batch = b.buffer[:0], b.batch[:0] }

// addRun adds a series to the batch if the buffer has samples after an offset.
func (b *buffers) addRun(k *known, id identity, from int) {
	if len(b.buffer) > from {
		b.batch = append(b.batch, run{known: k, id: id, samples: slices.Clip(b.buffer[from:])})
	}
}

// work carries out a task on this node. The tasks of a destination run one at a time.
func (s *Sender) work(ctx context.Context, t task) (result, error) {
	d := find(s.destinations(), t.Key)
	if d == nil || d.Err != nil {
		return result{}, errNotConfigured
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(d.retired, func() { cancel(errRetired) })()
	if err := d.memory.turn.lock(ctx); err != nil {
		return result{}, err
	}
	defer d.memory.turn.unlock()

	s.takeOver(ctx, d, t)
	unlock := d.memory.lock(t.Partitions)
	if d.retired.Err() != nil { // The positions may have been handed over already.
		unlock()
		return result{}, errRetired
	}

	d.memory.begin(t, d.client)
	w := &worker{task: t, opts: &s.opts, to: d, now: s.now(), oldest: t.Start, buffers: &d.memory.buffers}
	if limit := time.Duration(d.Config.Queue.SampleAgeLimit); limit > 0 {
		w.oldest = max(w.oldest, w.now-limit.Milliseconds())
	}
	err := w.run(ctx)
	d.memory.failed = err != nil
	if err != nil { // Requests without a response may have been applied.
		d.memory.doubt(t.Partitions.Without(w.result.Done), min(t.Maxt, s.now()+minute), w.sends.unanswered.Load())
	}
	unlock()

	if err == nil && w.sends.waiting.Empty() {
		d.memory.sweep(time.Now())
	}
	if ctx.Err() == nil {
		d.report(errors.Join(err, w.unreadable))
	}
	return w.result, nil
}

func (w *worker) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w.sends = newDelivery(w.to, w.task, w.now, cancel)
	w.sends.dropSettled = w.dropSettled
	w.to.delivery.Store(w.sends)
	defer w.to.delivery.Store(nil)
	for piece := range w.opts.Store.Pieces(feed.TimeRange{Span: w.Span, Partitions: w.Partitions}) {
		if err := w.piece(ctx, piece.Partitions); err != nil {
			return err
		}
	}
	w.to.delivery.Store(nil)
	w.sendMetadata(ctx)
	return nil
}

// postpone leaves partitions for a later task.
func (w *worker) postpone(parts feed.Partitions, why error) {
	if parts = parts.Without(w.result.Done); parts.Empty() {
		return
	}
	if w.result.Postponed = w.result.Postponed.With(parts); !errors.Is(why, errOvertaken) {
		w.unreadable = fmt.Errorf("read the samples: %w", why)
	}
}

// piece sends some partitions in batches. It returns an error only if sending fails.
func (w *worker) piece(ctx context.Context, parts feed.Partitions) error {
	var failure error
	flush := func(of feed.Partitions) error {
		failure = w.flush(ctx, of.Without(w.result.Done).Without(w.result.Postponed))
		return failure
	}
	w.empty()
	if polled := w.poll(parts); !polled.Empty() {
		if parts = parts.Without(polled); flush(polled) != nil || parts.Empty() {
			return failure
		}
	}
	var current series.Shard
	err := w.read(ctx, parts, w.Span, func(s chunk.Series) error {
		part := s.Fingerprint.Shard(feed.PartitionBits)
		if part != current && len(w.buffer) >= batchSamples {
			if err := flush(parts.And(feed.AllPartitions().First(int(part)))); err != nil {
				return err
			}
		}
		current = part
		k, id := w.to.memory.remember(s)
		from := len(w.buffer)
		var err error
		w.buffer, err = w.decode(w.buffer, s, k, w.Span)
		w.addRun(k, id, from)
		return err
	})
	switch {
	case failure != nil:
		return failure
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		w.postpone(parts, err)
		return nil
	}
	return flush(parts)
}

// read visits the series of some partitions in the order of their fingerprints, and postpones those that no replica can serve.
func (w *worker) read(ctx context.Context, parts feed.Partitions, within series.Span, visit func(chunk.Series) error) error {
	set, missing, err := w.opts.Store.Read(ctx, parts.Shards(), within.Mint, within.Maxt)
	if missing != nil {
		w.postpone(feed.PartitionsOf(missing), errNoReplica)
	}
	if err != nil || set == nil {
		return err
	}
	for err == nil && set.Next() {
		err = visit(set.At())
	}
	return errors.Join(err, set.Err(), set.Close())
}

// decode appends the raw samples of a series that lie in a time range and are newer than the last one that was sent.
func (w *worker) decode(dst []client.Sample, s chunk.Series, k *known, within series.Span) ([]client.Sample, error) {
	if err := w.countSkipped(s, nil, k, within); err != nil {
		return dst, err
	}
	return w.decodeFrom(dst, s, max(within.Mint, k.sample+1), within.Maxt)
}

// countSkipped counts the samples of a series that came after one from the future, and so can't be sent. times are those of
// samples that are not in its chunks.
func (w *worker) countSkipped(s chunk.Series, times []int64, k *known, within series.Span) error {
	skipped := k.skipped.Intersect(within)
	if skipped.Mint > skipped.Maxt || k.prepared == nil {
		return nil
	}
	samples, err := w.decodeFrom(nil, s, skipped.Mint, skipped.Maxt)
	for _, t := range times {
		if skipped.Mint <= t && t <= skipped.Maxt {
			samples = append(samples, client.Sample{T: t})
		}
	}
	for _, sample := range samples {
		k.skipped.Mint = max(k.skipped.Mint, sample.T+1)
	}
	if len(samples) > 0 {
		w.to.overtaken(len(samples), k.prepared.Name(), k.skipped.Maxt+1)
	}
	return err
}

func (w *worker) decodeFrom(dst []client.Sample, s chunk.Series, mint, maxt int64) ([]client.Sample, error) {
	useless := func(c chunk.Chunk) bool { return c.MaxT < mint || c.Downsampled() }
	chunks := s.Chunks
	for len(chunks) > 0 && useless(chunks[0]) {
		chunks = chunks[1:]
	}
	if len(chunks) == 0 {
		return dst, nil
	}
	if slices.ContainsFunc(chunks, useless) {
		chunks = slices.DeleteFunc(slices.Clone(chunks), useless)
	}
	it := &w.iterator
	it.Reset(chunks)
	for kind := it.Seek(mint); kind != chunkenc.ValNone && it.AtT() <= maxt; kind = it.Next() {
		dst = append(dst, client.Sample(it.Sample()))
	}
	if err := it.Err(); err != nil {
		return dst, fmt.Errorf("chunks of %s: %w", s.Labels, err)
	}
	return dst, nil
}

// flush sends the batch, which has all that is due of some partitions.
func (w *worker) flush(ctx context.Context, parts feed.Partitions) error {
	defer w.empty()
	if len(w.batch) > 0 {
		if err := w.addEarlier(ctx, parts); err != nil {
			w.postpone(parts, err)
			return context.Cause(ctx)
		}
		parts = parts.Without(w.result.Postponed)
		runs := slices.DeleteFunc(w.batch, func(r run) bool { return parts.And(feed.OnePartition(r.part())).Empty() })
		runs = w.filter(runs)
		w.describe(ctx, runs)
		w.wave = slices.Grow(w.wave[:0], len(runs))
		if err := w.sends.deliver(ctx, runs, w.wave); err != nil {
			return err
		}
		w.postpone(w.sends.waiting, errOvertaken)
		parts = parts.Without(w.sends.waiting)
	}
	w.result.Done = w.result.Done.With(parts)
	return nil
}

// addEarlier prepends the samples that were written before the task's time range since it was planned.
func (w *worker) addEarlier(ctx context.Context, parts feed.Partitions) error {
	written, err := w.opts.Written(ctx, w.Stamps, parts.Shards())
	if err != nil {
		return err
	}
	before := series.Span{Mint: max(w.Start, w.now-w.opts.Retention().Milliseconds()), Maxt: w.Mint - 1}
	var earlier map[*known][]client.Sample
	samples := 0
	for _, s := range union(written.Spans) {
		for s = s.Intersect(before); s.Mint <= s.Maxt; s.Mint += maxRange {
			if earlier == nil {
				earlier = make(map[*known][]client.Sample, len(w.batch))
				for _, r := range w.batch {
					earlier[r.known] = nil
				}
			}
			within := series.Span{Mint: s.Mint, Maxt: min(s.Maxt, s.Mint+maxRange-1)}
			for piece := range w.opts.Store.Pieces(feed.TimeRange{Span: within, Partitions: parts}) {
				err := w.read(ctx, piece.Partitions, within, func(s chunk.Series) (err error) {
					k := w.to.memory.find(s.Fingerprint, s.Labels)
					if had, ok := earlier[k]; ok {
						earlier[k], err = w.decode(had, s, k, within)
						if samples += len(earlier[k]) - len(had); samples > maxEarlierSamples {
							return errOvertaken
						}
					}
					return err
				})
				if err != nil {
					return err
				}
			}
		}
	}
	for i := 0; samples > 0 && i < len(w.batch); i++ {
		if r := &w.batch[i]; len(earlier[r.known]) > 0 {
			r.samples = append(earlier[r.known], r.samples...)
		}
	}
	return nil
}

// filter removes the samples that the configuration excludes, and counts them.
func (w *worker) filter(runs []run) []run {
	var relabelled, old, histograms, deltas int
	sendsHistograms, kept := w.to.Config.SendsHistograms(), runs[:0]
	for _, r := range runs {
		last := r.last()
		if r.delta {
			deltas, r.samples = deltas+len(r.samples), nil
			if w.opts.OmittedDeltas != nil {
				w.opts.OmittedDeltas()
			}
		} else if r.prepared == nil {
			relabelled, r.samples = relabelled+len(r.samples), nil
		}
		for len(r.samples) > 0 && r.samples[0].T < w.oldest {
			old, r.sample, r.samples = old+1, r.samples[0].T, r.samples[1:]
		}
		if had := len(r.samples); !sendsHistograms {
			r.samples = slices.DeleteFunc(r.samples, func(s client.Sample) bool { return s.H != nil || s.FH != nil })
			histograms += had - len(r.samples)
		}
		if len(r.samples) == 0 {
			r.sample = last
			continue
		}
		kept = append(kept, r)
	}
	c := w.to.counts
	c.relabelled.Add(float64(relabelled))
	c.tooOld.Add(float64(old))
	c.deltas.Add(float64(deltas))
	c.unsupported.Add(float64(histograms))
	return kept
}
