//go:build !race

package frame_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// newEncoder returns an encoder for a version of frames.
func newEncoder(version int) *frame.Encoder {
	e := frame.NewEncoder()
	if version == 3 {
		e.Upgrade()
	}
	return e
}

// versions runs a test for each version that is written.
func versions(t *testing.T, test func(t *testing.T, version int)) {
	for _, v := range []int{2, 3} {
		t.Run(fmt.Sprint("v", v), func(t *testing.T) { test(t, v) })
	}
}

func encode(t testing.TB, e *frame.Encoder, f *frame.Frame) (record []byte) {
	t.Helper()
	require.NoError(t, e.Encode(f, func(b []byte) error {
		record = slices.Clone(b)
		return nil
	}))
	return record
}

// logFrame has samples of a few series, some with several samples. Their values continue those of earlier frames in
// many ways, and at times a series has a new generation.
func logFrame(r *rand.Rand, values map[uint32]float64) *frame.Frame {
	f := &frame.Frame{}
	if r.IntN(8) == 0 {
		f = randomFrame(r)
	}
	if len(f.Refs) > 0 {
		return f
	}
	index, generation := r.Uint32N(40), 1+r.Uint32N(2)
	for range r.IntN(60) {
		if index += r.Uint32N(3); r.IntN(10) == 0 {
			index = r.Uint32N(700)
		}
		if r.IntN(20) == 0 {
			generation = r.Uint32() >> r.IntN(32)
		}
		v := values[index]
		switch r.IntN(8) {
		case 0:
			v = randomValue(r)
		case 1:
			v += 1e-3 * float64(r.IntN(100))
		case 2:
			v = math.Round(v*100+float64(r.IntN(300))) / 100
		case 3:
			v = (math.Round(v*1000) + float64(r.IntN(70000))) * 0.001
		case 4:
			v += float64(r.IntN(1 << r.IntN(40)))
		}
		values[index] = v
		f.Refs = append(f.Refs, series.MakeRef(index, generation))
		f.Times, f.Values = append(f.Times, r.Int64N(4)*15000), append(f.Values, v)
	}
	return f
}

func TestLogRoundTrip(t *testing.T) { versions(t, testLogRoundTrip) }

func testLogRoundTrip(t *testing.T, version int) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		e, d, values := newEncoder(version), frame.NewDecoder(), map[uint32]float64{}
		var got frame.Frame
		for range 200 {
			f := logFrame(r, values)
			require.NoError(t, d.Decode(&got, encode(t, e, f)))
			require.Equal(t, flat(f), flat(&got))
			if r.IntN(50) == 0 {
				e.Forget()
			}
			if r.IntN(50) == 0 {
				require.NoError(t, d.Decode(&got, frame.AppendEncode(nil, f)), "a frame that depends on no other")
				require.Equal(t, flat(f), flat(&got))
			}
		}
	}
}

// Frames that depend on a lost one are detected; others are decoded, and so are all after Forget.
func TestLogLosesFrames(t *testing.T) { versions(t, testLogLosesFrames) }

func testLogLosesFrames(t *testing.T, version int) {
	row := func(first uint32, v float64) *frame.Frame {
		f := &frame.Frame{}
		for i := range uint32(100) {
			f.Refs = append(f.Refs, series.MakeRef(first+i, 1))
			f.Times, f.Values = append(f.Times, 1000), append(f.Values, v+float64(i))
		}
		return f
	}
	e, d := newEncoder(version), frame.NewDecoder()
	var got frame.Frame
	take := func(f *frame.Frame) error {
		err := d.Decode(&got, encode(t, e, f))
		if err == nil {
			require.Equal(t, flat(f), flat(&got))
		}
		return err
	}
	require.NoError(t, take(row(0, 1)))
	encode(t, e, row(0, 7.5))
	require.ErrorIs(t, take(row(50, 3)), frame.ErrLost)
	require.NoError(t, take(row(400, 3)), "a frame of other series")
	require.ErrorIs(t, take(row(90, 3)), frame.ErrLost, "a frame that depends on one that depends on the lost one")
	e.Forget()
	require.NoError(t, take(row(0, 8)))
	require.NoError(t, take(row(0, 8)))
	e.Forget()
	encode(t, e, row(0, 9))
	require.ErrorIs(t, take(row(0, 9)), frame.ErrLost, "the first of an epoch is lost")
}

// In a random log with missing frames, decoded frames equal the originals.
func TestLogWithHoles(t *testing.T) { versions(t, testLogWithHoles) }

func testLogWithHoles(t *testing.T, version int) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 2))
		e, d, values := newEncoder(version), frame.NewDecoder(), map[uint32]float64{}
		var got frame.Frame
		lost := 0
		for range 300 {
			f := logFrame(r, values)
			record := encode(t, e, f)
			if r.IntN(100) == 0 {
				continue
			}
			if err := d.Decode(&got, record); err != nil {
				require.ErrorIs(t, err, frame.ErrLost)
				lost++
				continue
			}
			require.Equal(t, flat(f), flat(&got))
			if r.IntN(60) == 0 {
				e.Forget()
			}
		}
		require.Less(t, lost, 300)
	}
}

// A request may have many samples of each series, as after an outage.
func TestLogOfLongSeries(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	e, d, values := newEncoder(3), frame.NewDecoder(), map[uint32]float64{}
	var got frame.Frame
	size, samples := 0, 0
	for round := range 20 {
		f := &frame.Frame{}
		for i := range uint32(50) {
			offset := int64(i/20) * 777 // of a target
			for at := range int64(40) {
				if i == 30 && at == 7 {
					continue
				}
				values[i] += float64(r.IntN(20))
				f.Refs, f.Values = append(f.Refs, series.MakeRef(i, 1)), append(f.Values, values[i])
				f.Times = append(f.Times, 1_700_000_000_000+offset+(int64(round)*40+at)*15_000+at*int64(i/20)%3)
			}
		}
		record := encode(t, e, f)
		require.NoError(t, d.Decode(&got, record))
		require.Equal(t, flat(f), flat(&got))
		size, samples = size+len(record), samples+f.Samples()
	}
	t.Logf("%.2f bytes per sample", float64(size)/float64(samples))
	require.Less(t, float64(size)/float64(samples), 0.9)
}

// Later frames must not depend on one that the log rejected.
func TestLogRefuses(t *testing.T) { versions(t, testLogRefuses) }

func testLogRefuses(t *testing.T, version int) {
	e, d := newEncoder(version), frame.NewDecoder()
	f := &frame.Frame{Refs: []series.Ref{series.MakeRef(1, 1)}, Times: []int64{1}, Values: []float64{5}}
	var got frame.Frame
	require.NoError(t, d.Decode(&got, encode(t, e, f)))
	refused := errors.New("full")
	f.Values[0] = 6
	require.ErrorIs(t, e.Encode(f, func([]byte) error { return refused }), refused)
	f.Values[0] = 7
	require.NoError(t, d.Decode(&got, encode(t, e, f)))
	require.Equal(t, f.Values, got.Values)
	f.Refs = make([]series.Ref, frame.MaxSamples+1)
	require.ErrorIs(t, e.Encode(f, func([]byte) error { return nil }), frame.ErrTooLarge)
}

// FuzzLog decodes junk between good frames: each result is correct or an error.
func FuzzLog(f *testing.F) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 3))
		e := newEncoder(2 + int(seed%2))
		f.Add(seed, encode(f, e, logFrame(r, map[uint32]float64{})))
	}
	f.Fuzz(func(t *testing.T, seed uint64, junk []byte) {
		r := rand.New(rand.NewPCG(seed, 4))
		e, d, values := newEncoder(2+int(seed%2)), frame.NewDecoder(), map[uint32]float64{}
		var got frame.Frame
		for i := range 6 {
			if i == 3 {
				_ = d.Decode(&got, junk)
			}
			f := logFrame(r, values)
			err := d.Decode(&got, encode(t, e, f))
			if i < 3 {
				require.NoError(t, err)
			}
			if err == nil {
				require.Equal(t, flat(f), flat(&got))
			} else {
				require.ErrorIs(t, err, frame.ErrLost)
			}
		}
	})
}

// fleetFrames returns frames of 2000 samples from some scrapes of a fleet. inOrder sorts their samples by reference.
func fleetFrames(inOrder bool) []*frame.Frame {
	fleet := storagetest.NewFleet(storagetest.FleetOptions{Seed: 1, Hosts: 40})
	r := rand.New(rand.NewPCG(1, 1))
	var frames []*frame.Frame
	var places []int
	for i := range 40 {
		points := fleet.Scrape(nil, int64(1_700_000_000_000+15000*i))
		if places == nil {
			places = r.Perm(len(points))
		}
		if !inOrder {
			r.Shuffle(len(points), func(i, j int) { points[i], points[j] = points[j], points[i] })
		}
		for ; len(points) >= 2000; points = points[2000:] {
			f := &frame.Frame{}
			for _, p := range points[:2000] {
				at := p.Series
				if !inOrder {
					at = places[at]
				}
				f.Refs = append(f.Refs, series.MakeRef(uint32(at), 1))
				f.Times, f.Values = append(f.Times, p.T), append(f.Values, p.V)
			}
			frames = append(frames, f)
		}
	}
	return frames
}

func TestSize(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		version int
		inOrder bool
		most    float64
	}{{2, true, 0.9}, {2, false, 1.8}, {3, true, 0.7}, {3, false, 1.6}} {
		var size, samples int
		e := newEncoder(c.version)
		for _, f := range fleetFrames(c.inOrder) {
			size += len(encode(t, e, f))
			samples += f.Samples()
		}
		t.Logf("v%d, in order %v: %.2f bytes per sample", c.version, c.inOrder, float64(size)/float64(samples))
		require.Less(t, float64(size)/float64(samples), c.most)
	}
}

// benchmark encodes or decodes the scrapes of a log repeatedly, and reports CPU time, which other load disturbs less.
func benchmark(b *testing.B, run func(version int, frames []*frame.Frame, records [][]byte)) {
	for _, c := range []struct {
		name    string
		version int
		inOrder bool
	}{{"ordered", 2, true}, {"random", 2, false}, {"ordered/v3", 3, true}, {"random/v3", 3, false}} {
		b.Run(c.name, func(b *testing.B) {
			frames := fleetFrames(c.inOrder)
			var records [][]byte
			e := newEncoder(c.version)
			for _, f := range frames {
				records = append(records, encode(b, e, f))
			}
			samples := 0
			b.ReportAllocs()
			begin := cpuTime()
			for b.Loop() {
				run(c.version, frames, records)
				samples += 2000 * len(frames)
			}
			b.ReportMetric(float64(cpuTime()-begin)/float64(samples), "cpu-ns/sample")
		})
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func BenchmarkEncode(b *testing.B) {
	benchmark(b, func(version int, frames []*frame.Frame, _ [][]byte) {
		e := newEncoder(version)
		for _, f := range frames {
			_ = e.Encode(f, func([]byte) error { return nil })
		}
	})
}

func BenchmarkDecode(b *testing.B) {
	var f frame.Frame
	benchmark(b, func(_ int, _ []*frame.Frame, records [][]byte) {
		d := frame.NewDecoder()
		for _, r := range records {
			if err := d.Decode(&f, r); err != nil {
				b.Fatal(err)
			}
		}
	})
}
