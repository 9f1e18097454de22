//go:build !race

package chunk

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

const fiveMinutes = 5 * minuteMillis

// naive makes windows as their definition has them.
func naive(ts []int64, vs []float64, width int64) []Window {
	var ws []Window
	for i := 0; i < len(ts); {
		end := WindowEnd(ts[i], width)
		var w Window
		mark, before := int64(0), 0.0
		for ; i < len(ts) && ts[i] <= end; i++ {
			v := vs[i]
			if isMark(v) {
				mark = ts[i]
				continue
			}
			mark = 0
			if w.Count == 0 {
				w = Window{FirstT: ts[i], First: v, Least: v, Most: v}
				before = v
			}
			w.Count, w.LastT, w.Last = w.Count+1, ts[i], v
			w.Sum += v
			if v < w.Least || math.IsNaN(w.Least) {
				w.Least = v
			}
			if v > w.Most || math.IsNaN(w.Most) {
				w.Most = v
			}
			if v != before && !(math.IsNaN(v) && math.IsNaN(before)) {
				w.Changes++
			}
			if v < before {
				w.Resets++
				w.Drops = append(w.Drops, before)
			}
			before = v
		}
		if w.Count > 0 {
			ws = append(ws, w)
		}
		if mark != 0 {
			ws = append(ws, Window{FirstT: mark, LastT: mark})
		}
	}
	return ws
}

// requireWindows compares windows, sums to 12 digits, and drops as far as they are known.
func requireWindows(t *testing.T, want, got []Window) {
	t.Helper()
	require.Len(t, got, len(want))
	known := 0
	for i := range got {
		w, g := want[i], got[i]
		if !math.IsNaN(w.Sum) && !math.IsInf(w.Sum, 0) {
			require.InDelta(t, w.Sum, g.Sum, 1e-12*math.Abs(w.Sum)+1e-12*float64(w.Count)*max(math.Abs(w.Most), math.Abs(w.Least)))
			w.Sum = g.Sum
		}
		if g.HasDrops() {
			known++
		} else {
			w.Drops = nil
		}
		if !same(w.Sum, g.Sum) { // NaN, of any payload.
			require.True(t, math.IsNaN(w.Sum) && math.IsNaN(g.Sum) || w.Sum == g.Sum)
		}
		w.Sum, g.Sum = 0, 0
		for _, p := range []*Window{&w, &g} { // To compare bits.
			for _, v := range []*float64{&p.First, &p.Last, &p.Least, &p.Most} {
				*v = float64(math.Float64bits(*v) >> 1)
			}
		}
		require.Equal(t, w, g, "window %d", i)
	}
}

type habit struct {
	name string
	v    func(i int64, r *rand.Rand) float64
	// counter: the drops are known.
	counter bool
}

var habits = []habit{
	{"constant", func(int64, *rand.Rand) float64 { return 42.5 }, true},
	{"counter", func(i int64, r *rand.Rand) float64 { return float64(100*i + r.Int64N(60)) }, true},
	{"hundredths", func(i int64, r *rand.Rand) float64 { return float64(1000*(i%970)+r.Int64N(900)) / 100 }, true},
	{"milliseconds", func(i int64, r *rand.Rand) float64 { return float64(1000*i+r.Int64N(900)) * 0.001 }, true},
	{"rare resets", func(i int64, r *rand.Rand) float64 { return float64(i % 300) }, true},
	{"gauge", func(_ int64, r *rand.Rand) float64 { return float64(r.Int64N(4000) - 2000) }, false},
	{"all digits", func(_ int64, r *rand.Rand) float64 { return r.NormFloat64() }, false},
	{"all digits, rising", func(i int64, r *rand.Rand) float64 { return (float64(i) + r.Float64()) / 7 }, true},
	{"NaN at times", func(i int64, r *rand.Rand) float64 {
		if i%7 < 3 {
			return math.NaN()
		}
		return float64(r.Int64N(9))
	}, false},
	{"infinite at times", func(i int64, r *rand.Rand) float64 { return float64(i%50) / float64(i%200) }, false},
	{"large", func(i int64, r *rand.Rand) float64 { return float64(1<<52 + i) }, true},
	{"ends and returns", func(i int64, r *rand.Rand) float64 {
		if i%50 == 49 || i%997 < 3 {
			return staleMark
		}
		return float64(i)
	}, true},
	{"stale", func(int64, *rand.Rand) float64 { return staleMark }, true},
}

// samples are a day's, at a distance with some jitter, of which some are missing.
func (h *habit) samples(r *rand.Rand, step, jitter int64) (ts []int64, vs []float64) {
	const midnight = 20_000 * 86_400_000
	for i := range 86_400_000 / step {
		if jitter > 0 && r.IntN(500) == 0 {
			continue
		}
		ts = append(ts, midnight+i*step+r.Int64N(jitter+1))
		vs = append(vs, h.v(i, r))
	}
	return ts, vs
}

func encoded(ts []int64, vs []float64) (chunks []Chunk) { return encodedBy(480, ts, vs) }

func encodedBy(most int, ts []int64, vs []float64) (chunks []Chunk) {
	for len(ts) > 0 {
		n := min(len(ts), most)
		c, _ := EncodeFloats(nil, ts[:n], vs[:n])
		chunks = append(chunks, c)
		ts, vs = ts[n:], vs[n:]
	}
	return chunks
}

func windowsOf(t *testing.T, chunks []Chunk) (ws []Window) {
	t.Helper()
	for _, c := range chunks {
		require.Equal(t, Windows, c.Enc)
		require.EqualValues(t, fiveMinutes, c.Width())
		var err error
		ws, err = AppendWindows(ws, c)
		require.NoError(t, err)
	}
	return ws
}

// Windows have what their samples had, whatever these are like and however they lie.
func TestFold(t *testing.T) {
	for _, h := range habits {
		t.Run(h.name, func(t *testing.T) {
			for _, step := range []int64{2000, 15_000, 30_000} {
				for _, jitter := range []int64{0, 900} {
					r := rand.New(rand.NewPCG(uint64(step), uint64(jitter)))
					ts, vs := h.samples(r, step, jitter)
					folded := (&downsampler{encoder: &encoder{}, in: samples{ts: slices.Clone(ts), vs: slices.Clone(vs)}}).downsample(nil, fiveMinutes)
					want, got := naive(ts, vs, fiveMinutes), windowsOf(t, folded)
					requireWindows(t, want, got)
					for i := range got {
						require.False(t, h.counter && !got[i].HasDrops(), "the drops of a counter are known")
					}
					requireHeld(t, want, folded)

					again, err := Downsample(nil, folded, fiveMinutes)
					require.NoError(t, err)
					requireWindows(t, want, windowsOf(t, again))
				}
			}
		})
	}
}

// Hours made of windows of 5 minutes are those of the samples.
func TestFoldFurther(t *testing.T) {
	const hour = 60 * minuteMillis
	for _, h := range habits {
		t.Run(h.name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			ts, vs := h.samples(r, 15_000, 0)
			more, values := h.samples(r, 15_000, 0)
			for i := range more { // The next day.
				ts, vs = append(ts, more[i]+dayMillis), append(vs, values[i])
			}
			for _, width := range []int64{15 * minuteMillis, hour, dayMillis} {
				day := len(more)
				fine := append((&downsampler{encoder: &encoder{}, in: samples{ts: slices.Clone(ts[:day]), vs: slices.Clone(vs[:day])}}).downsample(nil, fiveMinutes),
					(&downsampler{encoder: &encoder{}, in: samples{ts: slices.Clone(ts[day:]), vs: slices.Clone(vs[day:])}}).downsample(nil, fiveMinutes)...)
				folded, err := Downsample(nil, fine, width)
				require.NoError(t, err)
				var got []Window
				for _, c := range folded {
					require.Equal(t, width, c.Width())
					got, err = AppendWindows(got, c)
					require.NoError(t, err)
				}
				requireWindows(t, naive(ts, vs, width), got)
			}
		})
	}
}

// Windows of two widths are the same as if the wider ones were made of the others.
func TestFoldTwice(t *testing.T) {
	for _, h := range habits {
		r := rand.New(rand.NewPCG(3, 0))
		for _, step := range []int64{15_000, 60_000, 150_000} {
			for _, jitter := range []int64{0, 5_000} {
				ts, vs := h.samples(r, step, jitter)
				chunks := encoded(ts, vs)
				narrow, wide, err := DownsampleTwice(chunks, fiveMinutes, dayMillis)
				require.NoError(t, err)
				if narrow[0].Enc == Windows {
					requireWindows(t, naive(ts, vs, fiveMinutes), windowsOf(t, narrow))
					other, err := Downsample(nil, encodedBy(700, ts, vs), fiveMinutes)
					require.NoError(t, err)
					require.Equal(t, narrow, other, "%s: the same, however samples lie in chunks", h.name)
				}
				want, err := Downsample(nil, narrow, dayMillis)
				require.NoError(t, err)
				require.Len(t, wide, len(want))
				require.Equal(t, fmt.Sprint(readSamples(t, want)), fmt.Sprint(readSamples(t, wide)), h.name)
				joined, err := windowsIn(nil, want)
				require.NoError(t, err)
				got, err := windowsIn(nil, wide)
				require.NoError(t, err)
				requireWindows(t, joined, got)
			}
		}
	}
}

// What a folder remembers of other series with the same timestamps changes nothing.
func TestFoldSeriesOfTargets(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 0))
	reused := &downsampler{encoder: &encoder{}}
	regular, _ := habits[0].samples(r, 15_000, 0)
	uneven, _ := habits[0].samples(r, 15_000, 900)
	sparse, _ := habits[0].samples(r, 120_000, 0)
	for range 2 {
		for _, value := range []float64{0, 42.5, -7, 1e9, 0.001, 1 << 52, 1e300, math.NaN(), math.Inf(1), staleMark} {
			for _, ts := range [][]int64{regular, uneven, sparse, regular[:4000]} {
				vs := slices.Repeat([]float64{value}, len(ts))
				if r.IntN(4) == 0 {
					vs[r.IntN(len(vs))] = []float64{1, 0.25, staleMark}[r.IntN(3)]
				}
				chunks := encoded(ts, vs)
				narrow, wide, err := reused.downsampleTwice(chunks, fiveMinutes, dayMillis)
				require.NoError(t, err)
				wantNarrow, wantWide, err := (&downsampler{encoder: &encoder{}}).downsampleTwice(chunks, fiveMinutes, dayMillis)
				require.NoError(t, err)
				require.Equal(t, wantNarrow, narrow)
				require.Equal(t, wantWide, wide)
				if narrow[0].Enc == Windows {
					requireWindows(t, naive(ts, vs, fiveMinutes), windowsOf(t, narrow))
				}
			}
		}
	}
	require.NotEmpty(t, reused.clocks)
}

// requireHeld reads windows as samples: the first and the last of each, and stale markers.
func requireHeld(t *testing.T, ws []Window, folded []Chunk) {
	t.Helper()
	var ts []int64
	var vs []float64
	for _, w := range ws {
		if w.Count == 0 {
			ts, vs = append(ts, w.FirstT), append(vs, staleMark)
			continue
		}
		ts, vs = append(ts, w.FirstT), append(vs, w.First)
		if w.Count > 1 {
			ts, vs = append(ts, w.LastT), append(vs, w.Last)
		}
	}
	it := NewIterator(folded)
	for i, at := range ts {
		require.NotZero(t, it.Next())
		gotT, gotV := it.At()
		require.Equal(t, at, gotT)
		require.True(t, same(vs[i], gotV))
	}
	require.Zero(t, it.Next())
	require.NoError(t, it.Err())
}

// Few samples take no more space than windows would, and stay.
func TestFoldKeepsFewSamples(t *testing.T) {
	h := habits[5]
	ts, vs := h.samples(rand.New(rand.NewPCG(1, 1)), 5*60_000, 0)
	chunks := encoded(ts, vs)
	folded, err := Downsample(nil, chunks, fiveMinutes)
	require.NoError(t, err)
	require.Equal(t, chunks, folded)
}

// Samples that come for windows count where they are more than the windows have.
func TestFoldLateSamples(t *testing.T) {
	h := habits[1]
	ts, vs := h.samples(rand.New(rand.NewPCG(1, 1)), 15_000, 0)
	var early, late [2]int // The windows of an hour lack samples, and some come again.
	early, late = [2]int{1000, 1240}, [2]int{1100, 1400}
	folded, err := Downsample(nil, encoded(slices.Delete(slices.Clone(ts), early[0], early[1]), slices.Delete(slices.Clone(vs), early[0], early[1])), fiveMinutes)
	require.NoError(t, err)
	both := append(folded, encoded(ts[late[0]:late[1]], vs[late[0]:late[1]])...)
	joined, err := Downsample(nil, both, fiveMinutes)
	require.NoError(t, err)
	lacking := append(slices.Clone(ts[:early[0]]), ts[late[0]:]...)
	values := append(slices.Clone(vs[:early[0]]), vs[late[0]:]...)
	got := windowsOf(t, joined)
	want := naive(lacking, values, fiveMinutes)
	require.Len(t, got, len(want))
	for i := range want {
		border := want[i].LastT >= ts[late[0]] && want[i].FirstT <= ts[late[0]+20]
		if !border {
			requireWindows(t, want[i:i+1], got[i:i+1])
		}
	}
}

// A deletion takes each window that it touches.
func TestWithoutWindows(t *testing.T) {
	h := habits[1]
	ts, vs := h.samples(rand.New(rand.NewPCG(1, 1)), 15_000, 0)
	folded, err := Downsample(nil, encoded(ts, vs), fiveMinutes)
	require.NoError(t, err)
	all := windowsOf(t, folded)
	border := WindowEnd(all[100].LastT, fiveMinutes)
	for _, c := range []struct {
		gone     Interval
		from, to int
	}{
		{Interval{border, border}, 100, 101},
		{Interval{border + 1, border + 2}, 101, 102},
		{Interval{border - 10, border + 1}, 100, 102},
		{Interval{ts[0] - 1, ts[0] - 1}, 0, 0},
		{Interval{ts[0], ts[0]}, 0, 1},
		{Interval{border - 2*fiveMinutes, border + 10*fiveMinutes}, 98, 111},
	} {
		left, err := Without(folded, []Interval{c.gone})
		require.NoError(t, err)
		requireWindows(t, slices.Delete(slices.Clone(all), c.from, c.to), windowsOf(t, left))
	}
	left, err := Without(folded, []Interval{{ts[0], ts[len(ts)-1]}})
	require.NoError(t, err)
	require.Empty(t, left)
}

// No damage makes a reader panic or allocate more than it reads.
func TestCorruptWindows(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, h := range habits {
		ts, vs := h.samples(r, 30_000, 20)
		folded, err := Downsample(nil, encoded(ts, vs), fiveMinutes)
		require.NoError(t, err)
		for range 2000 {
			c := folded[0]
			c.Data = slices.Clone(c.Data)
			switch r.IntN(3) {
			case 0:
				c.Data = c.Data[:r.IntN(len(c.Data))]
			case 1:
				c.Samples = 1 + r.IntN(MaxDecimalSamples)
			}
			for range r.IntN(4) {
				if len(c.Data) > 0 {
					c.Data[r.IntN(min(len(c.Data), 64))] = byte(r.Uint32())
				}
			}
			ws, err := AppendWindows(nil, c)
			require.LessOrEqual(t, len(ws), MaxDecimalSamples)
			if err != nil {
				require.ErrorIs(t, err, ErrCorrupt)
			}
			_, _, _ = Decode(nil, nil, c)
		}
	}
}

// TestGoldenWindows: Windows chunks are, byte for byte, those of the fixture, and are read as what they were made of.
func TestGoldenWindows(t *testing.T) {
	const path = "testdata/v1/windows.txt"
	type source struct {
		name string
		ts   []int64
		vs   []float64
	}
	var all []source
	var b strings.Builder
	for k, h := range habits {
		s := source{name: h.name}
		r := rand.New(rand.NewPCG(uint64(k), 1))
		for i := range int64(120) {
			s.ts = append(s.ts, 1_700_000_000_000+i*15_000+r.Int64N(3)/2)
			s.vs = append(s.vs, h.v(i, r))
		}
		all = append(all, s)
		f := &downsampler{encoder: &encoder{}, in: samples{ts: slices.Clone(s.ts), vs: slices.Clone(s.vs)}}
		for _, c := range f.downsample(nil, fiveMinutes) {
			fmt.Fprintf(&b, "%s: %s %d [%d, %d] %x\n", s.name, c.Enc, c.Samples, c.MinT, c.MaxT, c.Data)
		}
	}
	want := golden.Fixture(t, path, b.String())
	require.Equal(t, want, b.String())

	lines := strings.Split(want, "\n")
	for i, s := range all {
		c := Chunk{Enc: Windows}
		_, err := fmt.Sscanf(strings.TrimPrefix(lines[i], s.name+": "), "windows %d [%d, %d] %x", &c.Samples, &c.MinT, &c.MaxT, &c.Data)
		require.NoError(t, err, lines[i])
		requireWindows(t, naive(s.ts, s.vs, fiveMinutes), windowsOf(t, []Chunk{c}))
	}
}

// AppendEnds gives what joining all windows of a stretch gives.
func TestAppendEnds(t *testing.T) {
	for _, h := range habits {
		r := rand.New(rand.NewPCG(5, 0))
		for _, jitter := range []int64{0, 5_000} {
			ts, vs := h.samples(r, 15_000, jitter)
			folded, err := Downsample(nil, encoded(ts, vs), fiveMinutes)
			require.NoError(t, err)
			all := windowsOf(t, folded)
			for range 8 {
				var stretches []TimeRange
				for at := ts[0] - r.Int64N(dayMillis/2); at < ts[0]+dayMillis; {
					end := at + 1 + r.Int64N(1+r.Int64N(dayMillis/2))
					if r.IntN(2) == 0 {
						end = WindowEnd(end, fiveMinutes)
					}
					stretches = append(stretches, TimeRange{at, end})
					if at = end; r.IntN(3) == 0 {
						at += r.Int64N(dayMillis / 4)
					}
				}
				var want, got []Window
				last := -1 // The stretch that the last window lies in.
				for _, w := range all {
					in := slices.IndexFunc(stretches, func(s TimeRange) bool { return s.Begin < w.FirstT && w.LastT <= s.End })
					touches := slices.ContainsFunc(stretches, func(s TimeRange) bool { return s.Begin < w.LastT && w.FirstT <= s.End })
					switch {
					case w.Count == 0 || !touches:
					case in >= 0 && in == last:
						want[len(want)-1].join(&w, false)
					default:
						want = append(want, w)
						last = in
					}
				}
				for _, c := range folded {
					if got, _, err = AppendEnds(got, c, stretches); err != nil {
						require.NoError(t, err)
					}
				}
				require.Len(t, got, len(want))
				for i := range want {
					w, g := &want[i], &got[i]
					if w.FirstT != g.FirstT || w.LastT != g.LastT || w.Count != g.Count || w.Resets != g.Resets || !same(w.First, g.First) ||
						!same(w.Last, g.Last) || w.HasDrops() != g.HasDrops() || w.HasDrops() && !slices.Equal(w.Drops, g.Drops) {
						require.Fail(t, "not equal", "%s: %+v and not %+v", h.name, g, w)
					}
				}
			}
		}
	}
}

func BenchmarkAppendWindows(b *testing.B) {
	ts, vs := habits[1].samples(rand.New(rand.NewPCG(1, 0)), 15_000, 0)
	folded, err := Downsample(nil, encoded(ts, vs), fiveMinutes)
	require.NoError(b, err)
	require.Len(b, folded, 1)
	var ws []Window
	for b.Loop() {
		ws, err = AppendWindows(ws[:0], folded[0])
	}
	require.NoError(b, err)
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(ws)), "ns/window")
}
