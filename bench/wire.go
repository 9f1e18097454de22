package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"
	"sort"

	"github.com/klauspost/compress/s2"
)

// request is the place of an encoded remote write request in the file.
type request struct {
	offset  int64
	size    int32
	samples int32
	conn    int32 // All requests of a series use one connection, so they stay in order.
}

// recording has the requests that all targets get.
type recording struct {
	plan     plan
	file     *os.File
	requests []request
	samples  int64
	series   int64
	machines int64
	mint     int64 // ms, inclusive
	maxt     int64
	perSer   map[string]int64 // number of samples by instance
}

// plan describes the samples and requests of a recording.
type plan struct {
	series    int
	rounds    int   // rounds of scrapes
	interval  int64 // ms
	perSeries int   // samples of one series in a request
	end       int64 // approximate time of the last sample in ms
	batch     int   // samples in a request
	conns     int
	seed      uint64
	churn     int  // number of rounds between churns of one machine in fifty; 0: no churn
	live      bool // send the samples of a round when it is over; otherwise fill requests, as a busy Prometheus does
}

func sortLabels(ls []label) {
	sort.Slice(ls, func(i, j int) bool { return ls[i].name < ls[j].name })
}

// record encodes the requests of a plan and writes them to a file in dir.
func record(dir string, p plan) (*recording, error) {
	r, err := newRecorder(dir, p)
	if err != nil {
		return nil, err
	}
	return r.rec, r.record(p.rounds)
}

// recorder encodes the rounds of a plan, a part at a time.
type recorder struct {
	*encoder
	fleet *fleet
	block [][]sample // the samples of each series that are not in a request yet
	round int        // the next one
}

func newRecorder(dir string, p plan) (*recorder, error) {
	file, err := os.CreateTemp(dir, "requests-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil { // The open file is enough, and is deleted when it is closed.
		return nil, err
	}
	f := newFleet(p.series, p.seed, families())
	rec := &recording{plan: p, file: file, series: int64(len(f.series)), machines: int64(f.series[len(f.series)-1].machine) + 1, mint: math.MaxInt64, perSer: map[string]int64{}}
	e := &encoder{rec: rec, out: bufio.NewWriterSize(file, 1<<20), plan: p, next: make([]filling, p.conns)}
	return &recorder{encoder: e, fleet: f, block: make([][]sample, len(f.series))}, nil
}

// record adds the requests of the next rounds.
func (r *recorder) record(rounds int) error {
	p := &r.plan
	begin := p.end - int64(p.rounds)*p.interval
	for ; rounds > 0; rounds-- {
		if p.churn > 0 && r.round > 0 && r.round%p.churn == 0 {
			r.rec.series += r.fleet.churn(r.round/p.churn, 50)
		}
		r.fleet.step()
		for i, s := range r.fleet.series {
			r.block[i] = append(r.block[i], sample{begin + int64(r.round)*p.interval + r.offset(s, r.round), s.value})
		}
		r.round++
		if last := r.round == p.rounds; last || r.round%p.perSeries == 0 {
			if err := r.flushBlock(r.fleet, r.block, p.live || last); err != nil {
				return err
			}
		}
	}
	return r.out.Flush()
}

// forget deletes the requests so far, which saves disk space.
func (r *recorder) forget() error {
	r.rec.requests, r.at = nil, 0
	if _, err := r.rec.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return r.rec.file.Truncate(0)
}

// part returns a recording with some of the requests: from from/of to to/of of them.
func (r *recording) part(from, to, of int) *recording {
	part, n := *r, len(r.requests)
	part.requests = r.requests[n*from/of : n*to/of]
	return &part
}

type sample struct {
	t int64
	v float64
}

type encoder struct {
	rec  *recording
	plan plan
	out  *bufio.Writer
	at   int64
	next []filling // by connection
}

// filling is a request that is not full yet.
type filling struct {
	raw []byte
	n   int32
}

// offset returns the time of a machine's scrape within the interval. For one machine in five, timestamps vary by some
// milliseconds.
func (e *encoder) offset(s *source, round int) int64 {
	o := scrapeOffset(int64(s.machine), e.plan.interval)
	if s.machine%5 == 0 {
		o += int64(uint32(s.machine*31+round*2654435761)>>8) % maxWaver
	}
	return o
}

// maxWaver is more than the largest variation of these timestamps, in milliseconds.
const maxWaver = 11

func scrapeOffset(machine, interval int64) int64 { return machine * 7919 % interval }

// flushBlock adds a block's samples to requests. It sends full requests, and with all set also the others.
func (e *encoder) flushBlock(f *fleet, block [][]sample, all bool) error {
	for i, s := range f.series {
		conn := s.machine / 8 % e.plan.conns // All series of a machine use the same connection.
		e.add(&e.next[conn], s, block[i])
		block[i] = block[i][:0]
		if int(e.next[conn].n) >= e.plan.batch {
			if err := e.send(conn); err != nil {
				return err
			}
		}
	}
	if !all {
		return nil
	}
	for conn := range e.next {
		if err := e.send(conn); err != nil {
			return err
		}
	}
	return nil
}

// appendTimeSeries appends one TimeSeries of prometheus.WriteRequest: field 1 labels, field 2 samples.
func appendTimeSeries(dst, wireLabels []byte, samples ...sample) []byte {
	var buf [256]byte
	encoded := buf[:0]
	for _, p := range samples {
		from := len(encoded)
		encoded = binary.LittleEndian.AppendUint64(append(encoded, 2<<3|2, 0, 1<<3|1), math.Float64bits(p.v))
		encoded = binary.AppendUvarint(append(encoded, 2<<3), uint64(p.t))
		encoded[from+1] = byte(len(encoded) - from - 2)
	}
	dst = binary.AppendUvarint(append(dst, 1<<3|2), uint64(len(wireLabels)+len(encoded)))
	return append(append(dst, wireLabels...), encoded...)
}

// add adds samples of a series to a request.
func (e *encoder) add(to *filling, s *source, samples []sample) {
	for _, p := range samples {
		e.rec.mint, e.rec.maxt = min(e.rec.mint, p.t), max(e.rec.maxt, p.t)
	}
	to.raw = appendTimeSeries(to.raw, s.wire, samples...)
	to.n += int32(len(samples))
	e.rec.perSer[s.instance()] += int64(len(samples))
}

func (s *source) instance() string {
	for _, l := range s.labels {
		if l.name == "instance" {
			return l.value
		}
	}
	return ""
}

func (e *encoder) send(conn int) error {
	q := &e.next[conn]
	if q.n == 0 {
		return nil
	}
	body := s2.EncodeSnappy(nil, q.raw)
	if _, err := e.out.Write(body); err != nil {
		return err
	}
	e.rec.requests = append(e.rec.requests, request{offset: e.at, size: int32(len(body)), samples: q.n, conn: int32(conn)})
	e.rec.samples += int64(q.n)
	e.at += int64(len(body))
	q.raw, q.n = q.raw[:0], 0
	return nil
}

// appendWireLabels appends labels as fields of a TimeSeries.
func appendWireLabels(dst []byte, ls []label) []byte {
	for _, l := range ls {
		var b []byte
		b = append(b, 1<<3|2)
		b = binary.AppendUvarint(b, uint64(len(l.name)))
		b = append(b, l.name...)
		b = append(b, 2<<3|2)
		b = binary.AppendUvarint(b, uint64(len(l.value)))
		b = append(b, l.value...)
		dst = append(dst, 1<<3|2)
		dst = binary.AppendUvarint(dst, uint64(len(b)))
		dst = append(dst, b...)
	}
	return dst
}

// body reads the encoded request into buf.
func (r *recording) body(q request, buf []byte) ([]byte, error) {
	if cap(buf) < int(q.size) {
		buf = make([]byte, q.size)
	}
	buf = buf[:q.size]
	if _, err := r.file.ReadAt(buf, q.offset); err != nil && err != io.EOF {
		return nil, fmt.Errorf("read request at %d: %w", q.offset, err)
	}
	return buf, nil
}
