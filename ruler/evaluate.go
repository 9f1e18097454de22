package ruler

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
	storedseries "github.com/barograph-db/barograph/storage/series"
)

var (
	errSameSeries = errors.New("vector contains metrics with the same labelset after applying rule labels")
	staleMarker   = math.Float64frombits(value.StaleNaN)
)

// evaluation is the evaluation of a group at a timestamp.
//
// Rules see what earlier rules of the group have written. But a rule's samples are written only when a later rule may read
// them or the group ends, together with those of other rules: a write costs about the same for one sample and for a hundred.
// Alerts count as soon as a write of their samples was tried, whether it succeeded or not, since their state is in the
// ledger and not in these samples.
type evaluation struct {
	*Ruler
	group    *rules.Group
	counts   *groupMetrics
	expand   *alert.Expander
	at       int64
	since    int64 // time after which the group's timestamps begin
	coverage ruleCoverage
	user     *scope.User // the group's owner; nil if it has none
	before   memory
	// continues is the time up to which another cluster has evaluated the group before; 0 if none has.
	continues int64
	// inherits is set if the rules only take over the alerts of that cluster.
	inherits bool
	// makesUp is set for a timestamp that an active site has skipped.
	makesUp bool
	// replaced has the outputs in which new rules of the group replace removed ones.
	replaced map[output]*replacement

	// held counts the labels and annotations of all alerts. Whoever has called run releases it.
	held alert.Memory
	// account counts the series of recording rules, which outlive the evaluation.
	account *seriesAccount

	waiting []result
	waits   int             // number of these samples
	names   map[string]bool // their metric names

	after   memory
	due     map[rules.ID][]Notice
	out     ledger.Evaluated
	samples int
	until   time.Time // deadline of retries
	// missingRegion is the last error of a rule that lacked a region.
	missingRegion error
	// writeFailed is set if samples were given up after a temporary error.
	writeFailed bool

	share   chan struct{} // see Ruler.share
	inside  bool          // it has a turn
	entered time.Duration // reading of the node's busy clock at the start of the turn
	gaveWay bool          // see giveWay
}

// result is the result of a rule.
type result struct {
	rule    *rules.Rule
	place   int      // index of the rule, in the group and in out.Rules
	samples []Sample // including stale markers of series that ended
	series  seriesSet
	alerts  []*alert.Alert // of an alerting rule
	found   []alert.Found  // by its expression; only an active site keeps them
	lacked  ledger.Lack
	whole   bool // the rule has a result, even if parts of it failed
}

// retryBackoff is the delay before a failed query, write or proposal is retried.
var retryBackoff = backoff.Policy{Initial: 250 * time.Millisecond, Max: 5 * time.Second}

// maxWaiting limits the samples that wait to be written; the samples of a single rule may exceed it.
const maxWaiting = 5000

// run evaluates the rules in order.
func (e *evaluation) run(ctx context.Context) {
	began := time.Now()
	e.until, e.held.Account = began.Add(e.opts.Patience), e.opts.Memory(ctx, false)
	e.after = memory{alerts: map[rules.ID][]*alert.Alert{}, series: map[rules.ID]seriesSet{}, unwritten: map[rules.ID]bool{}}
	e.after.continues = map[rules.ID]int64{}
	e.due = map[rules.ID][]Notice{}
	e.names = map[string]bool{}
	e.out.Rules = make([]ledger.Report, 0, len(e.group.Rules))
	for i := range e.group.Rules {
		r := &e.group.Rules[i]
		if e.inherits {
			e.inherit(ctx, r)
			continue
		}
		if e.out.Paused {
			e.skip(r)
			continue
		}
		if r.Reads(e.names) {
			e.write(ctx)
		}
		e.rule(ctx, r)
	}
	e.write(ctx)
	e.out.At, e.out.Began = e.at, began.UnixMilli()
	e.out.Seconds = time.Since(began).Seconds()
}

// release gives back the memory of an evaluation that was committed or abandoned.
func (e *evaluation) release() { e.held.ShrinkTo(0) }

// slots returns the semaphore of the turns for this kind of group.
func (e *evaluation) slots() chan struct{} {
	if e.group.Mode.IsGlobal() {
		return e.globalTurns
	}
	return e.turns
}

// enter waits for a turn, and returns false when ctx has ended. During its turn a local group counts on the busy clock. A
// global one has no cost, since it mostly waits for links, and a slow link is no reason to move groups between nodes.
func (e *evaluation) enter(ctx context.Context) bool {
	if e.share != nil {
		select {
		case e.share <- struct{}{}:
		case <-ctx.Done():
			return false
		}
	}
	select {
	case e.slots() <- struct{}{}:
	case <-ctx.Done():
		e.returnShare()
		return false
	}
	if e.inside = true; !e.group.Mode.IsGlobal() {
		e.entered = e.busy.add(1)
	}
	return true
}

// leave ends the turn, if there is one.
func (e *evaluation) leave() {
	if e.inside {
		if !e.group.Mode.IsGlobal() {
			e.out.Cost += (e.busy.add(-1) - e.entered).Seconds()
		}
		e.inside = false
		<-e.slots()
		e.returnShare()
	}
}

func (e *evaluation) returnShare() {
	if e.share != nil {
		<-e.share
	}
}

// rule evaluates one rule.
func (e *evaluation) rule(ctx context.Context, r *rules.Rule) {
	began := time.Now()
	e.after.alerts[r.ID], e.after.series[r.ID] = e.before.alerts[r.ID], e.before.series[r.ID]
	if !e.coverage.has(r) {
		report := ledger.Report{ID: r.ID, Lacked: e.coverage.lackIfLeft(r)}
		e.continueLater(&report)
		e.out.Rules = append(e.out.Rules, report)
		e.tell(r, alert.Unknown(e.at, e.prior(r)), nil)
		return
	}
	res, held := result{rule: r, place: len(e.out.Rules)}, e.held.Held()
	ctx, misreads := watchDeltas(ctx)
	missing, err := e.blocked(ctx, res.place)
	if err == nil {
		err = e.patiently(ctx, e.until, func(ctx context.Context) error {
			res = result{rule: r, place: res.place}
			e.held.ShrinkTo(held)

			// This collects the coverage of the expression, and of the queries in templates.
			ctx = coverage.Begin(ctx, coverage.Rule)
			err := e.find(ctx, &res)
			res.lacked = ledger.LackOf(coverage.Of(ctx))
			return err
		})
	}
	if missesRegion(err) && !res.whole {
		missing, e.missingRegion = ledger.MissingRegion, err
	}
	report := ledger.Report{ID: r.ID, Seconds: time.Since(began).Seconds(), ReadsDeltas: misreads.Load(), Lacked: res.lacked}
	if missing != "" {
		report.Missing = missing
		e.continueLater(&report)
	}
	e.counts.evaluations.Inc()
	e.metrics.duration.Observe(report.Seconds)
	e.out.Rules = append(e.out.Rules, report)
	if err != nil {
		e.failed(ctx, res.place, err)
	}
	if !res.whole { // Its alerts keep their state, but Alertmanagers would treat them as resolved after a while.
		e.held.ShrinkTo(held)
		e.tell(r, alert.Unknown(e.at, e.prior(r)), nil)
		return
	}
	e.waiting = append(e.waiting, res)
	if len(res.samples) == 0 {
		return
	}
	if r.Kind == rules.Alerting {
		e.names[alert.SeriesName], e.names[alert.ForSeriesName] = true, true
	} else {
		e.names[r.Name] = true
	}
	if e.waits += len(res.samples); e.waits > maxWaiting {
		e.write(ctx)
	}
}

// patiently retries temporary errors until a deadline. Between attempts other evaluations have the turn.
func (e *evaluation) patiently(ctx context.Context, until time.Time, try func(context.Context) error) error {
	for failures := 1; ; failures++ {
		err := e.once(ctx, try)
		wait := retryBackoff.Delay(failures)
		regionTimedOut := missesRegion(err) && e.opts.Clock.Until(e.regionDeadline()) < wait
		if !passes(err) || time.Until(until) < wait || regionTimedOut {
			return err
		}
		e.leave()
		if !backoff.Sleep(ctx, wait) || !e.enter(ctx) {
			return err
		}
		e.metrics.retries.Inc()
	}
}

func (e *evaluation) once(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, e.opts.Timeout)
	defer cancel()
	return try(ctx)
}

// passes reports whether an error is temporary.
func passes(err error) bool {
	var passing *Passing
	return errors.As(err, &passing) || missesRegion(err)
}

// failed reports an error of a rule, which may have several.
func (e *evaluation) failed(ctx context.Context, rule int, err error) {
	report := &e.out.Rules[rule]
	if report.Err != "" {
		report.Err += "; "
	} else if ctx.Err() == nil {
		e.counts.failures.Inc()
	}
	report.Err += err.Error()
	if ctx.Err() == nil && !e.wasMissing(report, rule) {
		e.opts.Logger.Warn("Rule evaluation failed", "group", e.group.Key.String(), "rule", e.group.Rules[rule].Name,
			"at", time.UnixMilli(e.at).UTC(), "err", err)
	}
}

// find evaluates a rule's expression and stores its result in res. The result may be usable despite an error: alerts whose
// annotations failed still fire.
func (e *evaluation) find(ctx context.Context, res *result) error {
	r := res.rule
	vector, err := e.queryOf(e.group)(ctx, r.Query(), e.looks())
	var lacking error
	switch {
	case err != nil:
		return err
	case r.Kind == rules.Alerting && len(vector) > e.opts.MaxAlerts:
		return e.tooManyAlerts(vector)
	case r.Kind == rules.Alerting:
		lacking, err = e.alerting(ctx, res, vector)
	default:
		res.samples, res.series, err = e.recorded(r, vector)
	}
	if err != nil {
		return err
	}
	for ls := range e.before.series[r.ID].all {
		if _, ok := res.series.all[ls]; !ok && e.scope().Contains(ls.Get) {
			res.samples = append(res.samples, Sample{Labels: ls, At: e.looks(), Value: staleMarker})
		}
	}
	if err := e.omitMerged(ctx, res); err != nil {
		return err
	}
	res.whole = true
	return lacking
}

func (r *Ruler) tooManyAlerts(vector promql.Vector) error {
	return fmt.Errorf("exceeded the limit of %d series for an alerting rule with %d series", r.opts.MaxAlerts, len(vector))
}

// write writes the waiting samples: all at once, or, if some are rejected, rule by rule.
func (e *evaluation) write(ctx context.Context) {
	waiting := e.waiting
	e.endReplaced(ctx, waiting)

	all := make([]Sample, 0, e.waits)
	e.waiting, e.waits = nil, 0
	clear(e.names)
	for i := range waiting {
		all = append(all, waiting[i].samples...)
	}
	together := len(waiting) > 1 && e.once(ctx, func(ctx context.Context) error { return e.append(ctx, all) }) == nil
	for i := range waiting {
		res := &waiting[i]
		if !together {
			if err := e.writeOne(ctx, res); err != nil {
				e.failed(ctx, res.place, err)
				e.tell(res.rule, res.alerts, res.found)
				continue
			}
		}
		e.settle(res)
	}
}

// writeOne writes the samples of one rule. Alerts are sent whether their samples can be written or not. They wait for
// retries, so that a failover leaves no hole in ALERTS, but not if the rule's previous samples could not be written either.
func (e *evaluation) writeOne(ctx context.Context, res *result) error {
	id, until := res.rule.ID, e.until
	if e.before.unwritten[id] {
		until = time.Time{}
	}
	err := e.patiently(ctx, until, func(ctx context.Context) error { return e.append(ctx, res.samples) })
	e.writeFailed = e.writeFailed || passes(err)
	if passes(err) && slices.ContainsFunc(e.group.Rules, func(r rules.Rule) bool { return r.Kind == rules.Alerting }) {
		e.after.unwritten[id] = true
	}
	return err
}

func (e *evaluation) append(ctx context.Context, samples []Sample) error {
	if len(samples) == 0 {
		return nil
	}
	return e.opts.Append(ctx, samples)
}

// settle accepts the result of a rule after it was written.
func (e *evaluation) settle(res *result) {
	id := res.rule.ID
	e.out.Rules[res.place].Series = len(res.series.all)
	e.samples += len(res.series.all)
	e.after.series[id] = res.series
	if len(res.samples) == 0 && e.before.unwritten[id] { // There is nothing new to tell whether writes work.
		e.after.unwritten[id] = true
	}
	e.tell(res.rule, res.alerts, res.found)
}

// tell accepts the alerts of a rule, and notes those to be sent.
func (e *evaluation) tell(r *rules.Rule, alerts []*alert.Alert, found []alert.Found) {
	if r.Kind != rules.Alerting {
		return
	}
	var due []*alert.Alert
	if e.opts.OtherSite != nil {
		alerts, due = e.dueAtActiveSite(r, alerts, found)
	} else {
		alerts, due = alert.Due(e.sending(), alerts)
	}
	e.after.alerts[r.ID], e.due[r.ID] = alerts, e.notices(e.group, r, due)
}

// ruleSeconds returns the total duration of the rules.
func (e *evaluation) ruleSeconds() (sum float64) {
	for i := range e.out.Rules {
		sum += e.out.Rules[i].Seconds
	}
	return sum
}

// looks is the timestamp of the queries and of the samples.
func (e *evaluation) looks() int64 { return e.at - e.group.QueryOffset.Milliseconds() }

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
		samples[i] = Sample{Labels: ls, At: e.looks(), Value: s.F, Histogram: s.H}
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
		return nil, &Passing{Err: ctx.Err()} // Templates may have been interrupted.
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
		Hold: e.coverage.hold, HoldBefore: e.coverage.holdBefore, HoldFiring: e.coverage.backlog,
	}
	current := found
	if e.coverage.readsMissing(r) {
		step.HoldFiring, step.HoldBefore = true, lastEnd(e.outages())
		current = withoutEarlier(found, before, step.HoldBefore)
	}
	if e.opts.OtherSite != nil {
		res.found = current
	}
	if res.alerts, err = alert.Step(step, e.at, current, before); err != nil {
		return nil, err
	}
	if err := e.resume(ctx, r, step, vector, found, res.alerts); err != nil { // The next evaluation tries again.
		e.opts.Logger.Debug("Could not look for an earlier start of pending alerts", "group", e.group.Key.String(), "rule", r.Name, "err", err)
	}
	res.samples = e.told(r, res.alerts)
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
	vector, err := e.opts.Query(ctx, alert.ForSeries(r.Name), until)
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

// told returns the samples that expose the alerts of a rule.
func (e *evaluation) told(r *rules.Rule, alerts []*alert.Alert) []Sample {
	all := alert.Samples(r.Name, r.Labels, alerts)
	samples := make([]Sample, len(all))
	for i, s := range all {
		samples[i] = Sample{Labels: s.Labels, At: e.looks(), Value: s.Value}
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
		out[i] = Notice{Labels: a.Labels, Annotations: a.Annotations, StartsAt: a.FiredAt, EndsAt: a.ValidUntil, Expr: rule.Query(), AllRegions: allRegions}
		if a.ResolvedAt != 0 {
			out[i].EndsAt = a.ResolvedAt
		}
	}
	return out
}
