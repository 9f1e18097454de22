//go:build !race

package exposition

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
)

// Two texts have the same pattern only if the reader finds the same series in them, and then the values are the same, too.
func TestPatterns(t *testing.T) {
	for _, contentType := range []string{text0, proto1} {
		taken, refused, missed := 0, 0, 0
		for seed := range uint64(60) {
			rng := rand.New(rand.NewPCG(seed, 11))
			s := &protoSource{source: &source{rng: rng, faults: seed%4 == 0}}
			r := NewReader(ingest.NewHasher(), &Rules{})
			for range 4 {
				s.families, s.all = append(s.families, s.family()), append(s.all, s.protoFamily())
			}
			scanner := Scanner{Hasher: r.hasher, Parser: r.rules.Parser, MaxValues: math.MaxInt32}
			scan := map[string]func([]byte, []float64) (uint64, []float64, bool){text0: scanner.ScanText, proto1: scanner.ScanProtobuf}[contentType]
			var previous *uint64 // the pattern of the last text, if the reader has found only plain floats in it
			for i := range 80 {
				s.changeProto()
				if s.chance(4) {
					s.change()
				}
				body := []byte(s.text())
				if contentType == proto1 {
					body = s.body(t)
				}
				pattern, values, scanned := scan(body, []float64{-5})
				samples, err := r.Read(body, contentType)
				switch same := err == nil && samples.Same && len(samples.Metadata) == 0 && len(body) > 0; {
				case scanned && previous != nil && pattern == *previous && len(body) > 0:
					taken++
					require.True(t, same, "seed %d, text %d\n%s", seed, i, body)
					require.Equal(t, fmt.Sprint(append([]float64{-5}, samples.Values...)), fmt.Sprint(values))
					require.Empty(t, samples.Times)
					require.Empty(t, samples.Histograms)
				case same && previous != nil:
					missed++ // Comments may have changed.
				default:
					refused++
				}

				previous = nil
				if scanned && err == nil && len(samples.Values) == len(values)-1 && len(samples.Times)+len(samples.Histograms) == 0 {
					previous = &pattern
				}
			}
		}
		require.Greater(t, taken, 200)
		require.Greater(t, refused, 200)
		require.Less(t, 5*missed, taken)
	}
}

// A batch may have columns between other series. A column knows the references and labels of its series.
func TestColumns(t *testing.T) {
	s, to := newStore(t)
	h := ingest.NewHasher()
	var all []*Series
	for i := range 7 {
		one, err := NewSeries(h, labels.FromStrings("__name__", fmt.Sprint("s", i), "job", "x"))
		require.NoError(t, err)
		all = append(all, one)
	}
	first, second := NewColumn(all[1:3]), NewColumn(all[4:6])
	require.Equal(t, 2, first.Len())
	now := time.Now().UnixMilli()
	var b Batch
	b.Add(all[0], now, 0)
	b.AddColumn(first, []float64{1, 2}, now)
	b.Add(all[3], now, 3)
	b.AddColumn(second, []float64{4, 5}, now)
	b.Add(all[6], now, 6)
	var want []string
	for i := range all {
		want = append(want, fmt.Sprintf(`{__name__="s%d", job="x"} %d`, i, i))
	}
	s.err = errors.New("disk is full")
	_, err := b.Append(t.Context(), to)
	require.ErrorIs(t, err, s.err)
	s.err = nil
	_, err = b.Append(t.Context(), to)
	require.NoError(t, err)
	require.Equal(t, want, s.last)
	b.Reset()
	require.True(t, b.Empty())

	// A column and its series keep the references that the Writer has found.
	require.NotContains(t, first.refs, 0)
	for i, one := range first.Series() {
		require.Equal(t, all[i+1].Key, one.Key)
		require.Equal(t, all[i+1].Labels(), one.Labels())
		require.Equal(t, first.refs[i], one.known(first.refsOf))
	}
	again := NewColumn(first.Series())
	require.Equal(t, first, again)
	s.refs = nil
	b.AddColumn(again, []float64{7, math.NaN()}, now+1)
	_, err = b.Append(t.Context(), to)
	require.NoError(t, err)
	require.Equal(t, []string{`{__name__="s1", job="x"} 7`, `{__name__="s2", job="x"} ` + printFloat(math.NaN())}, s.last)
}
