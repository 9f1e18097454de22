package scrapereference

import (
	"context"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
)

// recorder stores the samples of Prometheus' scrape package. It rejects the same samples as a TSDB that accepts samples
// out of order.
type recorder struct {
	mu     sync.Mutex
	refs   map[string]storage.SeriesRef
	series []*recorded // reference n has its series at n-1
}

// recorded is a series.
type recorded struct {
	labels    labels.Labels
	samples   []sample
	exemplars []exemplar.Exemplar
}

func newRecorder() *recorder { return &recorder{refs: map[string]storage.SeriesRef{}} }

// AppenderV2 implements storage.AppendableV2.
func (r *recorder) AppenderV2(context.Context) storage.AppenderV2 { return &transaction{to: r} }

// all returns the samples of all series.
func (r *recorder) all() []sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []sample
	for _, s := range r.series {
		all = append(all, s.samples...)
	}
	return all
}

// transaction has samples that are stored together.
type transaction struct {
	to      *recorder
	pending []func()
}

// Append implements storage.AppenderV2.
func (x *transaction) Append(ref storage.SeriesRef, ls labels.Labels, _, t int64, v float64, h *histogram.Histogram, fh *histogram.FloatHistogram, o storage.AppendV2Options) (storage.SeriesRef, error) {
	x.to.mu.Lock()
	defer x.to.mu.Unlock()
	if ref == 0 {
		ref = x.to.refs[ls.String()]
	}
	if ref == 0 {
		x.to.series = append(x.to.series, &recorded{labels: ls.Copy()})
		ref = storage.SeriesRef(len(x.to.series))
		x.to.refs[ls.String()] = ref
	}
	s := x.to.series[ref-1]
	if h != nil {
		fh = h.ToFloat(nil)
	}
	added := sample{labels: s.labels, t: t, value: valueOf(v, fh)}
	if _, err := s.takes(added, o.RejectOutOfOrder); err != nil {
		return ref, err
	}
	exemplars := slices.Clone(o.Exemplars)
	x.pending = append(x.pending, func() {
		if isNew, _ := s.takes(added, o.RejectOutOfOrder); isNew { // Another sample of the transaction may have this timestamp.
			s.samples = append(s.samples, added)
		}
		s.exemplars = append(s.exemplars, exemplars...)
	})
	return ref, nil
}

// takes reports whether a sample is new to the series, or returns the reason why it is rejected.
func (s *recorded) takes(added sample, inOrder bool) (isNew bool, err error) {
	if len(s.samples) == 0 {
		return true, nil
	}
	switch last := s.samples[len(s.samples)-1]; {
	case last.t == added.t && last.value != added.value:
		return false, storage.ErrDuplicateSampleForTimestamp
	case last.t > added.t && inOrder:
		return false, storage.ErrOutOfOrderSample
	default:
		return last.t != added.t, nil
	}
}

// Commit implements storage.AppenderTransaction.
func (x *transaction) Commit() error {
	x.to.mu.Lock()
	defer x.to.mu.Unlock()
	for _, add := range x.pending {
		add()
	}
	return nil
}

// Rollback implements storage.AppenderTransaction.
func (*transaction) Rollback() error { return nil }
