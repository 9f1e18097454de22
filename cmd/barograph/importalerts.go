package main

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/barograph-db/barograph/cmd/barograph/promdata"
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
	labels  labels.Labels
	samples []alertSample // by time
}

// alertSample is smaller than a series.Sample.
type alertSample struct {
	t int64
	v float64
}

// sendAlertStates sends the last hour of ALERTS_FOR_STATE, so that pending alerts get their start without waiting for
// the rest of the import. It ignores corrupt data and rejected samples: the rest of the import reports them.
func sendAlertStates(ctx context.Context, node *rulesNode, data *promdata.Dir) error {
	states := readAlertStates(ctx, data)
	i := &storeImport{node: node, symbols: writev2.NewSymbolTable(), progress: &progress{}}
	// The last samples go first: without its stale marker, a resolved alert would look active for a moment.
	for _, last := range []bool{true, false} {
		for _, s := range states {
			part := s.samples[:len(s.samples)-1]
			if last {
				part = s.samples[len(part):]
			}
			err := i.add(ctx, func() []uint32 { return i.symbols.SymbolizeLabels(asScraped(s.labels), nil) }, func(yield func(series.Sample) bool) {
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
		if err := i.write(ctx); err != nil {
			return err
		}
	}
	return nil
}

// readAlertStates returns the series of ALERTS_FOR_STATE with their samples in the last hour of a Prometheus. That hour
// ends with its last scrape or evaluation; other series may have timestamps of other clocks.
func readAlertStates(ctx context.Context, data *promdata.Dir) []*alertState {
	var (
		states   []*alertState
		byLabels = map[string]*alertState{}
		end      int64
	)
	_ = data.ReadRecent(ctx, alertStateRange, []string{alertStateMetric, "up"}, func(ls labels.Labels, samples iter.Seq[series.Sample]) error {
		var s *alertState
		if ls.Get(model.MetricNameLabel) == alertStateMetric {
			key := string(ls.Bytes(nil))
			if s = byLabels[key]; s == nil {
				s = &alertState{labels: ls}
				byLabels[key], states = s, append(states, s)
			}
		}
		for one := range samples {
			end = max(end, one.T)
			if s != nil && one.Kind() == series.Float {
				s.samples = append(s.samples, alertSample{one.T, one.V})
			}
		}
		return nil
	})
	return slices.DeleteFunc(states, func(s *alertState) bool {
		s.finish(end)
		return len(s.samples) == 0
	})
}

// finish keeps the samples of the hour before end. Prometheus writes no stale marker for an alert that is resolved while
// it restarts. If the samples stop earlier than Prometheus did, finish adds the marker after end, where it changes no result
// that Prometheus has returned.
func (s *alertState) finish(end int64) {
	s.samples = slices.DeleteFunc(s.samples, func(one alertSample) bool { return one.t < end-alertStateRange.Milliseconds() })
	slices.SortStableFunc(s.samples, func(a, b alertSample) int { return cmp.Compare(a.t, b.t) })
	s.samples = slices.CompactFunc(s.samples, func(a, b alertSample) bool { return a.t == b.t })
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
