package remotewrite

import (
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

var (
	errIs2 = errors.New("this looks like io.prometheus.write.v2.Request, but the content type says prometheus.WriteRequest")
	errIs1 = errors.New("this looks like prometheus.WriteRequest, but the content type says io.prometheus.write.v2.Request")
)

// request1 reads a prometheus.WriteRequest. 1.0 will get no new fields, so symbols and series of 2.0 can be recognized.
func (d *decoder) request1() error {
	body := d.body
	for i := 0; i < len(body); {
		if i = d.plainSeries(i); i == len(body) {
			break
		}
		if body[i] == 1<<3|protobuf.BytesType { // nearly always
			if n, from := protobuf.Uint32(body, i+1); from > 0 && int(n) <= len(body)-from {
				i = from + int(n)
				if err := d.series1(from, i); err != nil {
					return err
				}
				continue
			}
		}
		f, end, err := protobuf.Next(body, i)
		if err != nil {
			return err
		}
		i = end
		switch f.Num {
		case 1:
			if err = f.Want(protobuf.BytesType); err == nil {
				err = d.series1(end-len(f.B), end)
			}
		case 3:
			if err = f.Want(protobuf.BytesType); err == nil {
				err = d.metadata1(f.B)
			}
		case 4, 5:
			if f.Wire == protobuf.BytesType {
				err = errIs2
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// plainSeries reads the series at body[i:] that have short labels and then one plain sample, as nearly all have that Prometheus
// sends. It returns the position of the first field that is none, or that needs more memory.
func (d *decoder) plainSeries(i int) int {
	body, batch, hash := d.body, &d.batch, d.hash.v1
	first, floats := len(batch.Runs), len(batch.Times)
	room := min(cap(batch.Runs)-first, cap(d.raw)-first, cap(batch.Times)-floats, cap(batch.Values)-floats, int(d.spare/(runBytes+floatBytes)))
	if room <= 0 || len(batch.Starts) > 0 {
		return i
	}
	runs, raw := batch.Runs[first:first+room], d.raw[first:first+room]
	times, values := batch.Times[floats:floats+room], batch.Values[floats:floats+room]
	histograms, exemplars := uint32(len(batch.Histograms)), uint32(len(batch.Exemplars))
	n := 0
	for ; n < room && len(body)-i > plainSample && body[i] == 1<<3|protobuf.BytesType; n++ {
		// The length has one byte or two.
		long := int(body[i+1] >> 7)
		high := int(body[i+2]) & -long
		from := i + 2 + long
		to := from + int(body[i+1]&0x7f) + high<<7
		end := to - plainSample // of the labels
		if high >= 0x80 || to > len(body) || end <= from {
			break
		}
		sample := (*[plainSample]byte)(body[end:])
		if !isPlain(sample) || shortLabels(body[:to], from, end) != end {
			break
		}
		at := uint32(floats + n)
		times[n], values[n] = readPlain(sample)
		raw[n] = rawLabels{from: uint32(from), to: uint32(end)}
		run := &runs[n]
		run.Floats, run.Reason, run.Refused = ingest.Span{From: at, To: at + 1}, 0, false
		run.Histograms, run.Exemplars = ingest.Span{From: histograms, To: histograms}, ingest.Span{From: exemplars, To: exemplars}
		run.Key = hash.Sum(body[from:end])
		i = to
	}
	batch.Runs, d.raw = batch.Runs[:first+n], d.raw[:first+n]
	batch.Times, batch.Values = batch.Times[:floats+n], batch.Values[:floats+n]
	d.spare -= int64(n) * (runBytes + floatBytes)
	return i
}

// shortLabels skips the labels at b[i:] that have a length of one or two bytes and begin before end, which is within b. It
// returns the position after them. Inlined in plainSeries, the loop would lack registers.
//
//go:noinline
func shortLabels(b []byte, i, end int) int {
	for i < end && b[i] == 1<<3|protobuf.BytesType {
		switch {
		case b[i+1] < 0x80:
			i += 2 + int(b[i+1])
		case i+2 < len(b) && b[i+2] < 0x80:
			i += 3 + int(b[i+1]&0x7f) + int(b[i+2])<<7
		default:
			return i
		}
	}
	return i
}

// series1 reads the TimeSeries in body[from:to].
func (d *decoder) series1(from, to int) error {
	b := d.body[:to]
	run := d.begin()
	var g gather
	i := shortLabels(b, from, to-1) // Labels come first, and are short.
	if i > to {
		return protobuf.ErrTruncated
	}
	if i > from {
		g.add(d, from, i)
	}
	i = d.plainSamples(b, i)
	for i < to {
		if num, start, end := protobuf.Short(b, i); num == 2 {
			if err := d.sample(b[start:end]); err != nil {
				return err
			}
			i = end
			continue
		}
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return err
		}
		if f.Num <= 4 {
			err = f.Want(protobuf.BytesType)
		}
		if err == nil {
			switch f.Num {
			case 1:
				g.add(d, i, end)
			case 2:
				err = d.sample(f.B)
			case 3:
				err = d.exemplar1(f.B)
			case 4:
				err = d.histogram(f.B)
			}
		}
		if err != nil {
			return err
		}
		i = end
	}
	run.Key = d.hash.v1.Sum(d.bytes(g.at))
	return d.end(run, g.at)
}

// pairs1 reads repeated Label fields of a TimeSeries or an Exemplar.
func pairs1(dst []series.Pair, b []byte) ([]series.Pair, error) {
	for i := 0; i < len(b); {
		if len(dst) >= maxPairs {
			return dst, errPairs
		}
		if p, size := shortLabel(b[i:]); size > 0 {
			dst, i = append(dst, p), i+size
			continue
		}
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return dst, badLabel(err)
		}
		i = end
		p, err := label1(f.B)
		if err != nil {
			return dst, badLabel(err)
		}
		dst = append(dst, p)
	}
	return dst, nil
}

// shortLabel reads a Label field of less than 128 bytes that has a name and then a value, as nearly all do. The size is 0 for
// any other field.
func shortLabel(b []byte) (p series.Pair, size int) {
	const nameTag, valueTag = 1<<3 | protobuf.BytesType, 2<<3 | protobuf.BytesType
	if len(b) < 6 || b[0] != nameTag || b[1] >= 0x80 || b[2] != nameTag {
		return p, 0
	}
	size, at := 2+int(b[1]), 4+int(b[3])
	if size > len(b) || at+2 > size || b[at] != valueTag || at+2+int(b[at+1]) != size {
		return p, 0
	}
	return series.Pair{Name: b[4:at:at], Value: b[at+2 : size : size]}, size
}

func badLabel(err error) error { return &ingest.Error{Reason: ingest.BadMessage, Err: err} }

func label1(b []byte) (p series.Pair, err error) {
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return p, fmt.Errorf("label: %w", err)
		}
		i = end
		switch f.Num {
		case 1:
			err, p.Name = f.Want(protobuf.BytesType), f.B
		case 2:
			err, p.Value = f.Want(protobuf.BytesType), f.B
		}
		if err != nil {
			return p, fmt.Errorf("label: %w", err)
		}
	}
	return p, nil
}

func (d *decoder) exemplar1(b []byte) error {
	var e frame.Exemplar
	d.pairs = d.pairs[:0]
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return err
		}
		i = end
		switch f.Num {
		case 1:
			if err = f.Want(protobuf.BytesType); err == nil && len(d.pairs) < maxPairs { // It is too long by then.
				var p series.Pair
				p, err = label1(f.B)
				d.pairs = append(d.pairs, p)
			}
		case 2:
			err, e.V = f.Want(protobuf.Fixed64Type), f.Float()
		case 3:
			err, e.T = f.Want(protobuf.VarintType), int64(f.V)
		}
		if err != nil {
			return fmt.Errorf("exemplar: %w", err)
		}
	}
	return d.exemplar(e)
}

func (d *decoder) metadata1(b []byte) error {
	var kind uint64
	var m frame.Metadata
	for i := 0; i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return err
		}
		i = end
		switch f.Num {
		case 1:
			err, kind = f.Want(protobuf.VarintType), f.V
		case 2:
			err, m.Metric = f.Want(protobuf.BytesType), string(f.B)
		case 4:
			err, m.Help = f.Want(protobuf.BytesType), string(f.B)
		case 5:
			err, m.Unit = f.Want(protobuf.BytesType), string(f.B)
		}
		if err != nil {
			return fmt.Errorf("metadata: %w", err)
		}
	}
	m.Type = typeName(kind)
	if m.Metric == "" {
		return nil
	}
	d.batch.Metadata = append(d.batch.Metadata, m)
	return d.use(metadataBytes + int64(len(b)))
}
