package wire

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest"
)

// ends are both ends of a session, and a store that has what was sent.
type ends struct {
	t      *testing.T
	packer *Packer
	from   *storagetest.Oracle
	to     *storagetest.Oracle
	unpack *Unpacker
}

func newEnds(t *testing.T) *ends {
	return &ends{t, NewPacker(), storagetest.NewOracle(), storagetest.NewOracle(), NewUnpacker()}
}

func (e *ends) put(ls series.Labels, samples ...series.Sample) {
	refs, err := e.from.Refs(context.Background(), nil, []series.Labels{ls})
	require.NoError(e.t, err)
	f := &frame.Frame{}
	for _, s := range samples {
		if s.H != nil || s.FH != nil {
			f.Histograms = append(f.Histograms, frame.Histogram{Ref: refs[0], T: s.T, ST: s.ST, H: s.H, FH: s.FH})
			continue
		}
		f.Refs, f.Times, f.Values, f.Starts = append(f.Refs, refs[0]), append(f.Times, s.T), append(f.Values, s.V), append(f.Starts, s.ST)
	}
	rejected, err := e.from.Append(context.Background(), f)
	require.NoError(e.t, err)
	require.Empty(e.t, rejected)
}

// send sends a span, and returns how many series were defined.
func (e *ends) send(mint, maxt int64) (defined int) {
	before := len(e.unpack.Labels())
	set, err := e.from.Select(context.Background(), series.Selector{Mint: mint, Maxt: maxt})
	require.NoError(e.t, err)
	n := 0
	sent, err := e.packer.Pack(set, series.Span{Mint: mint, Maxt: maxt}, func(record []byte) error {
		f, err := e.unpack.Unpack(record)
		require.NoError(e.t, err)
		require.LessOrEqual(e.t, len(f.Refs), recordSamples)
		n += f.Samples()
		refs, err := e.to.Refs(context.Background(), nil, e.unpack.Labels())
		require.NoError(e.t, err)
		own := frame.Frame{Times: f.Times, Values: f.Values, Starts: f.Starts, Histograms: slices.Clone(f.Histograms)}
		for _, r := range f.Refs {
			own.Refs = append(own.Refs, refs[r.Index()])
		}
		for i := range own.Histograms {
			own.Histograms[i].Ref = refs[own.Histograms[i].Ref.Index()]
		}
		_, err = e.to.Append(context.Background(), &own)
		return err
	})
	require.NoError(e.t, err)
	require.Equal(e.t, n, sent)
	require.Equal(e.t, e.packer.Records(), e.unpack.Records())
	return len(e.unpack.Labels()) - before
}

// same requires that both stores have the same samples in a span.
func (e *ends) same(mint, maxt int64) {
	read := func(o *storagetest.Oracle) (all []string) {
		set, err := o.Select(context.Background(), series.Selector{Mint: mint, Maxt: maxt})
		require.NoError(e.t, err)
		for set.Next() {
			it := chunk.NewIterator(set.At().Chunks)
			for typ := it.Seek(mint); typ != chunkenc.ValNone && it.AtT() <= maxt; typ = it.Next() {
				s := it.Sample()
				text := fmt.Sprintf("%s %d %d %x", set.At().Labels, s.T, s.ST, math.Float64bits(s.V))
				if s.H != nil {
					text += s.H.String()
				}
				if s.FH != nil {
					text += s.FH.String()
				}
				all = append(all, text)
			}
			require.NoError(e.t, it.Err())
		}
		return all
	}
	want := read(e.from)
	require.NotEmpty(e.t, want)
	require.Equal(e.t, want, read(e.to))
}

func TestSamplesOfAllKinds(t *testing.T) {
	e, rng := newEnds(t), rand.New(rand.NewPCG(1, 1))
	labels := func(i int) series.Labels { return series.FromStrings("__name__", "m", "i", fmt.Sprint(i)) }
	for i := range 300 {
		for at := int64(i % 7); at < 1000; at += int64(10 + i%3) {
			s := series.Sample{T: at, V: float64(rng.IntN(1000)) / 100}
			switch {
			case i%50 == 1:
				s.ST = at - 5
			case i%50 == 2:
				s = series.Sample{T: at, H: storagetest.Histogram(map[int]int64{1: at, 3: 2}, 1, float64(at))}
			case i%50 == 3 && at%2 == 0:
				s.V = math.Float64frombits(value.StaleNaN)
			case i%50 == 4:
				s.V = rng.Float64()
			}
			e.put(labels(i), s)
		}
	}
	require.Equal(t, 300, e.send(500, 599))
	e.same(500, 599)
	require.Zero(t, e.send(600, 700), "labels are sent once")
	e.put(labels(1000), series.Sample{T: 250, V: 1})
	require.Equal(t, 1, e.send(0, 499), "older ones may follow, and new series")
	e.same(0, 700)
}

// TestMuch has more samples and labels than fit in a record.
func TestMuch(t *testing.T) {
	e := newEnds(t)
	long := make([]byte, 1000)
	for i := range long {
		long[i] = 'x'
	}
	samples := make([]series.Sample, 15)
	for at := range samples {
		samples[at] = series.Sample{T: int64(at), V: float64(at)}
	}
	for i := range 1200 {
		e.put(series.FromStrings("__name__", "m", "i", fmt.Sprint(i), "long", string(long)), samples...)
	}
	e.send(0, 14)
	require.GreaterOrEqual(t, e.unpack.Records(), uint64(3))
	e.same(0, 14)
}

// TestExemplars are sent with the numbers of their series, and metadata with none.
func TestExemplars(t *testing.T) {
	e := newEnds(t)
	known, unknown := series.FromStrings("__name__", "a"), series.FromStrings("__name__", "b")
	e.put(known, series.Sample{T: 1, V: 1})
	e.send(1, 1)
	x := frame.Exemplar{T: 1, V: 2, Labels: series.FromStrings("trace_id", "x")}
	metadata := []frame.Metadata{{Metric: "a", Type: "gauge", Help: "Something."}}
	var got []frame.Frame
	take := func(record []byte) error {
		f, err := e.unpack.Unpack(record)
		require.NoError(t, err)
		got = append(got, frame.Frame{Exemplars: slices.Clone(f.Exemplars), Metadata: slices.Clone(f.Metadata)})
		return nil
	}
	require.NoError(t, e.packer.Exemplars([]frame.ExemplarSeries{{Labels: unknown, Exemplars: []frame.Exemplar{x}}}, take))
	require.Empty(t, got)
	require.NoError(t, e.packer.Exemplars([]frame.ExemplarSeries{{Labels: known, Exemplars: []frame.Exemplar{x}}}, take))
	require.Len(t, got, 1)
	require.Equal(t, known, e.unpack.Labels()[got[0].Exemplars[0].Ref.Index()])
	require.Equal(t, x.Labels, got[0].Exemplars[0].Labels)
	require.NoError(t, e.packer.Metadata(metadata, take))
	require.Equal(t, metadata, got[1].Metadata)
	e.put(known, series.Sample{T: 2, V: 1})
	e.send(2, 2)
	e.same(1, 2)
}

func TestLostRecord(t *testing.T) {
	e := newEnds(t)
	e.put(series.FromStrings("__name__", "a"), series.Sample{T: 1, V: 1}, series.Sample{T: 2, V: 2})
	records := [][]byte{}
	for at := range int64(2) {
		set, err := e.from.Select(context.Background(), series.Selector{Mint: at + 1, Maxt: at + 1})
		require.NoError(t, err)
		_, err = e.packer.Pack(set, series.Span{Mint: at + 1, Maxt: at + 1}, func(r []byte) error {
			records = append(records, slices.Clone(r))
			return nil
		})
		require.NoError(t, err)
	}
	require.Len(t, records, 2)
	_, err := e.unpack.Unpack(records[1])
	require.Error(t, err)
}
