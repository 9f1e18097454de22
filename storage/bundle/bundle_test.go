package bundle

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func seriesOf(name string, chunks ...chunk.Chunk) chunk.Series {
	ls := series.FromStrings("__name__", name)
	return chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks}
}

// fleet returns series of all encodings that were scraped together, with jitter.
func fleet(n int) (all []chunk.Series) {
	for i := range n {
		jitter := rand.New(rand.NewPCG(1, 2))
		var b chunk.Builder
		for j := range int64(480) {
			s := series.Sample{T: j*15_000 + jitter.Int64N(500), V: float64(int64(i) * j)}
			if i%20 >= 17 {
				s.H = tsdbutil.GenerateTestHistogram(j)
			}
			if err := b.Append(s); err != nil {
				panic(err)
			}
		}
		chunks := b.Close(nil)
		switch i % 20 {
		case 0, 17:
		case 1, 18:
			chunks = must(chunk.Downsample(nil, chunks, 300_000))
			if chunks[0].Enc == chunk.Thinned {
				chunks[0].WindowMinutes = 5
			}
		default:
			chunks = must(chunk.Recode(nil, chunks))
		}
		all = append(all, seriesOf(fmt.Sprint("metric_", i), chunks...))
	}
	slices.SortFunc(all, func(a, b chunk.Series) int { return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels) })
	return all
}

func encode(all []chunk.Series) []byte {
	var w Writer
	for _, s := range all {
		if err := w.Add(s); err != nil {
			panic(err)
		}
	}
	return w.Finish(nil)
}

// dump returns everything that a reader can see of some series.
func dump(all []chunk.Series) (out []any) {
	for _, s := range all {
		out = append(out, s.Fingerprint, s.Labels.String())
		for _, c := range s.Chunks {
			out = append(out, c.Enc, c.WindowMinutes)
			if c.Enc == chunk.Windows {
				out = append(out, must(chunk.AppendWindows(nil, c)))
			}
		}
		for it := chunk.NewIterator(s.Chunks); it.Next() != chunkenc.ValNone; {
			out = append(out, it.Sample())
		}
	}
	return out
}

func TestRoundTrip(t *testing.T) {
	want := fleet(40)
	taken := int64(0)
	got, err := Decode(encode(want), func(n int64) error { taken += n; return nil })
	if err != nil || !reflect.DeepEqual(dump(got), dump(want)) {
		t.Fatalf("the decoded series differ: %v", err)
	}
	if taken < 480*8 {
		t.Errorf("only %d bytes of memory were accounted for", taken)
	}
	if again := must(Decode(encode(got), nil)); !reflect.DeepEqual(dump(again), dump(want)) {
		t.Error("series with shared columns differ after a second round trip")
	}
	if empty, err := Decode(encode(nil), nil); err != nil || len(empty) > 0 {
		t.Errorf("an empty bundle has %d series: %v", len(empty), err)
	}
}

func TestVersion1(t *testing.T) {
	got := must(Decode(must(os.ReadFile("testdata/v1/fleet.bundle")), nil))
	if !reflect.DeepEqual(dump(got), dump(fleet(20))) {
		t.Error("the series of the fixture differ")
	}
}

func TestOrder(t *testing.T) {
	all := fleet(2)
	var w Writer
	if err := w.Add(all[1]); err != nil {
		t.Fatal(err)
	}
	for _, s := range all {
		if err := w.Add(s); !errors.Is(err, ErrOrder) {
			t.Errorf("got %v, want ErrOrder", err)
		}
	}
	if got := must(Decode(w.Finish(nil), nil)); !reflect.DeepEqual(dump(got), dump(all[1:])) {
		t.Error("a rejected series changed the bundle")
	}
}

func TestLargeSeriesIsSplit(t *testing.T) {
	ts, vs := make([]int64, chunk.MaxDecimalSamples), make([]float64, chunk.MaxDecimalSamples)
	for i := range ts {
		ts[i] = int64(i)
	}
	constant, _ := chunk.EncodeFloats(nil, ts, vs)
	s := seriesOf("large")
	for range 5000 { // Their columns need 160 MiB.
		s.Chunks = append(s.Chunks, constant)
		constant.MinT, constant.MaxT = constant.MinT+chunk.MaxDecimalSamples, constant.MaxT+chunk.MaxDecimalSamples
	}
	if err := new(Writer).Add(s); !errors.Is(err, ErrTooLarge) {
		t.Fatalf("got %v, want ErrTooLarge", err)
	}
	chunks := 0
	for _, piece := range Split(s) {
		chunks += len(must(Decode(encode([]chunk.Series{piece}), nil))[0].Chunks)
	}
	if chunks != len(s.Chunks) {
		t.Errorf("the pieces have %d chunks, want %d", chunks, len(s.Chunks))
	}
}

func wrap(content []byte) []byte { return encoder().EncodeAll(content, []byte(magic+"\x01")) }

func TestLimits(t *testing.T) {
	for name, tc := range map[string]struct {
		b    []byte
		want error
	}{
		"text":          {[]byte("up 1\n"), ErrMalformed},
		"newer version": {[]byte(magic + "\x02"), ErrMalformed},
		"zeros":         {wrap(make([]byte, MaxBytes+1)), ErrTooLarge},
		"many chunks":   {wrap(append([]byte{0, 0x80, 0x80, 0x80, 0x02, 0}, make([]byte, 5<<20)...)), ErrTooLarge},
		"two frames":    {encoder().EncodeAll(make([]byte, 1<<20), encode(nil)), ErrMalformed},
	} {
		if _, err := Decode(tc.b, nil); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
	full := errors.New("no memory")
	if _, err := Decode(encode(fleet(1)), func(int64) error { return full }); !errors.Is(err, full) {
		t.Errorf("got %v, want the error of take", err)
	}
}

func FuzzDecode(f *testing.F) {
	content := must(new(decoding).decompress(encode(fleet(20))))
	rng := rand.New(rand.NewPCG(3, 4))
	for range 100 {
		b := slices.Clone(content)
		b[rng.IntN(len(b))] ^= 1 << rng.IntN(8)
		f.Add(b)
		f.Add(b[:rng.IntN(len(b))])
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		if _, err := Decode(wrap(content), nil); err != nil && !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrTooLarge) {
			t.Errorf("unexpected kind of error: %v", err)
		}
	})
}
