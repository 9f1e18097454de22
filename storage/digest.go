package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// DigestQuery requests digests of some shards for a time range.
type DigestQuery struct {
	Shards *series.ShardSet
	// Mint and Maxt are inclusive, in milliseconds.
	Mint, Maxt int64
	// Slot is the length of the slots that the range is divided into, beginning at Mint, in milliseconds.
	Slot int64
}

// slots returns the number of slots; the last one may be shorter.
func (q *DigestQuery) slots() int {
	if q.Mint > q.Maxt {
		return 0
	}
	return int((q.Maxt-q.Mint)/q.Slot) + 1
}

// Digests returns a digest for each slot of each shard; those of the set's first shard come first. A digest depends only on
// the samples that a reader would get: not on where they are stored or how they are encoded, and not on deleted ones. Only
// some series are in memory at a time.
func (db *DB) Digests(ctx context.Context, q DigestQuery) ([]series.Digest, error) {
	if q.Shards == nil || q.Slot <= 0 || q.Maxt-q.Mint < 0 && q.Mint <= q.Maxt {
		return nil, errors.New("a digest query needs shards, a slot and a time range")
	}
	d := digesting{query: q, slots: q.slots()}
	place := 0
	d.place = make([]int32, 1<<q.Shards.Bits)
	for n := range d.place {
		if q.Shards.Contains(series.Shard(n)) {
			d.place[n] = int32(place)
			place++
		}
	}
	d.digests = make([]series.Digest, place*d.slots)
	if err := d.read(ctx, db); err != nil {
		return nil, fmt.Errorf("digest: %w", err)
	}
	return d.digests, nil
}

// digestBytes is the memory for selected series while digests are computed.
const digestBytes = 32 << 20

// digesting is a call of Digests in progress.
type digesting struct {
	query    DigestQuery
	slots    int
	place    []int32 // index of each shard in the set
	digests  []series.Digest
	digester series.Digester
	iterator chunk.Iterator
	times    []int64
	values   []float64
	windows  []chunk.Window
}

func (d *digesting) read(ctx context.Context, db *DB) error {
	set, err := chunk.Paged(d.query.Shards, func(left *series.ShardSet) (chunk.Page, error) {
		return db.SelectPage(ctx, series.Selector{Mint: d.query.Mint, Maxt: d.query.Maxt, Shards: left}, digestBytes)
	})
	if err != nil {
		return err
	}
	for set.Next() {
		if err := ctx.Err(); err != nil {
			return errors.Join(err, set.Close())
		}
		s := set.At()
		at := int(d.place[s.Fingerprint.Shard(d.query.Shards.Bits)]) * d.slots
		if err := d.series(d.digests[at:at+d.slots], s); err != nil {
			return errors.Join(fmt.Errorf("chunks of %s: %w", s.Labels, err), set.Close())
		}
	}
	return errors.Join(set.Err(), set.Close())
}

// series adds the samples of a series to the digests of its shard.
func (d *digesting) series(slots []series.Digest, s chunk.Series) (err error) {
	if s.Chunks, err = widened(s.Chunks); err != nil {
		return err
	}
	if slices.ContainsFunc(s.Chunks, func(c chunk.Chunk) bool { return c.Enc == chunk.Windows }) {
		return d.folded(slots, s)
	}
	if !chunk.Columnar(s.Chunks) {
		return d.samples(slots, s)
	}
	d.times, d.values = d.times[:0], d.values[:0]
	for _, c := range s.Chunks {
		if d.times, d.values, err = chunk.Decode(d.times, d.values, c); err != nil {
			return err
		}
	}
	d.columns(slots, s.Fingerprint)
	return nil
}

// widened thins histograms to the width of their tier. Release 0.6.0 kept those of 5 minutes in the wider tiers, which repair does
// not copy to a replica that has dropped them.
func widened(chunks []chunk.Chunk) (out []chunk.Chunk, _ error) {
	if !slices.ContainsFunc(chunks, chunk.Chunk.Sampled) {
		return chunks, nil
	}
	byWidth := map[int64][]chunk.Chunk{}
	for _, c := range chunks {
		byWidth[c.Resolution()] = append(byWidth[c.Resolution()], c)
	}
	for _, width := range slices.Sorted(maps.Keys(byWidth)) {
		some, err := chunk.WidenHistograms(byWidth[width], width)
		if err != nil {
			return nil, err
		}
		out = chunk.JoinSorted(out, some)
	}
	return out, nil
}

// columns adds what is in d.times and d.values.
func (d *digesting) columns(slots []series.Digest, f series.Fingerprint) {
	for i := 0; i < len(d.times); {
		if d.times[i] < d.query.Mint {
			i++
			continue
		}
		if d.times[i] > d.query.Maxt {
			break
		}
		n, end := d.slot(d.times[i])
		from := i
		for i < len(d.times) && d.times[i] <= end {
			i++
		}
		d.digester.Begin(f)
		d.digester.Floats(d.times[from:i], d.values[from:i])
		slots[n].Add(d.digester.Digest())
	}
}

// folded is series for windows. Of each it counts all that is the same however the samples came to be there; a sum may have
// been rounded in another way.
func (d *digesting) folded(slots []series.Digest, s chunk.Series) error {
	chunks, err := chunk.Settle(s.Chunks)
	if err != nil {
		return err
	}
	d.times, d.values = d.times[:0], d.values[:0]
	add := func(t int64, vs ...float64) {
		for _, v := range vs {
			d.times, d.values = append(d.times, t), append(d.values, v)
		}
	}
	for _, c := range chunks {
		switch {
		case c.Enc == chunk.Windows:
			d.windows, err = chunk.AppendWindows(d.windows[:0], c)
			if err != nil {
				return err
			}
			for i := range d.windows {
				w := &d.windows[i]
				add(w.FirstT, w.First)
				add(w.LastT, w.Last, w.Least, w.Most, float64(w.Count), float64(w.Changes), float64(w.Resets))
			}
		case chunk.Columnar([]chunk.Chunk{c}):
			if d.times, d.values, err = chunk.Decode(d.times, d.values, c); err != nil {
				return err
			}
		default: // Of other kinds of samples a digest of their own.
			if err := d.samples(slots, chunk.Series{Fingerprint: s.Fingerprint, Labels: s.Labels, Chunks: []chunk.Chunk{c}}); err != nil {
				return err
			}
		}
	}
	d.columns(slots, s.Fingerprint)
	return nil
}

// slot returns the slot of a time in the range, and the last millisecond of that slot.
func (d *digesting) slot(t int64) (n int, end int64) {
	n = int((t - d.query.Mint) / d.query.Slot)
	if n == d.slots-1 {
		return n, d.query.Maxt
	}
	return n, d.query.Mint + int64(n+1)*d.query.Slot - 1
}

// samples is series for any kind of samples.
func (d *digesting) samples(slots []series.Digest, s chunk.Series) error {
	it := &d.iterator
	it.Reset(s.Chunks)
	n, end := -1, int64(0)
	finish := func() {
		if n >= 0 {
			slots[n].Add(d.digester.Digest())
		}
	}
	for typ := it.Seek(d.query.Mint); typ != chunkenc.ValNone && it.AtT() <= d.query.Maxt; typ = it.Next() {
		if n < 0 || it.AtT() > end {
			finish()
			n, end = d.slot(it.AtT())
			d.digester.Begin(s.Fingerprint)
		}
		d.digester.Add(it.Sample())
	}
	finish()
	return it.Err()
}
