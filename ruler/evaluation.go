package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
)

// An evaluation runs the rules of one group for one timestamp. It has three stages:
//
//	evaluate   wait for a turn, and look up the group's owner
//	  run        for each rule:  query ─► samples, alerts ─► batch ─► write
//	commit     propose the changed alerts and the rules' reports to the ledger, and then send the alerts that are due
//
// It reads the group's state from before and builds the next one in after. The runner adopts that only once the ledger has accepted
// the evaluation (commit.go), so an abandoned evaluation changes no alert. Its samples are written again by the next attempt.
//
// Rules see what earlier rules of the group have written. But a write costs about the same for one sample and for a hundred, so
// samples are batched until a later rule may read them or the group ends. A rule's alerts count as soon as the write of their samples
// was tried, whether it succeeded or not, since their state is in the ledger and not in these samples.

// mode is the purpose of an evaluation.
//
// Two other properties are independent of it. In any mode, the group may turn out to be paused (out.Paused), and a rule may still
// have to continue the alerts of another cluster (continueFrom).
type mode int

const (
	// modeRegular evaluates the group's next timestamp.
	modeRegular mode = iota
	// modeDeferred evaluates the recording rules for a timestamp that was deferred while senders were behind (backlog.go).
	modeDeferred
	// modeBackfill evaluates the recording rules for a timestamp that an active or a promoted site has skipped. It stores only the
	// results that are missing, and is not committed (backfill.go).
	modeBackfill
	// modeInherit evaluates no rule, but takes over the alerts of a former primary (takeover.go).
	modeInherit
)

// clusterView is what an evaluation needs to know beyond its own group. *Ruler implements it.
type clusterView interface {
	outages() []ledger.Outage
	otherSite() OtherSite
	globalWriters() *writers
}

// groupEnv is what all evaluations of one version of a group share.
type groupEnv struct {
	opts     *Options
	metrics  *metrics
	attempts *attempts
	cluster  clusterView

	group  *rules.Group
	query  QueryFunc
	expand *alert.Expander
	// account counts the series of recording rules, which outlive an evaluation.
	account *seriesAccount
	// lossHolds is nil in unit tests of rules, which hold no alerts.
	lossHolds lossHolds
}

func (r *Ruler) newGroupEnv(g *rules.Group, external labels.Labels) *groupEnv {
	return &groupEnv{
		opts: &r.opts, metrics: r.metrics, attempts: &r.attempts, cluster: r,
		group: g, query: r.queryOf(g), expand: r.expander(g, external), account: &seriesAccount{budget: r.budget},
	}
}

// groupState is the state that one evaluation of a group passes to the next.
type groupState struct {
	alerts map[rules.ID][]*alert.Alert
	// series has the series that each rule wrote. Those that end are marked stale.
	series map[rules.ID]seriesSet
	// unwritten has the rules whose last samples could not be written despite retries, in groups with alerts.
	unwritten map[rules.ID]bool
	// continueFrom has ledger.Report.Continues, where it is set.
	continueFrom map[rules.ID]int64
}

// evaluation is the evaluation of a group at a timestamp. It is not safe for concurrent use.
type evaluation struct {
	*groupEnv
	counts *groupMetrics

	// These fields say what is evaluated. They are set before run.
	mode     mode
	at       int64
	since    int64 // time after which the group's timestamps begin
	coverage ruleCoverage
	user     *scope.User // the group's owner; nil if it has none
	before   groupState
	// continueFrom is the time up to which another cluster has evaluated the group, or 0 if none has.
	continueFrom int64
	// replaced has the outputs in which new rules of the group replace removed ones.
	replaced map[output]*replacement

	// These fields are the working state of run.
	turn  turn
	batch batch
	// alertMemory counts the labels and annotations of all alerts, until release is called.
	alertMemory   alert.Memory
	retryDeadline time.Time
	// missingRegion is the last error of a rule that lacked a region.
	missingRegion error

	// These fields are the outcome.
	after groupState
	due   map[rules.ID][]*alert.Alert // to be sent after the commit
	out   ledger.Evaluated
	// writeFailed is set if samples were given up after a temporary error.
	writeFailed bool
}

// result is the result of a rule.
type result struct {
	rule        *rules.Rule
	index       int      // of the rule, in the group and in out.Rules
	samples     []Sample // including stale markers of series that ended
	series      seriesSet
	alerts      []*alert.Alert // of an alerting rule
	found       []alert.Found  // by its expression; only an active site keeps them
	lacked      ledger.Lack
	heldForLoss bool // the rule has read lost samples; see holdsForLoss
	usable      bool // the rule has a result, even if parts of it failed
}

// batch has the results that are yet to be written.
type batch struct {
	results []result
	samples int             // their number of samples
	metrics map[string]bool // the metric names of these samples
}

// maxBatchSamples limits the samples of a batch. The samples of a single rule may exceed it.
const maxBatchSamples = 5000

// newEvaluation prepares an evaluation from the runner's state. The caller must call finish.
func (u *runner) newEvaluation(m mode, at int64) *evaluation {
	e := &evaluation{
		groupEnv: u.env, counts: u.metrics.group(u.group.Key), turn: u.newTurn(u.group, u.cheap),
		mode: m, at: at, since: u.since, coverage: u.coverage(at), before: u.state, continueFrom: u.continueFrom(),
		out: ledger.Evaluated{Owner: u.group.Owner, Namespace: u.group.Key.Namespace, Name: u.group.Key.Name, Lease: u.lease, Edit: u.edit},
	}

	switch m {
	case modeDeferred:
		e.coverage.noAlerts = true
	case modeBackfill:
		// The samples are there now, so the reasons for skipping the recording rules no longer apply.
		e.coverage = coverageAt(u.outages(), e.queryTime(), u.opts.Grace, false)
		e.coverage.noRecords, e.coverage.noAlerts = false, true

		// The group's current series did not exist at that time, so they get no stale markers.
		e.before = groupState{}
	}
	return e
}

// evaluate runs a regular or a deferred evaluation in its turn. It returns false when ctx has ended.
func (u *runner) evaluate(ctx context.Context, e *evaluation) bool {
	// Slow regions can hold up a global group for longer than its alerts are valid in Alertmanager.
	if u.group.Mode.IsGlobal() {
		stop := u.resendInBackground(ctx)
		defer stop()
	}

	if !e.turn.acquire(ctx) {
		return false
	}
	late := u.opts.Clock.Since(u.due(u.group, e.at))

	// Queries and writes get the owner's scope. The origin is for the query log, as in Prometheus.
	ctx = promql.NewOriginContext(u.authorize(ctx, e), map[string]any{
		"ruleGroup": map[string]string{"file": u.group.Namespace, "name": rules.Shorten(u.group.Name)},
	})
	if u.cheap {
		ctx = u.opts.Limits.MarkCheap(ctx)
	}

	// A new runner has to find out which series the last evaluation wrote. That happens once, so it is not part of the group's cost.
	if u.fresh && !e.out.Paused {
		u.recoverSeries(ctx, e.user)
		e.turn.restartClock()
	}

	e.replaced = u.replacements()
	e.run(ctx)
	e.turn.release()
	e.out.Cost = e.turn.cost
	u.checkRegionLabel(ctx, e)

	// An evaluation that was interrupted or paused says nothing about the group.
	if ctx.Err() == nil && !e.out.Paused {
		u.finishReplacements(e)
		u.observe(e, late)
	}
	return ctx.Err() == nil
}

// finish releases the memory of an evaluation that was committed or abandoned, except for the series that the next one needs.
func (u *runner) finish(e *evaluation) {
	e.release()
	u.env.account.keep(u.group.Rules, u.state.series)
}

// release gives back the memory of the labels and annotations.
func (e *evaluation) release() { e.alertMemory.ShrinkTo(0) }

// run evaluates the rules in order, and writes their samples.
func (e *evaluation) run(ctx context.Context) {
	began := time.Now()
	e.retryDeadline = began.Add(e.opts.RetryTimeout)
	e.alertMemory.Account = e.opts.Limits.AlertAccount(ctx, false)
	e.after = groupState{
		alerts: map[rules.ID][]*alert.Alert{}, series: map[rules.ID]seriesSet{},
		unwritten: map[rules.ID]bool{}, continueFrom: map[rules.ID]int64{},
	}
	e.due = map[rules.ID][]*alert.Alert{}
	e.batch.metrics = map[string]bool{}
	e.out.Rules = make([]ledger.Report, 0, len(e.group.Rules))

	// Each case adds one report, so a rule and its report have the same index.
	for i := range e.group.Rules {
		r := &e.group.Rules[i]
		switch {
		case e.mode == modeInherit:
			e.inheritRule(ctx, r)
		case e.out.Paused:
			e.pauseRule(r)
		default:
			e.evaluateRule(ctx, r)
		}
	}
	e.flush(ctx)

	e.out.At = e.at
	e.out.Began = began.UnixMilli()
	e.out.Seconds = time.Since(began).Seconds()
}

// pauseRule takes the place of evaluateRule while the group is paused. Firing alerts are kept until they expire in
// Alertmanager, so that a short pause resolves none. Pending alerts are dropped, since nothing confirms their condition.
func (e *evaluation) pauseRule(r *rules.Rule) {
	e.out.Rules = append(e.out.Rules, ledger.Report{ID: r.ID})
	e.after.series[r.ID] = e.before.series[r.ID]
	e.after.alerts[r.ID] = slices.DeleteFunc(slices.Clone(e.before.alerts[r.ID]), func(a *alert.Alert) bool {
		return a.State != alert.Firing || a.ValidUntil < e.at
	})
}

// evaluateRule evaluates one rule, adds its report, and adds its result to the batch.
func (e *evaluation) evaluateRule(ctx context.Context, r *rules.Rule) {
	// The rule must see the results of earlier ones.
	if r.Reads(e.batch.metrics) {
		e.flush(ctx)
	}

	// The rule keeps its state unless it gets a result.
	e.after.alerts[r.ID] = e.before.alerts[r.ID]
	e.after.series[r.ID] = e.before.series[r.ID]

	// A rule is skipped if samples that are missing, as after an outage, would falsify its result.
	if !e.coverage.has(r) {
		report := ledger.Report{ID: r.ID, Lacked: e.coverage.lackIfLeft(r)}
		e.continueLater(&report)
		e.out.Rules = append(e.out.Rules, report)
		e.keepAlerts(r)
		return
	}

	// A global rule fails without a query if it reads the result of one that has lacked a region.
	began := time.Now()
	res := result{rule: r, index: len(e.out.Rules)}
	ctx, misreadsDeltas := watchDeltas(ctx)
	missing, err := e.checkRegions(ctx, res.index)
	if err == nil {
		err = e.computeWithRetries(ctx, &res)
	}
	if missesRegion(err) && !res.usable {
		missing = ledger.MissingRegion
		e.missingRegion = err
	}

	// The report goes to the ledger, for the rule API and for the global rules that read this one.
	report := ledger.Report{ID: r.ID, Seconds: time.Since(began).Seconds(), ReadsDeltas: misreadsDeltas.Load(), Lacked: res.lacked, Missing: missing}
	if missing != "" || res.heldForLoss && !res.usable {
		e.continueLater(&report)
	}
	e.counts.evaluations.Inc()
	e.metrics.duration.Observe(report.Seconds)
	e.out.Rules = append(e.out.Rules, report)
	if err != nil {
		e.reportError(ctx, res.index, err)
	}

	if res.usable {
		e.addToBatch(ctx, res)
	} else {
		e.keepAlerts(r)
	}
}

// computeWithRetries repeats compute for as long as its errors are temporary. Only a usable result keeps its memory.
func (e *evaluation) computeWithRetries(ctx context.Context, res *result) error {
	heldBefore := e.alertMemory.Held()
	err := e.retry(ctx, e.retryDeadline, func(ctx context.Context) error {
		*res = result{rule: res.rule, index: res.index}
		e.alertMemory.ShrinkTo(heldBefore)

		// This collects the coverage of the expression, and of the queries in templates.
		ctx = coverage.Begin(ctx, coverage.Rule)
		err := e.catchPanic(ctx, res.rule, func(ctx context.Context) error { return e.compute(ctx, res) })
		res.lacked = ledger.LackOf(coverage.Of(ctx))
		return err
	})
	if !res.usable {
		e.alertMemory.ShrinkTo(heldBefore)
	}
	return err
}

// compute evaluates a rule's expression and stores its result in res. The result may be usable despite an error: alerts whose
// annotations failed still fire.
func (e *evaluation) compute(ctx context.Context, res *result) error {
	r := res.rule
	vector, err := e.query(ctx, r.Query(), e.queryTime())
	if err != nil {
		return err
	}

	// Turn the vector into samples or alerts. Lost samples look like missing series, so a rule that these could trigger gets no result.
	var annotationErr error
	res.heldForLoss = r.Kind == rules.Alerting && e.holdsForLoss(ctx, r)
	switch {
	case res.heldForLoss && r.NeedsAllSeries():
		return nil
	case r.Kind == rules.Alerting && len(vector) > e.opts.MaxAlerts:
		return tooManyAlerts(e.opts.MaxAlerts, vector)
	case r.Kind == rules.Alerting:
		annotationErr, err = e.stepAlerts(ctx, res, vector)
	default:
		res.samples, res.series, err = e.recordedSamples(r, vector)
	}
	if err != nil {
		return err
	}

	// Series that have ended get a stale marker, unless the owner may no longer write them.
	for ls := range e.before.series[r.ID].all {
		if _, ok := res.series.all[ls]; !ok && e.scope().Contains(ls.Get) {
			res.samples = append(res.samples, Sample{Labels: ls, At: e.queryTime(), Value: staleMarker})
		}
	}

	// Another site may already have supplied results for this time.
	if err := e.omitMerged(ctx, res); err != nil {
		return err
	}
	res.usable = true
	return annotationErr
}

// addToBatch adds a result to the batch, and flushes that if it is full.
func (e *evaluation) addToBatch(ctx context.Context, res result) {
	e.batch.results = append(e.batch.results, res)
	if len(res.samples) == 0 {
		return
	}

	for _, w := range outputs(e.group.Owner, res.rule) {
		e.batch.metrics[w.metric] = true
	}
	e.batch.samples += len(res.samples)
	if e.batch.samples > maxBatchSamples {
		e.flush(ctx)
	}
}

// flush writes the batch, and makes its results the new state of their rules.
func (e *evaluation) flush(ctx context.Context) {
	// The series of a replaced rule end in the same write in which those of its successor begin.
	results := e.batch.results
	e.endReplaced(ctx, results)

	all := make([]Sample, 0, e.batch.samples)
	for i := range results {
		all = append(all, results[i].samples...)
	}
	e.batch.results, e.batch.samples = nil, 0
	clear(e.batch.metrics)

	// Usually one write is enough. If it fails, each rule is written separately, so that only those at fault get an error.
	written := len(results) > 1 && e.attempt(ctx, func(ctx context.Context) error { return e.append(ctx, all) }) == nil
	for i := range results {
		res := &results[i]
		var err error
		if !written {
			err = e.writeRule(ctx, res)
		}
		if err != nil {
			e.reportError(ctx, res.index, err)
			e.retryReplacements(res.rule)
		} else {
			e.acceptSeries(res)
		}
		e.acceptAlerts(res.rule, res.alerts, res.found)
	}
}

// writeRule writes the samples of one rule.
func (e *evaluation) writeRule(ctx context.Context, res *result) error {
	// Alerts wait for retries, so that a failover leaves no hole in ALERTS. But they don't wait for retries that will probably fail.
	id, until := res.rule.ID, e.retryDeadline
	inPartialOutage := e.coverage.backlog && e.opts.Writable != nil && !e.opts.Writable()
	if e.before.unwritten[id] || inPartialOutage {
		until = time.Time{}
	}

	err := e.retry(ctx, until, func(ctx context.Context) error { return e.append(ctx, res.samples) })
	e.writeFailed = e.writeFailed || isTemporary(err)
	if isTemporary(err) && slices.ContainsFunc(e.group.Rules, func(r rules.Rule) bool { return r.Kind == rules.Alerting }) {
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

// acceptSeries makes the series of a result that was written the new state of its rule.
func (e *evaluation) acceptSeries(res *result) {
	id := res.rule.ID
	e.out.Rules[res.index].Series = len(res.series.all)
	e.after.series[id] = res.series

	// An empty write does not show that writes work again.
	if len(res.samples) == 0 && e.before.unwritten[id] {
		e.after.unwritten[id] = true
	}
}

// reportError adds an error to the report of the rule at an index. A rule may have several errors, which count as one failure.
func (e *evaluation) reportError(ctx context.Context, index int, err error) {
	report := &e.out.Rules[index]
	if report.Err != "" {
		report.Err += "; "
	} else if ctx.Err() == nil {
		e.counts.failures.Inc()
	}
	report.Err += err.Error()

	if ctx.Err() == nil && !e.wasMissing(report, index) {
		e.opts.Logger.Warn("Rule evaluation failed", "group", e.group.Key.String(), "rule", rules.Shorten(e.group.Rules[index].Name),
			"at", time.UnixMilli(e.at).UTC(), "err", err)
	}
}

// queryTime returns the timestamp of the queries and of the samples.
func (e *evaluation) queryTime() int64 { return e.at - e.group.QueryOffset.Milliseconds() }

func (e *evaluation) scope() *scope.Scope { return scopeOf(e.user) }
