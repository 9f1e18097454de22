package ruler

import (
	"context"
	"fmt"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
	storedseries "github.com/barograph-db/barograph/storage/series"
)

// recorded returns the samples and the series of a recording rule.
func (e *evaluation) recorded(r *rules.Rule, vector promql.Vector) ([]Sample, seriesSet, error) {
	if e.group.Limit > 0 && len(vector) > e.group.Limit {
		return nil, seriesSet{}, fmt.Errorf("exceeded limit of %d with %d series", e.group.Limit, len(vector))
	}

	before, bytes := e.before.series[r.ID], recordedBytes(r, e.scope(), vector)
	if err := e.account.grow(e.user, bytes-before.bytes); err != nil {
		return nil, seriesSet{}, fmt.Errorf("not enough memory to record %d series of %d bytes in all: %w", len(vector), bytes, err)
	}

	samples := make([]Sample, len(vector))
	b := labels.NewBuilder(labels.EmptyLabels())
	for i, s := range vector {
		b.Reset(s.Metric)
		b.Set(model.MetricNameLabel, r.Name).Del(storedseries.TemporalityLabel) // Resampled deltas do not add up.
		r.Labels.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
		ls, err := e.scope().ForceLabels(b.Labels())
		if err != nil {
			return nil, seriesSet{}, outOfScope("series", ls, err)
		}
		if known, ok := before.all[ls]; ok { // Both sets exist until the evaluation is committed.
			ls = known
		}
		samples[i] = Sample{Labels: ls, At: e.queryTime(), Value: s.F, Histogram: s.H}
	}
	series := seriesOf(samples)
	series.bytes = bytes
	if len(series.all) < len(samples) {
		return nil, seriesSet{}, errSameSeries
	}
	return samples, series, nil
}

// alerting turns the result of an expression into alerts, and into the samples that expose them. lacking is an error of
// annotations, which does not keep alerts from firing.
func (e *evaluation) alerting(ctx context.Context, res *result, vector promql.Vector) (lacking, err error) {
	r := res.rule
	found, lacking := e.expand.Found(ctx, &e.held, r, e.at, vector)
	switch {
	case ctx.Err() != nil:
		return nil, &TemporaryError{Err: ctx.Err()} // Templates may have been interrupted.
	case found == nil && lacking != nil:
		return nil, lacking
	}
	if err := confine(e.scope(), found); err != nil {
		return nil, err
	}
	before := e.prior(r)
	if e.continuesOf(r.ID) != 0 && r.For > 0 && len(found) > 0 && len(before) == 0 {
		if before, err = e.inherited(ctx, r, found); err != nil {
			return nil, err
		}
	}
	step := alert.Rule{
		For: r.For, KeepFiringFor: r.KeepFiringFor, Limit: e.group.Limit, Away: e.coverage.away,
		Hold: e.coverage.hold, HoldBefore: e.coverage.holdBefore, HoldFiring: e.coverage.backlog || res.held,
	}
	current := found
	if e.coverage.readsMissing(r) {
		step.HoldFiring, step.HoldBefore = true, lastEnd(e.outages())
		current = withoutEarlier(found, before, step.HoldBefore)
	}
	if e.opts.Sites.Paired() {
		res.found = current
	}
	if res.alerts, err = alert.Step(step, e.at, current, before); err != nil {
		return nil, err
	}
	if err := e.resume(ctx, r, step, vector, found, res.alerts); err != nil { // The next evaluation tries again.
		e.opts.Logger.Debug("Could not look for an earlier start of pending alerts", "group", e.group.Key.String(), "rule", rules.Shorten(r.Name), "err", err)
	}
	res.samples = e.alertSamples(r, res.alerts)
	for _, s := range res.samples { // They have labels that the alerts lack.
		if _, err := e.scope().ForceLabels(s.Labels); err != nil {
			return nil, outOfScope("series", s.Labels, err)
		}
	}
	res.series = seriesOf(res.samples)
	return lacking, nil
}

// inherited returns the alerts of a rule as the cluster had them from which this one has taken over, or was restored.
func (e *evaluation) inherited(ctx context.Context, r *rules.Rule, found []alert.Found) ([]*alert.Alert, error) {
	until := e.continuesOf(r.ID)
	vector, err := e.opts.Queries.Query(ctx, alert.ForSeries(r.Name), until)
	if err != nil {
		return nil, err
	}
	since := make([]alert.Sample, len(vector))
	for i, s := range vector {
		since[i] = alert.Sample{Labels: s.Metric, Value: s.F}
	}
	step := alert.Rule{Away: e.coverage.away}
	return step.Continue(r.Name, r.Labels, found, since, until, e.at), nil
}

// alertSamples returns the samples that expose the alerts of a rule.
func (e *evaluation) alertSamples(r *rules.Rule, alerts []*alert.Alert) []Sample {
	all := alert.Samples(r.Name, r.Labels, alerts)
	samples := make([]Sample, len(all))
	for i, s := range all {
		samples[i] = Sample{Labels: s.Labels, At: e.queryTime(), Value: s.Value}
	}
	return samples
}

func (e *evaluation) sending() alert.Sending {
	return alert.Sending{At: e.at, Now: e.opts.Clock.Now().UnixMilli(), Interval: e.group.Interval, Resend: e.opts.Resend}
}

// notices converts alerts to messages.
func (r *Ruler) notices(g *rules.Group, rule *rules.Rule, alerts []*alert.Alert) []Notice {
	out := make([]Notice, len(alerts))
	allRegions := len(alerts) > 0 && r.readsAllRegions(g, rule)
	for i, a := range alerts {
		out[i] = Notice{
			Labels: a.Labels, Annotations: a.Annotations, StartsAt: a.FiredAt, EndsAt: a.ValidUntil,
			Expr: rule.Query(), LinkID: LinkID(g.Owner, a.Labels), AllRegions: allRegions,
		}
		if a.ResolvedAt != 0 {
			out[i].EndsAt = a.ResolvedAt
		}
	}
	return out
}
