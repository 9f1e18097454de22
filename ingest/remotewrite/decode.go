package remotewrite

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"
	"unsafe"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// version of the protocol.
type version uint8

const (
	v1 version = 1
	v2 version = 2
)

// hashers has a Hasher for each version, so that keys of one version can't match the other's.
type hashers struct{ v1, v2 *ingest.Hasher }

// decoder decodes a body into a batch, whose Labeler it is. It is reused.
type decoder struct {
	batch   ingest.Batch
	hash    hashers
	seen    *ingest.Seen // recently returned metadata of 2.0
	scoped  bool         // the writer's metadata is not stored, and so must not count as seen
	period  uint64       // period of the request, for seen
	version version
	body    []byte
	// side has copies of label bytes (1.0) or references (2.0) that were not adjacent in the body.
	side []byte
	raw  []rawLabels // for each run

	symbols []symbol
	name    uint32 // number of the symbol "__name__", if there is one
	marks   []uint32

	buckets int               // maximum number in a histogram
	pairs   []series.Pair     // scratch
	refused []seriesRejection // of the current run
	memory
}

// rawLabels is the position of a run's label bytes or references: in the body, or in side.
type rawLabels struct {
	from, to uint32
	side     bool
}

// seriesRejection is a rejection of a series whose labels were not read yet.
type seriesRejection struct {
	reason ingest.Reason
	counts ingest.Counts
	detail string
}

// memory accounts for the memory of a decoded request. Take is called in large steps.
type memory struct {
	take  func(int64) error
	most  int64 // limit
	paid  int64
	spare int64 // accounted for, but not used yet
}

// Memory of repeated elements when decoded.
const (
	floatBytes     = 24
	runBytes       = int64(unsafe.Sizeof(ingest.Run{}) + unsafe.Sizeof(rawLabels{}))
	symbolBytes    = int64(unsafe.Sizeof(symbol{}))
	histogramBytes = int64(unsafe.Sizeof(frame.Histogram{})) + 256
	exemplarBytes  = int64(unsafe.Sizeof(frame.Exemplar{}))
	metadataBytes  = int64(unsafe.Sizeof(frame.Metadata{}))
	memoryQuantum  = 256 << 10
)

// use accounts for n bytes.
func (m *memory) use(n int64) error {
	if m.spare -= n; m.spare >= 0 {
		return nil
	}
	return m.pay()
}

func (m *memory) pay() error {
	n := max(-m.spare, memoryQuantum)
	if m.paid += n; m.paid > m.most+memoryQuantum {
		return ingest.Errorf(ingest.DecodedTooLarge, "the limit is %d bytes", m.most)
	}
	m.spare += n
	return m.take(n)
}

// decode decodes body, which must not change while the batch is in use.
func (d *decoder) decode(v version, body []byte) error {
	d.reset()
	d.version, d.body = v, body
	d.batch.Source = d
	d.period = ingest.SeenPeriod(time.Now())
	var err error
	if v == v1 {
		err = d.request1()
	} else {
		err = d.request2()
	}
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*ingest.Error](err); ok {
		return e
	}
	return &ingest.Error{Reason: ingest.BadMessage, Err: err}
}

func (d *decoder) reset() {
	d.batch.Reset()
	clear(d.pairs[:cap(d.pairs)])
	clear(d.refused)
	d.body, d.side, d.raw = nil, d.side[:0], d.raw[:0]
	d.symbols, d.marks, d.refused = d.symbols[:0], d.marks[:0], d.refused[:0]
	d.paid, d.spare = 0, 0
}

// minRunBytes is less than an ordinary series takes in a request.
const minRunBytes = 32

// expect gives a new decoder room for so many runs with a sample each. Under overload, each waiting request needs a decoder, and
// growing its columns step by step would leave four times their size as garbage.
func (d *decoder) expect(runs int) {
	if b := &d.batch; cap(b.Runs) == 0 {
		b.Runs, d.raw = make([]ingest.Run, 0, runs), make([]rawLabels, 0, runs)
		b.Times, b.Values = make([]int64, 0, runs), make([]float64, 0, runs)
	}
}

// maxPooled limits the columns of decoders that are kept for reuse.
const maxPooled = 1 << 16

// small reports whether the decoder is worth keeping.
func (d *decoder) small() bool {
	b := &d.batch
	return max(cap(b.Runs), cap(b.Times), cap(b.Histograms), cap(b.Exemplars), cap(b.Metadata), cap(d.symbols), cap(d.refused), cap(d.side)/16) <= maxPooled
}

// begin adds a run that begins at the end of the columns. It is valid until the next call.
func (d *decoder) begin() *ingest.Run {
	b := &d.batch
	b.Runs = append(b.Runs, ingest.Run{})
	r := &b.Runs[len(b.Runs)-1]
	r.Floats.From, r.Histograms.From, r.Exemplars.From =
		uint32(len(b.Times)), uint32(len(b.Histograms)), uint32(len(b.Exemplars))
	return r
}

// end ends the run with the elements added to the columns since it began.
func (d *decoder) end(r *ingest.Run, raw rawLabels) error {
	b := &d.batch
	r.Floats.To, r.Histograms.To, r.Exemplars.To =
		uint32(len(b.Times)), uint32(len(b.Histograms)), uint32(len(b.Exemplars))
	d.raw = append(d.raw, raw)
	if len(d.refused) > 0 {
		d.refuse()
	}
	return d.use(runBytes)
}

// refuse adds the rejections of the last run.
func (d *decoder) refuse() {
	for _, r := range d.refused {
		d.batch.Rejections.Add(r.reason, r.counts, func() string {
			pairs, err := d.AppendPairs(nil, len(d.batch.Runs)-1)
			if err != nil {
				return r.detail
			}
			return r.detail + " of " + ingest.Describe(pairs)
		})
	}
	clear(d.refused)
	d.refused = d.refused[:0]
}

// maxPairs is the number of labels at which decoding a series or an exemplar stops, whatever the configured limit. A label may take
// two bytes in a request, but takes 48 in memory.
const maxPairs = 1 << 15

var errPairs = ingest.Errorf(ingest.TooManyLabels, "more than %d labels", maxPairs)

// AppendPairs implements ingest.Labeler.
func (d *decoder) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	at := d.raw[run]
	from := d.body
	if at.side {
		from = d.side
	}
	if d.version == v1 {
		return pairs1(dst, from[at.from:at.to])
	}
	return d.pairs2(dst, from[at.from:at.to])
}

// AppendPlain implements ingest.PlainLabeler.
func (d *decoder) AppendPlain(dst []byte, run int) (_ []byte, ok bool) {
	b := d.bytes(d.raw[run])
	if d.version == v1 {
		return plain1(dst, b)
	}
	return d.plain2(dst, b)
}

// gather collects a run's label bytes. Adjacent pieces are not copied.
type gather struct {
	at    rawLabels
	begun bool
}

// add takes body[from:to] in.
func (g *gather) add(d *decoder, from, to int) {
	switch {
	case !g.begun:
		g.at, g.begun = rawLabels{from: uint32(from), to: uint32(to)}, true
	case !g.at.side && int(g.at.to) == from:
		g.at.to = uint32(to)
	default:
		if !g.at.side {
			start := uint32(len(d.side))
			d.side = append(d.side, d.body[g.at.from:g.at.to]...)
			g.at = rawLabels{from: start, side: true}
		}
		d.side = append(d.side, d.body[from:to]...)
		g.at.to = uint32(len(d.side))
	}
}

func (d *decoder) bytes(at rawLabels) []byte {
	if at.side {
		return d.side[at.from:at.to]
	}
	return d.body[at.from:at.to]
}

// plainSample is the size of a plain sample: a field of type Sample with a value, and a timestamp between 1971 and 2109.
const plainSample = 18

// isPlain reports whether a field is a plain sample.
func isPlain(f *[plainSample]byte) bool {
	const head = 2<<3 | protobuf.BytesType | (plainSample-2)<<8 | (1<<3|protobuf.Fixed64Type)<<16
	// The last bytes are the timestamp's tag, and six of which all but the last have their highest bit set.
	const tail = 0x8080808080<<16 | (2<<3|protobuf.VarintType)<<8
	return binary.LittleEndian.Uint32(f[:])&0xffffff == head && binary.LittleEndian.Uint64(f[10:])&0x808080808080ff00 == tail
}

// readPlain reads a plain sample.
func readPlain(f *[plainSample]byte) (t int64, v float64) {
	u := binary.LittleEndian.Uint64(f[10:]) >> 16
	u = u&0x7f007f007f | u&0x7f007f007f00>>1 // three groups of 14 bits
	return int64(u&0x3fff | u>>2&(0x3fff<<14) | u>>4&(0x3fff<<28)), math.Float64frombits(binary.LittleEndian.Uint64(f[3:]))
}

// plainSamples reads the plain samples at b[i:], which are fields of a TimeSeries of either version. It returns the position
// of the first field that is none, or that needs more memory.
func (d *decoder) plainSamples(b []byte, i int) int {
	batch, spare := &d.batch, d.spare
	times, values := batch.Times, batch.Values
	for len(b)-i >= plainSample && spare >= floatBytes {
		f := (*[plainSample]byte)(b[i:])
		if !isPlain(f) {
			break
		}
		t, v := readPlain(f)
		times, values = append(times, t), append(values, v)
		i += plainSample
		spare -= floatBytes
	}
	batch.Times, batch.Values = times, values
	if d.spare = spare; len(batch.Starts) > 0 {
		batch.Starts = append(batch.Starts, make([]int64, len(batch.Times)-len(batch.Starts))...)
	}
	return i
}

// sample reads a Sample of either version. Field 3 does not exist in 1.0.
func (d *decoder) sample(b []byte) error {
	var v float64
	var t, st int64
	// Nearly all samples are a value followed by a timestamp.
	if len(b) > 10 && b[0] == 1<<3|protobuf.Fixed64Type && b[9] == 2<<3|protobuf.VarintType {
		u, end, err := protobuf.Varint(b, 10)
		if err != nil {
			return err
		}
		if end == len(b) {
			return d.float(int64(u), 0, math.Float64frombits(binary.LittleEndian.Uint64(b[1:])))
		}
	}
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return err
		}
		i = end
		switch {
		case f.Num == 1:
			err, v = f.Want(protobuf.Fixed64Type), f.Float()
		case f.Num == 2:
			err, t = f.Want(protobuf.VarintType), int64(f.V)
		case f.Num == 3 && d.version == v2:
			err, st = f.Want(protobuf.VarintType), int64(f.V)
		}
		if err != nil {
			return fmt.Errorf("sample: %w", err)
		}
	}
	return d.float(t, st, v)
}

func (d *decoder) float(t, st int64, v float64) error {
	b := &d.batch
	b.Times, b.Values = append(b.Times, t), append(b.Values, v)
	if st != 0 || len(b.Starts) > 0 {
		for len(b.Starts) < len(b.Times)-1 {
			b.Starts = append(b.Starts, 0)
		}
		b.Starts = append(b.Starts, st)
	}
	return d.use(floatBytes)
}
