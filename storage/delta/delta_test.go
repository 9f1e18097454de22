//go:build !race

package delta_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/delta"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// shapes are ways in which values go on.
var shapes = map[string]func(r *rand.Rand, v float64) float64{
	"constant":  func(_ *rand.Rand, v float64) float64 { return v },
	"counter":   func(r *rand.Rand, v float64) float64 { return v + math.Round(r.ExpFloat64()*300) },
	"reset":     func(r *rand.Rand, v float64) float64 { return math.Mod(v+float64(r.IntN(1000)), 30_000) },
	"hundredth": func(r *rand.Rand, v float64) float64 { return math.Round(v*100+r.ExpFloat64()*40) / 100 },
	"times": func(r *rand.Rand, v float64) float64 {
		return (math.Round(v*1000) + math.Round(r.ExpFloat64()*100)) * 0.001
	},
	"pages":  func(r *rand.Rand, v float64) float64 { return math.Floor(v/4096)*4096 + float64(r.IntN(9)-4)*4096 },
	"float":  func(r *rand.Rand, v float64) float64 { return v + r.NormFloat64()*1e-3 },
	"single": func(r *rand.Rand, _ float64) float64 { return float64(r.Float32()) },
	"bits":   func(r *rand.Rand, _ float64) float64 { return math.Float64frombits(r.Uint64()) },
	"odd": func(r *rand.Rand, v float64) float64 {
		all := []float64{
			0, math.Copysign(0, -1), 1, -1, 0.1, 1 << 50, 1 << 53, 1 << 63, -(1 << 63), math.Inf(1), math.Inf(-1), math.MaxFloat64,
			math.SmallestNonzeroFloat64, math.Float64frombits(value.StaleNaN), math.Float64frombits(math.MaxUint64), v,
		}
		return all[r.IntN(len(all))]
	},
}

func TestRoundTrip(t *testing.T) {
	for name, next := range shapes {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			for range 50 {
				v, vs := math.Round(r.Float64()*1e6), []float64(nil)
				for range 300 {
					if v = next(r, v); r.IntN(100) == 0 {
						v = shapes["odd"](r, v)
					}
					vs = append(vs, v)
				}
				check(t, vs)
			}
		})
	}
}

// check writes values, each third one after a mark, and reads them.
func check(t *testing.T, vs []float64) {
	var w delta.Writer
	var m delta.Mode
	last := uint64(0)
	modes := make([]delta.Mode, len(vs))
	for i, v := range vs {
		if i > 0 && i%3 == 0 {
			m.PutMark(&w)
		}
		if x, n, next := m.Code(last, v); n > 0 {
			var one delta.Writer
			require.Equal(t, next, m.Put(&one, last, v))
			require.Equal(t, delta.Writer{Word: x, Used: n}, one, "Code is a quick Put")
		}
		m, last = m.Put(&w, last, v), math.Float64bits(v)
		modes[i] = m
	}
	rd := delta.NewReader(append(w.AppendTo(nil), make([]byte, delta.Padding)...))
	m, last = 0, 0
	for i, v := range vs {
		if i > 0 && i%3 == 0 {
			_, same, ok := m.Take(&rd, last)
			require.False(t, ok)
			require.Equal(t, m, same)
		}
		var ok bool
		last, m, ok = m.Take(&rd, last)
		require.True(t, ok)
		require.Equal(t, math.Float64bits(v), last, "value %d of %v", i, vs)
		require.Equal(t, modes[i], m)
	}
	require.False(t, rd.Over())
	require.Less(t, rd.Rest(), 8)
}

// TestRun writes values with a bit before each unless the series is busy, and reads them in runs.
func TestRun(t *testing.T) {
	testenv.Slow(t)
	for name, next := range shapes {
		r := rand.New(rand.NewPCG(5, 6))
		runs := 0
		for range 200 {
			var w delta.Writer
			var m delta.Mode
			v, last, vs, modes := math.Round(r.Float64()*1e6), uint64(0), []float64(nil), []delta.Mode(nil)
			for range 100 {
				if r.IntN(3) > 0 {
					v = next(r, v)
				}
				now := math.Float64bits(v)
				if !m.Busy() {
					if now == last {
						w.Put(0, 1)
						m = m.Same()
						vs, modes = append(vs, v), append(modes, m)
						continue
					}
					w.Put(1, 1)
				}
				m, last = m.Put(&w, last, v), now
				vs, modes = append(vs, v), append(modes, m)
			}
			rd := delta.NewReader(append(w.AppendTo(nil), make([]byte, delta.Padding)...))
			got := make([]float64, len(vs))
			m, last = 0, 0
			for i := 0; i < len(vs); {
				var n int
				n, last, m = m.TakeRun(&rd, last, got[i:])
				if n > 1 {
					runs++
				}
				if i += n; i == len(vs) {
					break
				}
				if !m.Busy() && rd.Bits(1) == 0 {
					m = m.Same()
				} else {
					last, m, _ = m.Take(&rd, last)
				}
				got[i] = math.Float64frombits(last)
				require.Equal(t, modes[i], m, name)
				i++
			}
			for i := range vs {
				require.Equal(t, math.Float64bits(vs[i]), math.Float64bits(got[i]), "%s: value %d of %v", name, i, vs)
			}
			require.Equal(t, modes[len(modes)-1], m, name)
		}
		if name != "odd" && name != "constant" {
			require.Greater(t, runs, 100, name)
		}
	}
}

// FuzzTake reads anything: it must end, and what is read must be written and read again.
func FuzzTake(f *testing.F) {
	f.Add([]byte("\x41\x02\x03\x04\x05\x06\x07\x08\x09"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := delta.NewReader(append(append([]byte(nil), b...), make([]byte, delta.Padding)...))
		var m delta.Mode
		last, vs := uint64(0), []float64(nil)
		for !r.Over() && len(vs) < 1000 {
			now, next, ok := m.Take(&r, last)
			if !ok {
				break
			}
			last, m = now, next
			vs = append(vs, math.Float64frombits(now))
		}
		check(t, vs)
	})
}

// The limits are a little above the entropy of the steps: that of a counter is log2(300e), or 9.7 bits.
func TestSize(t *testing.T) {
	testenv.Slow(t)
	for name, most := range map[string]float64{
		"constant": 0.03, "counter": 10.3, "reset": 12, "hundredth": 7.4, "times": 8.7, "pages": 4.3, "float": 48, "single": 36, "bits": 84,
	} {
		r := rand.New(rand.NewPCG(3, 4))
		var w delta.Writer
		var m delta.Mode
		v, last := 12_345.0, uint64(0)
		const samples = 5000
		for range samples {
			v = shapes[name](r, v)
			if now := math.Float64bits(v); now != last || !m.Quiet() {
				m, last = m.Put(&w, last, v), now
			}
		}
		bits := float64(8*len(w.Words)) / samples
		t.Logf("%s: %.2f bits", name, bits)
		assert.Less(t, bits, most, name)
	}
}
