package remotewrite

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/series"
)

// general hides the fast path of a decoder.
type general struct{ ingest.Labeler }

// counted counts how often the general path is taken.
type counted struct {
	*decoder
	calls int
}

func (c *counted) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	c.calls++
	return c.decoder.AppendPairs(dst, run)
}

// forwarder is an ingest.Forwarder that notes the series it gets.
type forwarder struct {
	isRemote func(series.Fingerprint) bool
	discard  bool
	got      []string
}

func (f *forwarder) Route() func(series.Fingerprint) bool { return f.isRemote }

func (f *forwarder) Forward(_ context.Context, r *ingest.Remote) (ingest.Result, error) {
	for _, run := range r.Runs {
		if !f.discard {
			f.got = append(f.got, fmt.Sprintf("%d %x %q", run.Run, run.Fingerprint, []byte(run.Labels)))
		}
	}
	return ingest.Result{}, nil
}

// everyOther finds origins as a node does, and accepts the samples of every other one.
type everyOther struct{ *dedup.Elections }

func newEveryOther(tb testing.TB) everyOther {
	e, err := dedup.New(dedup.NewTable(), dedup.Options{Propose: func(context.Context, []byte) ([]byte, error) { return nil, nil }})
	require.NoError(tb, err)
	return everyOther{e}
}

func (everyOther) Judge(_ context.Context, o ingest.Origin) ingest.Verdict {
	if o%2 == 0 {
		return ingest.Verdict{Known: true, After: ingest.NoSamples}
	}
	return ingest.Verdict{Known: true, After: math.MinInt64}
}

func (everyOther) Took(context.Context, ingest.Origin, ingest.Outcome) {}

// labelGuard is a Guard with other limits for labels.
type labelGuard struct {
	ingest.Guard
	limits ingest.LabelLimits
}

func (g labelGuard) LabelLimits() ingest.LabelLimits { return g.limits }

// writeOutcome is everything that a write leaves behind.
type writeOutcome struct {
	result    ingest.Result
	err       error
	refused   []bool
	samples   map[string][]flatSample
	forwarded []string
}

// writeBody writes a request with a new Writer, of which half of the series are remote. The bits of setup choose its options.
func writeBody(t *testing.T, v version, body []byte, setup uint8, source func(*decoder) ingest.Labeler) (o writeOutcome) {
	d := newDecoder()
	if d.decode(v, body) != nil {
		return o
	}
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(t, err)
	local, remote := newStore(), &forwarder{isRemote: func(f series.Fingerprint) bool { return f%2 == 0 }}
	opts := ingest.Options{Forwarder: remote, CacheEntries: 1000, Guard: labelGuard{limits, []ingest.LabelLimits{
		{}, {Labels: 4, NameBytes: 127, ValueBytes: 127}, {ValueBytes: 126}, {NameBytes: 126},
	}[setup/2%4]}}
	if setup%2 == 1 {
		opts.Elector = newEveryOther(t)
	}
	w, err := ingest.NewWriter(local, opts)
	require.NoError(t, err)
	d.batch.Source, d.batch.FromSender = source(d), true
	o.result, o.err = w.Append(t.Context(), &d.batch)
	for _, run := range d.batch.Runs {
		o.refused = append(o.refused, run.Refused)
	}
	o.samples, o.forwarded = local.samples, remote.got
	return o
}

// requestOf returns a request with one sample of each label set.
func requestOf(tb testing.TB, v version, sets [][][2]string) []byte {
	var q1 prompb.WriteRequest
	var q2 writev2.Request
	symbols := writev2.NewSymbolTable()
	for i, set := range sets {
		s1 := prompb.TimeSeries{Samples: []prompb.Sample{{Value: float64(i), Timestamp: 1_700_000_000_000}}}
		s2 := writev2.TimeSeries{Samples: []writev2.Sample{{Value: float64(i), Timestamp: 1_700_000_000_000}}}
		for _, l := range set {
			s1.Labels = append(s1.Labels, prompb.Label{Name: l[0], Value: l[1]})
			s2.LabelsRefs = append(s2.LabelsRefs, symbols.Symbolize(l[0]), symbols.Symbolize(l[1]))
		}
		q1.Timeseries, q2.Timeseries = append(q1.Timeseries, s1), append(q2.Timeseries, s2)
	}
	q2.Symbols = symbols.Symbols()
	marshal := q1.Marshal
	if v == v2 {
		marshal = q2.Marshal
	}
	body, err := marshal()
	require.NoError(tb, err)
	return body
}

// borderline returns labels that are plain, or miss it in one or two ways.
func borderline(r *rand.Rand) (set [][2]string) {
	for _, name := range []string{"Zone", "__name__", "__replica__", "cluster", "i", "id", "j\u00f6b"} {
		if r.IntN(2) == 0 || name == "__name__" && r.IntN(8) > 0 {
			set = append(set, [2]string{name, fmt.Sprint("v", r.IntN(3))})
		}
	}
	odd := []string{
		"", "\xff", "a\xc3", "\xa4", "\u20ac", "__replica__", "cluster",
		strings.Repeat("x", 110), strings.Repeat("x", 127), strings.Repeat("x", 128), strings.Repeat("x", 300),
		strings.Repeat("x", smallName-1), strings.Repeat("x", smallName), strings.Repeat("x", smallValue-1), strings.Repeat("x", smallValue),
		strings.Repeat("x", 200) + "\xc3", "\xa4" + strings.Repeat("x", 200), strings.Repeat("\u20ac", 60),
	}
	for len(set) > 0 && r.IntN(3) == 0 {
		switch i, j := r.IntN(len(set)), r.IntN(len(set)); r.IntN(4) {
		case 0:
			set[i], set[j] = set[j], set[i]
		case 1:
			set = slices.Insert(set, i, set[i])
		default:
			set[i][r.IntN(2)] = odd[r.IntN(len(odd))]
		}
	}
	return set
}

// The fast path for plain labels stores, forwards, deduplicates and rejects exactly what the general one does.
func FuzzPlainLabels(f *testing.F) {
	r := rand.New(rand.NewPCG(5, 5))
	for i := range 64 {
		sets := make([][][2]string, 12)
		if i < 16 {
			sets = make([][][2]string, 2000) // They fill more than one block of the Writer's memory.
		}
		for k := range sets {
			sets[k] = borderline(r)
		}
		v := []version{v1, v2}[i/8%2]
		f.Add(requestOf(f, v, sets), v == v2, uint8(i))
	}
	f.Fuzz(func(t *testing.T, body []byte, isV2 bool, setup uint8) {
		v := v1
		if isV2 {
			v = v2
		}
		want := writeBody(t, v, body, setup, func(d *decoder) ingest.Labeler { return general{d} })
		require.Equal(t, want, writeBody(t, v, body, setup, func(d *decoder) ingest.Labeler { return d }))
	})
}

// Whatever happens to one byte of a series' labels, the fast path gives up or reads the same labels as the general one.
func TestDamagedPlainLabels(t *testing.T) {
	s := prompb.TimeSeries{Labels: []prompb.Label{{Name: "a", Value: "bc"}, {Name: "id", Value: strings.Repeat("x", 130)}, {Name: "job", Value: "j"}}}
	intact, err := s.Marshal()
	require.NoError(t, err)

	damaged, dst := make([]byte, len(intact), 1024), make([]byte, 0, 1024)
	for at := range intact {
		for value := range 256 {
			copy(damaged, intact)
			damaged[at] = byte(value)
			got, ok := plain1(dst, damaged)
			if !ok {
				require.NotEqual(t, intact, damaged)
				continue
			}

			pairs, err := pairs1(nil, damaged)
			require.NoError(t, err)
			var want []byte
			for _, p := range pairs {
				want = series.AppendPair(want, p.Name, p.Value)
			}
			require.Equal(t, want, got, "byte %d is %#x", at, value)
		}
	}
}

// What Prometheus sends takes the fast path, also from an HA pair and with a long value.
func TestUsualLabelsArePlain(t *testing.T) {
	for _, v := range []version{v1, v2} {
		for setup := range uint8(2) {
			sets := make([][][2]string, 200)
			for i := range sets {
				sets[i] = slices.Insert(labelsOf(i), 1, [2]string{"__replica__", "a"})
				if i%10 == 0 {
					sets[i] = append(sets[i], [2]string{"zz_cgroup", strings.Repeat("x", 200)})
				}
			}
			source := &counted{}
			o := writeBody(t, v, requestOf(t, v, sets), setup, func(d *decoder) ingest.Labeler {
				source.decoder = d
				return source
			})
			require.Equal(t, len(sets), len(o.samples)+len(o.forwarded))
			require.Equal(t, setup == 0, strings.Contains(o.forwarded[0], "__replica__"))
			require.Equal(t, 1, source.calls, "only the first series, for which the Writer has no memory yet")
		}
	}
}

// BenchmarkRemoteSeries measures what the Writer spends on a sample that it passes to the Forwarder, including the decoder.
func BenchmarkRemoteSeries(b *testing.B) {
	for _, v := range []version{v1, v2} {
		for _, path := range []string{"general", "plain"} {
			b.Run(fmt.Sprintf("v%d/%s", v, path), func(b *testing.B) {
				bodies := corpus(b, v, 1, 100_000, inOrder(100_000), false)
				w, err := ingest.NewWriter(newStore(), ingest.Options{
					Elector: newEveryOther(b), Forwarder: &forwarder{isRemote: func(series.Fingerprint) bool { return true }, discard: true},
				})
				require.NoError(b, err)
				d := newDecoder()
				perSample(b, func(i int) {
					require.NoError(b, d.decode(v, bodies[i%len(bodies)]))
					if d.batch.Source = d; path == "general" {
						d.batch.Source = general{d}
					}
					_, err := w.Append(b.Context(), &d.batch)
					require.NoError(b, err)
				})
			})
		}
	}
}
