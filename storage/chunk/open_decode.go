package chunk

import (
	"encoding/binary"
	"math"

	"github.com/barograph-db/barograph/storage/delta"
)

// decode appends the samples to the columns. padded is scratch space, which is returned.
func (o *Open) decode(ts []int64, vs []float64, padded []byte) ([]int64, []float64, []byte) {
	padded = binary.LittleEndian.AppendUint64(append(padded[:0], o.words...), o.word)
	padded = append(padded, make([]byte, delta.Padding)...)
	from := len(ts)
	ts, vs = grown(ts, int(o.n)), grown(vs, int(o.n))
	d := openDecoder{r: delta.NewReader(padded), ts: ts[from:], vs: vs[len(vs)-int(o.n):]}
	d.t = o.MinT()
	d.all(int(o.n) - int(o.run))
	d.repeat(int(o.run))
	return ts, vs, padded
}

// openDecoder reads an Open chunk.
type openDecoder struct {
	r     delta.Reader
	ts    []int64 // The samples that were not read yet.
	vs    []float64
	t     int64
	last  uint64
	mode  delta.Mode
	step  uint32
	drift uint8
}

func (d *openDecoder) all(n int) {
	end := len(d.ts) - n
	if n == 0 {
		return
	}
	d.last, d.mode, _ = d.mode.Take(&d.r, 0)
	d.add(0)
	if n == 1 {
		return
	}
	d.step = uint32(d.r.Bits(uint(d.r.Bits(stepBits)) + 1))
	d.value()
	d.add(int64(d.step))
	for len(d.ts) > end {
		if d.drift > 0 {
			d.drifting(len(d.ts) - end)
		} else {
			d.steady()
		}
		if len(d.ts) > end {
			d.next()
		}
	}
}

// steady reads the following samples as long as they come a step after the one before. A quiet series has none here.
func (d *openDecoder) steady() {
	var n int
	n, d.last, d.mode = d.mode.TakeRun(&d.r, d.last, d.vs)
	fillLine(d.ts[:n], d.t+int64(d.step), int64(d.step))
	d.t += int64(n) * int64(d.step)
	d.ts, d.vs = d.ts[n:], d.vs[n:]
}

// drifting reads up to n of the following samples, as long as each has a timestamp of its own.
func (d *openDecoder) drifting(n int) {
	clock := delta.Clock{T: d.t, Step: d.step, Drift: d.drift}
	n, d.last, d.mode = d.mode.TakeDriftingRun(&d.r, &clock, d.last, d.ts[:n], d.vs)
	d.t, d.step, d.drift = clock.T, clock.Step, clock.Drift
	d.ts, d.vs = d.ts[n:], d.vs[n:]
}

// add adds a sample with the last value.
func (d *openDecoder) add(after int64) {
	d.t += after
	d.ts[0], d.vs[0] = d.t, math.Float64frombits(d.last)
	d.ts, d.vs = d.ts[1:], d.vs[1:]
}

// repeat adds samples that came a step after the one before, with its value.
func (d *openDecoder) repeat(n int) {
	t, step, v := d.t, int64(d.step), math.Float64frombits(d.last)
	ts, vs := d.ts[:n], d.vs[:n]
	for i := range ts {
		t += step
		ts[i], vs[i] = t, v
	}
	d.t, d.ts, d.vs = t, d.ts[n:], d.vs[n:]
}

// value reads a value whose timestamp was read.
func (d *openDecoder) value() {
	if !d.mode.Busy() && d.r.Few(1) == 0 {
		d.mode = d.mode.Same()
		return
	}
	d.last, d.mode, _ = d.mode.Take(&d.r, d.last)
}

func (d *openDecoder) next() {
	if d.drift == 0 {
		if d.mode.Quiet() {
			d.repeat(int(d.r.Few(runBits)))
		} else if !d.mode.Busy() && d.r.Few(1) == 0 {
			d.mode = d.mode.Same()
			d.add(int64(d.step))
			return
		}
		var ok bool
		if d.last, d.mode, ok = d.mode.Take(&d.r, d.last); ok {
			d.add(int64(d.step))
			return
		}
	}
	k := uint(d.drift / 4)
	q := d.r.Zeros(delta.RestZeros)
	u := uint64(q) << k
	if q == delta.RestZeros {
		u = d.r.Few(restBits)
	} else {
		u |= d.r.Few(k)
	}
	rest := int64(u>>1) ^ -int64(u&1)
	after := int64(d.step) + rest
	d.step, d.drift = delta.AfterRest(d.step, d.drift, u, rest)
	d.value()
	d.add(after)
}
