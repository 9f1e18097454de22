package dirimport

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/promdata"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// alertStateMetric has the time since when each alert is active.
	alertStateMetric = "ALERTS_FOR_STATE"
	// alertStateRange is how much of it is sent first. The ruler does not use older samples.
	alertStateRange = time.Hour
	// defaultEvaluationInterval is assumed for an alert with a single sample.
	defaultEvaluationInterval = time.Minute
	// shutdownTime is how long Prometheus may go on scraping after its last evaluation of rules.
	shutdownTime = 15 * time.Second
)

// alertState is a series of alertStateMetric.
type alertState struct {
	labels  series.Labels
	samples []alertSample // by time
}

// alertSample is smaller than a series.Sample.
type alertSample struct {
	t int64
	v float64
}

// sendAlertStates sends the last hour of ALERTS_FOR_STATE, so that pending alerts get their start without waiting for
// the rest of the import. It ignores corrupt data and rejected samples: the rest of the import reports them.
func (im *importer) sendAlertStates(ctx context.Context, data *promdata.Dir) error {
	states, end, err := im.readAlertStates(ctx, data)
	// An hour that the server downsamples is too old for the ruler, and must not arrive in two parts.
	if start := end - alertStateRange.Milliseconds(); err != nil || end > im.span.Maxt || start < max(im.span.Mint, im.target.OldestRaw) {
		return err
	}
	w := newRemoteWriter(ctx, im.Server)
	// The last samples go first: without its stale marker, a resolved alert would look active for a moment.
	for _, last := range []bool{true, false} {
		for _, s := range states {
			part := s.samples[:len(s.samples)-1]
			if last {
				part = s.samples[len(part):]
			}
			err := w.addSamples(s.labels, func(yield func(series.Sample) bool) {
				for _, one := range part {
					if !yield(series.Sample{T: one.t, V: one.v}) {
						return
					}
				}
			})
			if err != nil {
				return err
			}
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// readAlertStates returns the series of ALERTS_FOR_STATE with their samples in the last hour of a Prometheus. That hour
// ends with its last scrape or evaluation; other series may have timestamps of other clocks.
func (im *importer) readAlertStates(ctx context.Context, data *promdata.Dir) (states []*alertState, end int64, _ error) {
	r, err := data.NewReader(ctx, promdata.Options{Metrics: []string{alertStateMetric, "up"}, Relabel: im.relabelPrometheus(ctx), ExportLabels: im.ExportLabels})
	if err != nil {
		return nil, 0, err
	}
	defer r.Close()
	var newest int64
	for _, e := range r.Extents() {
		newest = max(newest, e.Span.Maxt)
	}
	// A block may end up to two hours after its last sample.
	recent := series.Span{Mint: newest - (alertStateRange + 2*time.Hour).Milliseconds(), Maxt: newest}
	err = merge(im.inputs(r.Read(ctx, recent)), im.mixed, func(s chunk.Series) error {
		for _, c := range s.Chunks {
			end = max(end, c.MaxT)
		}
		if string(s.Labels.Get(model.MetricNameLabel)) != alertStateMetric {
			return nil
		}
		state := &alertState{labels: s.Labels}
		for it := chunk.NewIterator(s.Chunks); it.Next() == chunkenc.ValFloat; {
			t, v := it.At()
			state.samples = append(state.samples, alertSample{t, v})
		}
		states = append(states, state)
		return nil
	})
	return slices.DeleteFunc(states, func(s *alertState) bool {
		s.finish(end)
		return len(s.samples) == 0
	}), end, err
}

// finish keeps the samples of the hour before end. Prometheus writes no stale marker for an alert that is resolved while
// it restarts. If the samples stop earlier than Prometheus did, finish adds the marker after end, where it changes no result
// that Prometheus has returned.
func (s *alertState) finish(end int64) {
	s.samples = slices.DeleteFunc(s.samples, func(one alertSample) bool { return one.t < end-alertStateRange.Milliseconds() })
	n := len(s.samples)
	if n == 0 || value.IsStaleNaN(s.samples[n-1].v) {
		return
	}
	interval := defaultEvaluationInterval.Milliseconds()
	for i := 1; i < n; i++ {
		if step := s.samples[i].t - s.samples[i-1].t; i == 1 || step < interval {
			interval = step
		}
	}
	if end-s.samples[n-1].t > 2*interval+shutdownTime.Milliseconds() {
		s.samples = append(s.samples, alertSample{end + 1, math.Float64frombits(value.StaleNaN)})
	}
}
