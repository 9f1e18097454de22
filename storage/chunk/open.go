package chunk

import (
	"math"
	"math/bits"
	"slices"

	"github.com/barograph-db/barograph/storage/delta"
)

// Open is the chunk of a series to which the head appends floats without start timestamps. The zero value is empty. It fits
// in one cache line, and series that stand still need nothing else. It is only in memory: Snapshot and Close return a Decimal
// chunk. It is not safe for concurrent use.
//
// Timestamps and values are written together, as bits of package delta:
//
//	first sample   value
//	second         size less one, 5 bits | step: the time since the first | [flag] value
//	others         while all come a step after the one before:
//	                 quiet series   nothing for a sample with the last value, and before others their number, 7 bits | value
//	                 else           [flag] value
//	               one that comes at another time:
//	                 the same with a mark in place of the value | rest | [flag] value
//	               from then on, until some are a step apart again:
//	                 rest | [flag] value
//	[flag]         unless the series is busy: 1, or 0 in place of a value that has not changed
//	rest           time since the last sample, less a step: zigzag, with a width that adapts, as values are
//
// A second rest in sequence that is longer than a sixteenth of the step makes a new step.
type Open struct {
	words []byte
	word  uint64 // The following bits.
	last  uint64 // The last value's bits.
	t     int64
	span  uint32 // Between the first and the last timestamp.
	step  uint32
	mode  delta.Mode
	n     uint8
	run   uint8 // The latest samples that are not in the bits yet.
	used  uint8 // Bits used in word, less than 64.
	drift uint8 // Mean length of rests, in quarters of a bit.
}

const (
	runBits  = 7
	stepBits = 5
	restBits = 34
)

// Len returns the number of samples.
func (o *Open) Len() int { return int(o.n) }

// MinT returns the first timestamp; undefined without samples.
func (o *Open) MinT() int64 { return o.t - int64(o.span) }

// LastT returns the last timestamp. It stays when o is emptied.
func (o *Open) LastT() int64 { return o.t }

// SetLastT sets what LastT returns until the next sample. o must be empty.
func (o *Open) SetLastT(t int64) { o.t = t }

// LastV returns the last value; undefined without samples.
func (o *Open) LastV() float64 { return math.Float64frombits(o.last) }

// Size returns about the size that a snapshot has at most.
func (o *Open) Size() int { return 32 + 2*len(o.words) }

// Allocated returns the bytes of memory held besides the struct itself.
func (o *Open) Allocated() int { return cap(o.words) }

// Append adds a sample. The caller must begin a new chunk at MaxSamples, pass ascending timestamps, and none that is more
// than 49 days after the first.
func (o *Open) Append(t int64, v float64) { o.AppendUpTo(t, v, MaxSamples) }

// AppendUpTo is Append for a chunk that the caller closes at length samples, so that no memory is reserved for more. It returns
// by how much Allocated has grown.
func (o *Open) AppendUpTo(t int64, v float64, length int) (grown int) {
	if t-o.t == int64(o.step) && math.Float64bits(v) == o.last && o.drift == 0 && o.mode.Quiet() {
		o.t = t
		o.span += o.step
		o.n++
		o.run++
		return 0
	}
	return o.append(t, v, length)
}

// AppendShort is Append for a chunk that may be closed long before it is full. It is slower, and reserves no memory ahead.
func (o *Open) AppendShort(t int64, v float64) {
	if o.drift > 0 || !o.mode.Quiet() || o.still([]int64{t}, []float64{v}, math.MaxInt64) == 0 {
		o.appendAny(t, v)
	}
}

// append is put for the common samples, whose bits it writes at once. It leaves the others to put.
func (o *Open) append(t int64, v float64, length int) (grown int) {
	var (
		x           uint64 // The bits before the value.
		n           uint
		after, now  = uint32(t - o.t), math.Float64bits(v)
		mode        = o.mode
		step, drift = o.step, o.drift
	)
	if drift > 0 {
		rest := int64(after) - int64(step)
		u, k := uint64(rest<<1^rest>>63), uint(drift/4)
		q := uint(min(u>>k, delta.RestZeros))
		if x, n = (u&(1<<k-1)<<1|1)<<q, q+1+k; q == delta.RestZeros {
			return o.appendAny(t, v)
		}
		step, drift = delta.AfterRest(step, drift, u, rest)
	} else if o.n < 2 || after != step || mode.Quiet() {
		return o.appendAny(t, v)
	}
	if busy := mode.Busy(); !busy && now == o.last {
		n, mode = n+1, mode.Same()
	} else {
		if !busy {
			x, n = x|1<<(n&63), n+1
		}
		code, size, next := mode.Code(o.last, v)
		if size == 0 || n+size > 64 {
			return o.appendAny(t, v)
		}
		x, n, mode = x|code<<(n&63), n+size, next
	}
	o.t, o.last, o.mode, o.step, o.drift = t, now, mode, step, drift
	o.span += after
	o.n++
	if used := uint(o.used); used+n < 64 {
		o.word, o.used = o.word|x<<(used&63), uint8(used+n)
		return 0
	}

	had := cap(o.words)
	if len(o.words) == had && o.n >= foresee {
		o.reserve(length)
	}
	var w delta.Writer
	o.open(&w)
	w.Put(x, n)
	o.keep(&w)
	return cap(o.words) - had
}

// foresee is the number of samples from which the size of the full chunk is estimated.
const foresee = 16

// reserve makes room for the full chunk, if it goes on as it began. Growing in steps would leave more garbage, and gaps in the
// allocator's memory of each size.
func (o *Open) reserve(length int) {
	have := len(o.words)
	rest := max(have*(length-int(o.n))/int(o.n), 8)
	words := slices.Grow([]byte(nil), have+rest+rest/16)
	o.words = append(words[:0:cap(words)&^7], o.words...)
}

func (o *Open) appendAny(t int64, v float64) (grown int) {
	had := cap(o.words)
	var w delta.Writer
	o.open(&w)
	o.put(&w, t, v)
	o.keep(&w)
	return cap(o.words) - had
}

// open makes w continue the chunk. It sets each field by itself: copying a Writer right after it was made takes longer than
// writing a value, since the processor must wait until its fields are in the cache.
func (o *Open) open(w *delta.Writer) {
	w.Words, w.Word, w.Used = o.words, o.word, uint(o.used)
}

func (o *Open) keep(w *delta.Writer) {
	if len(o.words) != len(w.Words) {
		o.words = w.Words
	}
	o.word, o.used = w.Word, uint8(w.Used)
}

func (o *Open) put(w *delta.Writer, t int64, v float64) {
	after, same := uint32(t-o.t), math.Float64bits(v) == o.last
	switch {
	case o.n > 1:
		o.putNext(w, after, v, same)
	case o.n == 0:
		after = 0
		o.mode = o.mode.Put(w, 0, v)
	default:
		size := uint(bits.Len32(after | 1))
		w.Put(uint64(size-1), stepBits)
		w.Put(uint64(after), size)
		o.step = after
		o.putFlagged(w, v, same)
	}
	o.t, o.last = t, math.Float64bits(v)
	o.span += after
	o.n++
}

// putFlagged writes a value whose timestamp was written.
func (o *Open) putFlagged(w *delta.Writer, v float64, same bool) {
	if !o.mode.Busy() {
		if same {
			w.Put(0, 1)
			o.mode = o.mode.Same()
			return
		}
		w.Put(1, 1)
	}
	o.mode = o.mode.Put(w, o.last, v)
}

func (o *Open) putNext(w *delta.Writer, after uint32, v float64, same bool) {
	if o.drift == 0 {
		switch {
		case o.mode.Quiet():
			w.Put(uint64(o.run), runBits)
			o.run = 0
		case !o.mode.Busy():
			if same && after == o.step {
				w.Put(0, 1)
				o.mode = o.mode.Same()
				return
			}
			w.Put(1, 1)
		}
		if after == o.step {
			o.mode = o.mode.Put(w, o.last, v)
			return
		}
		o.mode.PutMark(w)
	}
	rest := int64(after) - int64(o.step)
	u, k := uint64(rest<<1^rest>>63), uint(o.drift/4)
	if q := uint(u >> k); q < delta.RestZeros {
		w.Put((u&(1<<k-1)<<1|1)<<q, q+1+k)
	} else {
		w.Put(0, delta.RestZeros)
		w.Put(u, restBits)
	}
	o.step, o.drift = delta.AfterRest(o.step, o.drift, u, rest)
	o.putFlagged(w, v, same)
}

// AppendRun appends samples as Append would, as long as their timestamps ascend and are before end, and returns the number
// appended. The caller must ensure that they fit into the chunk.
func (o *Open) AppendRun(ts []int64, vs []float64, end int64) (n int) {
	return o.AppendRunUpTo(ts, vs, end, MaxSamples)
}

// AppendRunUpTo is AppendRun for a chunk that the caller closes at length samples.
func (o *Open) AppendRunUpTo(ts []int64, vs []float64, end int64, length int) (n int) {
	vs = vs[:len(ts)]
	for n < len(ts) && ts[n] < end && (o.n == 0 || ts[n] > o.t) {
		if o.drift == 0 && o.mode.Quiet() {
			if still := o.still(ts[n:], vs[n:], end); still > 0 {
				n += still
				continue
			}
		}
		o.append(ts[n], vs[n], length)
		n++
	}
	return n
}

// still appends samples of a quiet series without drift as long as nothing needs to be written for them.
func (o *Open) still(ts []int64, vs []float64, end int64) (n int) {
	t, step := o.t, int64(o.step)
	for n < len(ts) && ts[n]-t == step && ts[n] < end && math.Float64bits(vs[n]) == o.last {
		t += step
		n++
	}
	o.t = t
	o.span += uint32(n) * o.step
	o.n += uint8(n)
	o.run += uint8(n)
	return n
}

// Samples appends the samples to the columns.
func (o *Open) Samples(ts []int64, vs []float64) ([]int64, []float64) {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	ts, vs, e.buf = o.decode(ts, vs, e.buf)
	return ts, vs
}

// Snapshot appends the data of a chunk with the samples to dst, and returns the chunk that refers to it, and dst. One dst may
// serve many chunks: growing it does not affect earlier ones. It is quick, and the chunk is not the smallest.
func (o *Open) Snapshot(dst []byte) (Chunk, []byte) { return o.snapshot(dst, math.MinInt64) }

func (o *Open) snapshot(dst []byte, mint int64) (Chunk, []byte) {
	if o.n == 0 {
		return Chunk{}, dst
	}
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	e.ts, e.vs, e.buf = o.decode(e.ts[:0], e.vs[:0], e.buf)
	return e.encodeQuickFrom(dst, mint, o.mode.Scale())
}

// SnapshotFrom is Snapshot for readers of the newest samples: it leaves out those before mint. There must be a sample at mint
// or later. With raw, the chunk may be a Raw one, which has all samples.
func (o *Open) SnapshotFrom(dst []byte, mint int64, raw bool) (Chunk, []byte) {
	// Without drift the last sample came a step after the one before, and so did those of the run.
	if o.n < 2 || o.drift > 0 && mint < o.t || mint <= o.t-int64(o.step)*int64(o.run+1) {
		if raw {
			return o.Raw(dst)
		}
		return o.snapshot(dst, mint)
	}
	n := min((o.t-mint)/int64(o.step)+1, int64(o.run)+1)
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	s, start, v := &e.by[0], len(dst), [1]float64{o.LastV()}
	s.unit(v[:], o.mode.Scale())
	s.planQuick(s.ints)
	dst = s.append(append(dst, formFlat), v[:])
	return Chunk{
		Enc: Decimal, Samples: int(n), MinT: o.t - (n-1)*int64(o.step), MaxT: o.t, Data: dst[start:len(dst):len(dst)],
	}, dst
}

// Close is Snapshot, but returns the smallest chunk, and empties o. It keeps the memory for the next chunk.
func (o *Open) Close(dst []byte) (c Chunk, _ []byte) {
	if o.n > 0 {
		e := encoders.Get().(*encoder)
		defer encoders.Put(e)
		e.ts, e.vs, e.buf = o.decode(e.ts[:0], e.vs[:0], e.buf)
		c, dst = e.encode(dst, e.ts, e.vs)
	}
	o.Reset()
	return c, dst
}

// Reset empties o, and keeps its memory.
func (o *Open) Reset() { *o = Open{words: o.words[:0], t: o.t} }

// Free empties o, and gives up its memory.
func (o *Open) Free() { *o = Open{t: o.t} }

// Trim gives up the memory that is reserved for further samples.
func (o *Open) Trim() {
	if len(o.words) < cap(o.words) {
		o.words = append(make([]byte, 0, len(o.words)), o.words...)
	}
}

// Resume makes an empty o continue c.
func (o *Open) Resume(c Chunk) error {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	ts, vs, err := Decode(e.ts[:0], e.vs[:0], c)
	if err != nil {
		return err
	}
	if len(ts) > MaxSamples || len(ts) > 0 && ts[len(ts)-1]-ts[0] > math.MaxUint32 {
		return corruptf("open chunk of %d samples", len(ts))
	}
	e.ts, e.vs = ts, vs
	o.Reset()
	if n := o.AppendRun(ts, vs, math.MaxInt64); n < len(ts) {
		o.Reset()
		return corruptf("timestamps of an open chunk do not ascend")
	}
	return nil
}
