//go:build !race

package exposition

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// store is an ingest.Store that keeps the last frame.
type store struct {
	refs map[string]series.Ref
	sets []string
	err  error
	last []string
	meta int
}

func (s *store) Find(dst []series.Ref, sets []series.Labels) []series.Ref {
	for _, l := range sets {
		dst = append(dst, s.refs[l.String()])
	}
	return dst
}

func (s *store) Active() int { return len(s.refs) }

func (s *store) Refs(_ context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	for _, l := range sets {
		s.sets = append(s.sets, l.String())
		s.refs[l.String()] = series.Ref(len(s.sets))
		dst = append(dst, series.Ref(len(s.sets)))
	}
	return dst, nil
}

func (s *store) Append(_ context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	if s.err != nil {
		return nil, s.err
	}
	s.last, s.meta = nil, len(f.Metadata)
	for i, r := range f.Refs {
		s.last = append(s.last, s.sets[r-1]+" "+printFloat(f.Values[i]))
	}
	for _, h := range f.Histograms {
		s.last = append(s.last, s.sets[h.Ref-1]+" histogram")
	}
	for _, e := range f.Exemplars {
		s.last = append(s.last, s.sets[e.Ref-1]+" exemplar "+e.Labels.String())
	}
	return nil, nil
}

func newStore(t testing.TB) (*store, ingest.Appender) {
	s := &store{refs: map[string]series.Ref{}}
	limits, err := limit.New(limit.Options{ExemplarsPerRequest: 1, MetadataPerRequest: 1}, nil)
	require.NoError(t, err)
	w, err := ingest.NewWriter(s, ingest.Options{Guard: limits})
	require.NoError(t, err)
	return s, limits.Over(w)
}

// A batch can be appended again after an error, although the write path shortens it.
func TestBatchIsAppendedAgain(t *testing.T) {
	s, to := newStore(t)
	h := ingest.NewHasher()
	up, err := NewSeries(h, labels.FromStrings("__name__", "up", "job", "x"))
	require.NoError(t, err)
	size, err := NewSeries(h, labels.FromStrings("__name__", "size"))
	require.NoError(t, err)
	_, err = NewSeries(h, labels.FromStrings("job", "x"))
	require.Error(t, err)

	now := time.Now().UnixMilli()
	var b Batch
	require.True(t, b.Empty())
	b.Add(up, now, 1)
	b.Add(size, now, math.Float64frombits(value.StaleNaN))
	b.AddStart(up, now+1, now-5, 2)
	b.AddHistogram(size, now, 0, &histogram.Histogram{}, nil)
	b.AddExemplar(size, now, 1, series.FromStrings("trace_id", "1"))
	b.AddExemplar(up, now, 1, series.FromStrings("trace_id", "2"))
	b.AddMetadata(frame.Metadata{Metric: "up"}, frame.Metadata{Metric: "size"})
	require.Equal(t, 4, b.Len())
	require.Positive(t, b.Bytes())
	want := []string{
		`{__name__="up", job="x"} 1`, `{__name__="size"} 7ff0000000000002`, `{__name__="up", job="x"} 2`,
		`{__name__="size"} histogram`, `{__name__="size"} exemplar {trace_id="1"}`,
	}
	for _, fault := range []error{errors.New("disk is full"), nil, nil} {
		s.err = fault
		result, err := b.Append(t.Context(), to)
		if fault != nil {
			require.ErrorIs(t, err, fault)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, ingest.Counts{Samples: 3, Histograms: 1, Exemplars: 1, Metadata: 1}, result.Written)
		require.Equal(t, want, s.last)
		require.Equal(t, 1, s.meta)
	}
	b.Reset()
	require.True(t, b.Empty())
	b.Add(size, now, 5)
	_, err = b.Append(t.Context(), to)
	require.NoError(t, err)
	require.Equal(t, []string{`{__name__="size"} 5`}, s.last)
}

func TestBatchOfSamples(t *testing.T) {
	s, to := newStore(t)
	r := newReader(Rules{})
	got, err := r.Read([]byte("# TYPE a counter\na_total 1 # {id=\"1\"} 1\nb 2\n# EOF\n"), open1)
	require.NoError(t, err)
	var b Batch
	b.AddAll(got, time.Now().UnixMilli())
	result, err := b.Append(t.Context(), to)
	require.NoError(t, err)
	require.Equal(t, ingest.Counts{Samples: 2, Exemplars: 1, Metadata: 1}, result.Written)
	require.Equal(t, []string{`{__name__="a_total"} 1`, `{__name__="b"} 2`, `{__name__="a_total"} exemplar {id="1"}`}, s.last)
}
