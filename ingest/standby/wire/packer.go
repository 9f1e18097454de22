package wire

import (
	"fmt"
	"hash/maphash"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// A record ends when it has so many samples, or new series with so many bytes of labels, or so many histograms.
	recordSamples    = 16 << 10
	recordLabels     = 1 << 20
	recordHistograms = 1 << 10
	recordExemplars  = 1 << 10
	recordMetadata   = 1 << 10
)

// Packer makes the records of a session.
type Packer struct {
	records uint64
	encoder *frame.Encoder
	seed    maphash.Seed
	known   [1 << feed.PartitionBits][]entry // by part, sorted by fingerprint
	stored  []stored                         // by the index of the reference
	next    uint32                           // number of the next new series

	// What follows is reused for each batch.
	within   series.Span
	items    []item
	fresh    []int // items of new series
	times    []int64
	values   []float64
	starts   []int64 // empty, or as long as the others
	ts       []int64 // of one chunk
	vs       []float64
	others   []frame.Histogram
	place    []int32
	sorted   []item
	rounds   []int
	ordered  frame.Frame // the floats in the order in which they are sent
	frame    frame.Frame
	iterator chunk.Iterator
}

// item is a series in the batch.
type item struct {
	fingerprint series.Fingerprint
	ref         series.Ref    // 0 if it does not come from this node's storage
	labels      series.Labels // nil once the series is defined
	number      uint32
	floats      span // in the columns
	others      span
	first       int64  // time of the first sample
	check       uint64 // as in entry
}

type span struct{ from, to int32 }

func (s span) len() int { return int(s.to - s.from) }

// NewPacker begins a session.
func NewPacker() *Packer { return &Packer{encoder: frame.NewEncoder(), seed: maphash.MakeSeed()} }

// Records returns how many records the session has.
func (p *Packer) Records() uint64 { return p.records }

// Pack sends the samples of a set in some span, in any number of records. It does not close the set. After an error the
// session can't go on.
func (p *Packer) Pack(set chunk.SeriesSet, within series.Span, send func(record []byte) error) (samples int, err error) {
	p.Begin(within)
	for at := (walk{}); set.Next(); {
		if err := p.add(set.At(), &at); err != nil {
			return 0, err
		}
	}
	if err := set.Err(); err != nil {
		return 0, err
	}
	return p.Send(send)
}

// Begin begins a batch of samples in some span, and drops the last one if it was not sent.
func (p *Packer) Begin(within series.Span) {
	p.within = within
	p.items, p.fresh, p.times, p.values = p.items[:0], p.fresh[:0], p.times[:0], p.values[:0]
	p.starts = p.starts[:0]
	clear(p.others)
	p.others = p.others[:0]
}

// Send sends the batch. After an error the session can't go on.
func (p *Packer) Send(send func(record []byte) error) (samples int, err error) {
	p.learn()
	p.order()
	if err := p.writeFloats(send); err != nil {
		return 0, err
	}
	if err := p.writeOthers(send); err != nil {
		return 0, err
	}
	return len(p.times) + len(p.others), nil
}

// add adds the samples of a series in a set to the batch.
func (p *Packer) add(s chunk.Series, at *walk) error {
	check := maphash.Bytes(p.seed, s.Labels)
	it := item{fingerprint: s.Fingerprint, check: check}
	if known := at.find(p, s.Fingerprint, check); known != nil {
		it.number = known.number
	} else {
		it.labels = s.Labels
	}
	return p.take(it, s.Chunks)
}

// Add adds the samples of a series in this node's storage to the batch: its chunks, and times and values in ascending order. It needs
// labels unless Knows reports the reference. Nothing of the series is kept.
func (p *Packer) Add(ref series.Ref, s chunk.Series, times []int64, values []float64) error {
	it := item{fingerprint: s.Fingerprint, ref: ref}
	if p.Knows(ref) {
		it.number = p.stored[ref.Index()].number
	} else {
		it.labels, it.check = slices.Clone(s.Labels), maphash.Bytes(p.seed, s.Labels)
	}
	if len(times) > 0 {
		it.floats, it.others = span{from: int32(len(p.times))}, span{from: int32(len(p.others))}
		p.addFloats(times, values)
		return p.put(it)
	}
	return p.take(it, s.Chunks)
}

// take adds an item with the samples of some chunks.
func (p *Packer) take(it item, chunks []chunk.Chunk) (err error) {
	it.floats, it.others = span{from: int32(len(p.times))}, span{from: int32(len(p.others))}
	if chunk.Columnar(chunks) {
		err = p.addColumns(chunks)
	} else {
		// Windows are what is left of samples after their retention, and not samples.
		err = p.addSamples(slices.DeleteFunc(slices.Clone(chunks), chunk.Chunk.Downsampled))
	}
	if err != nil {
		return fmt.Errorf("chunks of series %016x: %w", uint64(it.fingerprint), err)
	}
	return p.put(it)
}

// put adds an item with the samples that were added since its spans began, if there are some.
func (p *Packer) put(it item) error {
	it.floats.to, it.others.to = int32(len(p.times)), int32(len(p.others))
	switch {
	case it.floats.to > it.floats.from:
		it.first = p.times[it.floats.from]
	case it.others.to > it.others.from:
		it.first = p.others[it.others.from].T
	default:
		return nil
	}
	if it.labels != nil {
		p.fresh = append(p.fresh, len(p.items))
	}
	p.items = append(p.items, it)
	return nil
}

// Metadata sends metadata of metric families.
func (p *Packer) Metadata(all []frame.Metadata, send func(record []byte) error) error {
	for part := range slices.Chunk(all, recordMetadata) {
		p.frame.Metadata = part
		if err := p.flush(send); err != nil {
			return err
		}
	}
	return nil
}

// Exemplars sends exemplars of series that have been sent. Others are left out.
func (p *Packer) Exemplars(all []frame.ExemplarSeries, send func(record []byte) error) error {
	f := &p.frame
	for _, s := range all {
		fingerprint := s.Labels.Fingerprint()
		known := (&walk{part: int(fingerprint.Shard(feed.PartitionBits))}).find(p, fingerprint, maphash.Bytes(p.seed, s.Labels))
		if known == nil {
			continue
		}
		for _, x := range s.Exemplars {
			x.Ref = ref(known.number)
			if f.Exemplars = append(f.Exemplars, x); len(f.Exemplars) == recordExemplars {
				if err := p.flush(send); err != nil {
					return err
				}
			}
		}
	}
	if len(f.Exemplars) == 0 {
		return nil
	}
	return p.flush(send)
}

func (p *Packer) addColumns(chunks []chunk.Chunk) (err error) {
	for _, c := range chunks {
		if c.MinT > p.within.Maxt || c.MaxT < p.within.Mint {
			continue
		}
		if p.ts, p.vs, err = chunk.Decode(p.ts[:0], p.vs[:0], c); err != nil {
			return err
		}
		p.addFloats(p.ts, p.vs)
	}
	return nil
}

// addFloats adds those samples that are wanted.
func (p *Packer) addFloats(ts []int64, vs []float64) {
	first, end := 0, len(ts)
	if end > 0 && ts[0] < p.within.Mint {
		for first = end; first > 0 && ts[first-1] >= p.within.Mint; first-- { // Mostly the last few are wanted.
		}
	}
	if end > 0 && ts[end-1] > p.within.Maxt {
		end = first + sort.Search(end-first, func(i int) bool { return ts[first+i] > p.within.Maxt })
	}
	p.times, p.values = append(p.times, ts[first:end]...), append(p.values, vs[first:end]...)
	if len(p.starts) > 0 {
		p.starts = append(p.starts, make([]int64, len(p.times)-len(p.starts))...)
	}
}

func (p *Packer) addSamples(chunks []chunk.Chunk) error {
	it := &p.iterator
	it.Reset(chunks)
	for typ := it.Seek(p.within.Mint); typ != chunkenc.ValNone && it.AtT() <= p.within.Maxt; typ = it.Next() {
		s := it.Sample()
		if s.H != nil || s.FH != nil {
			p.others = append(p.others, frame.Histogram{T: s.T, ST: s.ST, H: s.H, FH: s.FH})
			continue
		}
		if s.ST != 0 && len(p.starts) == 0 {
			p.starts = append(p.starts, make([]int64, len(p.times))...)
		}
		if p.times, p.values = append(p.times, s.T), append(p.values, s.V); s.ST != 0 || len(p.starts) > 0 {
			p.starts = append(p.starts, s.ST)
		}
	}
	return it.Err()
}

// arrange orders the floats: first the first one of each series, then the second ones, and so on. Series that are scraped
// together have the same timestamps then.
func (p *Packer) arrange() {
	next := p.rounds[:0] // by round: where its next sample goes
	for i := range p.items {
		for n := p.items[i].floats.len(); n > len(next); {
			next = append(next, 0)
		}
		if n := p.items[i].floats.len(); n > 0 {
			next[n-1]++
		}
	}
	for i := len(next) - 2; i >= 0; i-- { // A series with a later sample has this one, too.
		next[i] += next[i+1]
	}
	at := 0
	for i, n := range next {
		next[i] = at
		at += n
	}
	o := &p.ordered
	o.Refs, o.Times, o.Values = sized(o.Refs, at), sized(o.Times, at), sized(o.Values, at)
	o.Starts = o.Starts[:0]
	if len(p.starts) > 0 {
		o.Starts = sized(o.Starts, at)
	}
	for i := range p.items {
		it := &p.items[i]
		r := ref(it.number)
		for round, j := 0, it.floats.from; j < it.floats.to; round, j = round+1, j+1 {
			to := next[round]
			next[round]++
			o.Refs[to], o.Times[to], o.Values[to] = r, p.times[j], p.values[j]
			if len(o.Starts) > 0 {
				o.Starts[to] = p.starts[j]
			}
		}
	}
	p.rounds = next
}

func sized[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n, n+n/4)
	}
	return s[:n]
}

// writeFloats sends the floats in records, each with the labels of series that it is the first to have.
func (p *Packer) writeFloats(send func(record []byte) error) error {
	p.arrange()
	o, next := &p.ordered, 0
	for from := 0; from < len(o.Refs); {
		to := min(from+recordSamples, len(o.Refs))
		// The first samples of all series come first, in the order of the items.
		for i, bytes := from, 0; i < to && next < len(p.items); next++ {
			it := &p.items[next]
			if bytes += len(it.labels); bytes > recordLabels && i > from {
				to = i
				break
			}
			p.define(it)
			if it.floats.len() > 0 {
				i++
			}
		}
		f := &p.frame
		f.Refs, f.Times, f.Values = o.Refs[from:to], o.Times[from:to], o.Values[from:to]
		if len(o.Starts) > 0 {
			f.Starts = o.Starts[from:to]
		}
		if err := p.flush(send); err != nil {
			return err
		}
		from = to
	}
	return nil
}

func (p *Packer) writeOthers(send func(record []byte) error) error {
	f := &p.frame
	for i := range p.items {
		it := &p.items[i]
		for j := it.others.from; j < it.others.to; j++ {
			p.define(it)
			h := p.others[j]
			h.Ref = ref(it.number)
			if f.Histograms = append(f.Histograms, h); len(f.Histograms) == recordHistograms {
				if err := p.flush(send); err != nil {
					return err
				}
			}
		}
	}
	if len(f.Histograms) == 0 {
		return nil
	}
	return p.flush(send)
}

// ref is the reference of a series in records.
func ref(number uint32) series.Ref { return series.MakeRef(number, 1) }

// define adds the labels of a new series to the record.
func (p *Packer) define(it *item) {
	if it.labels != nil {
		p.frame.Series = append(p.frame.Series, frame.SeriesDef{Ref: ref(it.number), Labels: it.labels})
		it.labels = nil
	}
}

// flush sends the record.
func (p *Packer) flush(send func(record []byte) error) error {
	f := &p.frame
	err := p.encoder.Encode(f, send)
	p.records++
	clear(f.Series)
	clear(f.Histograms)
	clear(f.Exemplars)
	*f = frame.Frame{Series: f.Series[:0], Histograms: f.Histograms[:0], Exemplars: f.Exemplars[:0]}
	return err
}
