package main

import (
	"context"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// scattered generates rounds of scrapes for millions of series, with far less CPU time than a server needs to store
// them. The series are created machine by machine. Later rounds have them in a random order, as a node of a large
// cluster receives them, so that neighbours in a request are not neighbours in the server's memory.
//
// Each request is compressed once, in a way that leaves its samples as literals, and a round only overwrites those.
type scattered struct {
	series   int
	batch    int
	interval int64 // ms
	begin    int64 // time of the first round in ms
	round    int   // the next one

	model    *fleet  // Series i has the metric and the values of the model's series i mod its size.
	offsets  []int32 // time of each series' scrape within the interval
	requests []template
}

// template is a compressed request whose samples can be overwritten.
type template struct {
	body    []byte
	samples []templateSample
}

type templateSample struct {
	at     int32 // position of the value in the body
	model  int32
	offset int32
}

const (
	// modelMachines is the number of machines whose values are computed. The others repeat them.
	modelMachines = 16
	// At least minSenders requests are in flight, and one for every seriesPerSender series.
	minSenders, seriesPerSender = 16, 50_000
	// timeBytes is the length of a timestamp as a varint between 1971 and 2109.
	timeBytes = 6
	// sampleBytes is the length of an encoded sample: its value and its timestamp, each with a tag.
	sampleBytes = 1 + 8 + 1 + timeBytes
)

func (c *config) newScattered(series int, begin, interval int64) *scattered {
	g := &scattered{
		series: series, batch: c.batch, interval: interval, begin: begin,
		model: newFleet(0, c.seed, families()), offsets: make([]int32, series),
	}
	for m := range modelMachines {
		g.model.addMachine(m, math.MaxInt)
	}
	order := rand.New(rand.NewPCG(c.seed, uint64(series))).Perm(series)
	for at, i := range order {
		g.offsets[i] = int32(int64(at-at%g.batch) * interval / int64(series))
	}
	for ids := range slices.Chunk(order, g.batch) {
		g.requests = append(g.requests, g.compress(ids))
	}
	return g
}

// labels returns the labels of a series, in buf.
func (g *scattered) labels(buf []label, i int) []label {
	model := g.model.series[i%len(g.model.series)]
	buf = append(buf[:0], model.labels...)
	for k := range buf {
		if buf[k].name == "instance" { // The cluster label of the model is right, since it repeats every four machines.
			buf[k].value = instanceOf(i/len(g.model.series)*modelMachines + model.machine)
		}
	}
	return buf
}

// compress encodes a request in Snappy's block format. A label that the request already has becomes a copy.
func (g *scattered) compress(ids []int) template {
	var (
		out    []byte
		size   int // before compression
		labels []label
		seen   = map[label]int{}
		t      = template{samples: make([]templateSample, len(ids))}
	)
	literal := func(b []byte) {
		out = append(append(out, 60<<2, byte(len(b)-1)), b...) // A length of up to 256 follows the tag.
		size += len(b)
	}
	for k, i := range ids {
		labels = g.labels(labels, i)
		length := 2 + sampleBytes
		for _, l := range labels {
			length += wireSize(l)
		}
		literal(binary.AppendUvarint([]byte{1<<3 | 2}, uint64(length)))
		for n, l := range labels {
			before, ok := seen[l]
			seen[l] = size
			if w := wireSize(l); ok && w <= 64 && size-before <= math.MaxUint16 {
				out = binary.LittleEndian.AppendUint16(append(out, byte(w-1)<<2|2), uint16(size-before))
				size += w
			} else {
				literal(appendWireLabels(nil, labels[n:n+1]))
			}
		}
		literal((&[2 + sampleBytes]byte{2<<3 | 2, sampleBytes, 1<<3 | 1, 11: 2 << 3})[:])
		t.samples[k] = templateSample{at: int32(len(out) - sampleBytes + 1), model: int32(i % len(g.model.series)), offset: g.offsets[i]}
	}
	head := binary.AppendUvarint(nil, uint64(size))
	for k := range t.samples {
		t.samples[k].at += int32(len(head))
	}
	t.body = slices.Concat(head, out)
	return t
}

// wireSize returns the encoded length of a label of less than 124 bytes.
func wireSize(l label) int { return 6 + len(l.name) + len(l.value) }

// request returns request k of the next round.
func (g *scattered) request(k int, values []float64) []byte {
	t := g.requests[k]
	if g.round == 0 {
		ids := make([]int, len(t.samples))
		for n := range ids {
			ids[n] = k*g.batch + n
		}
		t = g.compress(ids)
	}
	now := g.now()
	for _, s := range t.samples {
		binary.LittleEndian.PutUint64(t.body[s.at:], math.Float64bits(values[s.model]))
		binary.PutUvarint(t.body[s.at+9:], uint64(now+int64(s.offset)))
	}
	return t.body
}

// now returns the time at which the next round begins.
func (g *scattered) now() int64 { return g.begin + int64(g.round)*g.interval }

// samples returns the number of samples that have been acknowledged.
func (g *scattered) samples() int64 { return int64(g.series) * int64(g.round) }

// send sends the next round to the servers in turn, and returns when all of it is acknowledged.
func (g *scattered) send(ctx context.Context, to ...*server) error {
	g.model.step()
	values := make([]float64, len(g.model.series))
	for i, s := range g.model.series {
		values[i] = s.value
	}
	var next atomic.Int64
	senders, ctx := errgroup.WithContext(ctx)
	for range max(minSenders, g.series/seriesPerSender) {
		senders.Go(func() error {
			for {
				k := int(next.Add(1)) - 1
				if k >= len(g.requests) {
					return nil
				}
				if err := push(ctx, to[k%len(to)], g.request(k, values)); err != nil {
					return err
				}
			}
		})
	}
	if err := senders.Wait(); err != nil {
		return err
	}
	g.round++
	return nil
}
