package sender

import (
	"cmp"
	"errors"
	"slices"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxPolledRange is the longest time range that is polled, in ms. Longer ones have enough samples to pay for a read.
	maxPolledRange = minute
	// maxPolledSamples bounds a polled batch. It can't be cut, because its series don't arrive by partition.
	maxPolledSamples = 16 * batchSamples
)

var errTooManyToPoll = errors.New("too many samples for one batch")

// polledSeries finds a series by its reference in this node's head.
type polledSeries struct {
	ref   series.Ref
	hash  uint64 // of its identity
	known *known
}

// knowsRef reports whether a series was polled before, and needs no labels.
func (m *memory) knowsRef(ref series.Ref) bool {
	i := int(ref.Index())
	return i < len(m.polled) && m.polled[i].ref == ref
}

// poll fills the batch with the partitions that this node has in memory, and returns them. The others have to be read.
func (w *worker) poll(parts feed.Partitions) feed.Partitions {
	m := w.to.memory
	if w.Maxt-w.Mint > maxPolledRange {
		return feed.Partitions{}
	}
	if m.poller == nil {
		m.poller = w.opts.Poller()
	}
	own, err := m.poller.Poll(parts.Shards(), w.Mint, w.Maxt, m.knowsRef, w.addPolled)
	if err != nil || own == nil { // If something is wrong, the read reports it.
		w.empty()
		return feed.Partitions{}
	}
	w.sortBatch(w.to.Config.Queue.MaxSamplesPerSend)
	return feed.PartitionsOf(own)
}

// sortBatch sorts the batch by partition. Partitions with more samples than a request takes are also sorted by fingerprint, so
// that all nodes split them at the same series.
func (b *buffers) sortBatch(limit int) {
	var next, samples [1 << feed.PartitionBits]int
	for _, r := range b.batch {
		next[r.part()]++
		samples[r.part()] += len(r.samples)
	}
	offset := 0
	for part, runs := range next {
		next[part], offset = offset, offset+runs
	}
	b.batch, b.wave = slices.Grow(b.wave[:0], len(b.batch))[:len(b.batch)], b.batch
	for _, r := range b.wave {
		b.batch[next[r.part()]] = r
		next[r.part()]++
	}
	from := 0
	for part, to := range next {
		if samples[part] > limit {
			slices.SortFunc(b.batch[from:to], func(a, b run) int { return cmp.Compare(a.id.fingerprint, b.id.fingerprint) })
		}
		from = to
	}
}

// addPolled adds the unsent samples of a series to the batch.
func (w *worker) addPolled(ref series.Ref, s chunk.Series, times []int64, values []float64) (err error) {
	m, i := w.to.memory, int(ref.Index())
	if !m.knowsRef(ref) {
		if i >= len(m.polled) {
			m.polled = append(m.polled, make([]polledSeries, i+1-len(m.polled))...)
		}
		k, id := m.remember(s)
		m.polled[i] = polledSeries{ref, id.hash, k}
	}
	k, from := m.polled[i].known, len(w.buffer)
	if err := w.countSkipped(s, times, k, w.Span); err != nil {
		return err
	}
	for j, t := range times {
		if t > k.sample && t >= w.Mint && t <= w.Maxt {
			w.buffer = append(w.buffer, client.Sample{T: t, V: values[j]})
		}
	}
	if w.buffer, err = w.decodeFrom(w.buffer, s, max(w.Mint, k.sample+1), w.Maxt); len(w.buffer) > maxPolledSamples {
		return errTooManyToPoll
	}
	w.addRun(k, identity{s.Fingerprint, m.polled[i].hash}, from)
	return err
}
