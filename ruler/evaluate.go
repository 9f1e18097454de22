package ruler

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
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
	// makesUp is set for a timestamp that an active or a promoted site has skipped.
	makesUp bool
	// replaced has the outputs in which new rules of the group replace removed ones.
	replaced map[output]*replacement
	// lossHolds belongs to the runner. It is nil in tests of rules and dry runs, which hold nothing.
	lossHolds lossHolds

	// held counts the labels and annotations of all alerts. The caller of run releases it.
	held alert.Memory
	// account counts the series of recording rules, which outlive the evaluation.
	account *seriesAccount

	// waiting has the results that are yet to be written.
	waiting        []result
	waitingSamples int
	waitingNames   map[string]bool // their metric names

	after         memory
	due           map[rules.ID][]Notice
	out           ledger.Evaluated
	samples       int
	retryDeadline time.Time
	// missingRegion is the last error of a rule that lacked a region.
	missingRegion error
	// writeFailed is set if samples were given up after a temporary error.
	writeFailed bool

	needs   []semaphore // for a turn
	hasTurn bool
	entered time.Duration // reading of the node's busy clock at the start of the turn
	gaveWay bool          // see giveWay
	claimed int           // see claims
}

// result is the result of a rule.
type result struct {
	rule    *rules.Rule
	index   int      // of the rule, in the group and in out.Rules
	samples []Sample // including stale markers of series that ended
	series  seriesSet
	alerts  []*alert.Alert // of an alerting rule
	found   []alert.Found  // by its expression; only an active site keeps them
	lacked  ledger.Lack
	held    bool // the rule has read lost samples; see loss.go
	usable  bool // the rule has a result, even if parts of it failed
}

// retryBackoff is the delay before a failed query, write or proposal is retried.
var retryBackoff = backoff.Policy{Initial: 250 * time.Millisecond, Max: 5 * time.Second}

// run evaluates the rules in order.
func (e *evaluation) run(ctx context.Context) {
	began := time.Now()
	e.retryDeadline = began.Add(e.opts.RetryTimeout)
	e.held.Account = e.opts.Limits.AlertAccount(ctx, false)
	e.after = memory{
		alerts: map[rules.ID][]*alert.Alert{}, series: map[rules.ID]seriesSet{},
		unwritten: map[rules.ID]bool{}, continues: map[rules.ID]int64{},
	}
	e.due = map[rules.ID][]Notice{}
	e.waitingNames = map[string]bool{}
	e.out.Rules = make([]ledger.Report, 0, len(e.group.Rules))

	for i := range e.group.Rules {
		r := &e.group.Rules[i]
		switch {
		case e.inherits:
			e.inherit(ctx, r)
		case e.out.Paused:
			e.skip(r)
		default:
			e.evaluateRule(ctx, r)
		}
	}
	e.write(ctx)

	e.out.At = e.at
	e.out.Began = began.UnixMilli()
	e.out.Seconds = time.Since(began).Seconds()
}

// release gives back the memory of an evaluation that was committed or abandoned.
func (e *evaluation) release() { e.held.ShrinkTo(0) }

// evaluateRule evaluates one rule, adds its report, and queues its samples for writing.
func (e *evaluation) evaluateRule(ctx context.Context, r *rules.Rule) {
	if r.Reads(e.waitingNames) {
		e.write(ctx)
	}

	// The rule keeps its state unless it gets a result.
	e.after.alerts[r.ID] = e.before.alerts[r.ID]
	e.after.series[r.ID] = e.before.series[r.ID]
	if !e.coverage.has(r) {
		report := ledger.Report{ID: r.ID, Lacked: e.coverage.lackIfLeft(r)}
		e.continueLater(&report)
		e.out.Rules = append(e.out.Rules, report)
		e.keepAlerts(r)
		return
	}

	// A global rule does not run if it reads the result of one that has lacked a region.
	began := time.Now()
	res := result{rule: r, index: len(e.out.Rules)}
	ctx, misreadsDeltas := watchDeltas(ctx)
	missing, err := e.blocked(ctx, res.index)
	if err == nil {
		err = e.queryWithRetries(ctx, &res)
	}
	if missesRegion(err) && !res.usable {
		missing = ledger.MissingRegion
		e.missingRegion = err
	}

	report := ledger.Report{ID: r.ID, Seconds: time.Since(began).Seconds(), ReadsDeltas: misreadsDeltas.Load(), Lacked: res.lacked, Missing: missing}
	if missing != "" || res.held && !res.usable {
		e.continueLater(&report)
	}
	e.counts.evaluations.Inc()
	e.metrics.duration.Observe(report.Seconds)
	e.out.Rules = append(e.out.Rules, report)
	if err != nil {
		e.failed(ctx, res.index, err)
	}

	if res.usable {
		e.queue(ctx, res)
	} else {
		e.keepAlerts(r)
	}
}

// keepAlerts leaves the alerts of a rule in their state. They are still sent, or Alertmanagers would treat them as resolved.
func (e *evaluation) keepAlerts(r *rules.Rule) {
	e.acceptAlerts(r, alert.Unknown(e.at, e.prior(r)), nil)
}

// queryWithRetries is query for as long as its errors are temporary. Only a usable result keeps its memory.
func (e *evaluation) queryWithRetries(ctx context.Context, res *result) error {
	heldBefore := e.held.Held()
	err := e.retry(ctx, e.retryDeadline, func(ctx context.Context) error {
		*res = result{rule: res.rule, index: res.index}
		e.held.ShrinkTo(heldBefore)

		// This collects the coverage of the expression, and of the queries in templates.
		ctx = coverage.Begin(ctx, coverage.Rule)
		err := e.contain(ctx, res.rule, func(ctx context.Context) error { return e.query(ctx, res) })
		res.lacked = ledger.LackOf(coverage.Of(ctx))
		return err
	})
	if !res.usable {
		e.held.ShrinkTo(heldBefore)
	}
	return err
}

// retry repeats an operation after temporary errors, until a deadline. Between attempts other evaluations have the turn.
func (e *evaluation) retry(ctx context.Context, until time.Time, try func(context.Context) error) error {
	for failures := 1; ; failures++ {
		err := e.attempt(ctx, try)
		wait := retryBackoff.Delay(failures)
		regionTimedOut := missesRegion(err) && e.opts.Clock.Until(e.regionDeadline()) < wait
		if !isTemporary(err) || time.Until(until) < wait || regionTimedOut {
			return err
		}
		e.leave()
		if !backoff.Sleep(ctx, wait) || !e.enter(ctx) {
			return err
		}
		e.metrics.retries.Inc()
	}
}

func (e *evaluation) attempt(ctx context.Context, try func(context.Context) error) error {
	deadline := time.Now().Add(e.opts.Timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	e.attempts.begin(e, deadline)
	defer e.attempts.end(e)
	return try(ctx)
}

// isTemporary reports whether an error is temporary.
func isTemporary(err error) bool {
	var passing *TemporaryError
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
		e.opts.Logger.Warn("Rule evaluation failed", "group", e.group.Key.String(), "rule", rules.Shorten(e.group.Rules[rule].Name),
			"at", time.UnixMilli(e.at).UTC(), "err", err)
	}
}

// query evaluates a rule's expression and stores its result in res. The result may be usable despite an error: alerts whose
// annotations failed still fire.
func (e *evaluation) query(ctx context.Context, res *result) error {
	r := res.rule
	vector, err := e.queryOf(e.group)(ctx, r.Query(), e.queryTime())
	if err != nil {
		return err
	}

	var lacking error
	res.held = r.Kind == rules.Alerting && e.holdsForLoss(ctx, r)
	switch {
	case res.held && r.NeedsAllSeries():
		return nil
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
			res.samples = append(res.samples, Sample{Labels: ls, At: e.queryTime(), Value: staleMarker})
		}
	}
	if err := e.omitMerged(ctx, res); err != nil {
		return err
	}
	res.usable = true
	return lacking
}

func (r *Ruler) tooManyAlerts(vector promql.Vector) error {
	return fmt.Errorf("exceeded the limit of %d series for an alerting rule with %d series", r.opts.MaxAlerts, len(vector))
}

// acceptAlerts accepts the alerts of a rule, and notes those to be sent.
func (e *evaluation) acceptAlerts(r *rules.Rule, alerts []*alert.Alert, found []alert.Found) {
	if r.Kind != rules.Alerting {
		return
	}
	var due []*alert.Alert
	if e.opts.Sites.Paired() {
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

// queryTime returns the timestamp of the queries and of the samples.
func (e *evaluation) queryTime() int64 { return e.at - e.group.QueryOffset.Milliseconds() }
