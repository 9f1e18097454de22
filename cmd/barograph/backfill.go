package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/ruler/backtest"
	"github.com/barograph-db/barograph/ruler/rules"
)

// backfill evaluates recording rules over the past.
//
//	time ──────────────────────────────────────────────►
//	      │ window 1               │ window 2     ...
//	      │ rule 1: query, write   │ rule 1
//	      │ rule 2: query, write   │ rule 2
//
// All rules are evaluated for one window before the next. So each rule finds the results of earlier rules, and all
// results of earlier windows. It does not find what the rule itself or later rules write within the window: see inOrder.
type backfill struct {
	target
	start, end string
	step       string
	namespace  string
	owner      string
	window     time.Duration
	files      []string

	node     *rulesNode
	store    *resultStore
	progress *progress
	stderr   io.Writer
	printed  map[string]bool // the notes about annotations
}

func rulesBackfillCommand(parent *kingpin.CmdClause) command {
	clause := parent.Command("backfill", "Evaluate recording rules over a past time range and store the results.")
	b := &backfill{}
	b.register(clause)
	clause.Flag("start", "Start time, in RFC 3339 or as a Unix timestamp.").Required().PlaceHolder("TIME").StringVar(&b.start)
	clause.Flag("end", "End time, exclusive. Default: now.").PlaceHolder("TIME").StringVar(&b.end)
	clause.Flag("step", "Evaluation interval for all groups. Default: the interval of each group.").PlaceHolder("DURATION").StringVar(&b.step)
	clause.Flag("namespace", "Namespace of the groups on the server: the path of their rule file, or their namespace in the rule API. "+
		"It determines the evaluation timestamps. Default: the path given on the command line.").StringVar(&b.namespace)
	clause.Flag("owner", "Owner of the groups on the server, if a user with a scope has loaded them. It determines the evaluation timestamps, "+
		"but not the scope, which is that of your credentials.").StringVar(&b.owner)
	clause.Flag("window", "Time range that each query to the server covers.").Default("2h").DurationVar(&b.window)
	clause.Arg("file", "Rule files.").Required().StringsVar(&b.files)
	return command{clause: clause, run: b.run}
}

var errExpired = errors.New(ingest.Expired.ID() + ": some results are older than barograph.retention.rules keeps their series")

// maxSteps is the most steps of one request; servers allow 11,000.
const maxSteps = 10_000

func (b *backfill) run(s streams) error {
	defer b.remindOfOtherSite(s)
	from, to, err := b.bounds(time.Now())
	if err != nil {
		return err
	}
	var step time.Duration
	if b.step != "" {
		if step, err = parseStep(b.step); err != nil {
			return err
		}
	}

	if b.node, err = newRulesNode(&b.target); err != nil {
		return err
	}
	b.node.retrying = warnOfRetries(s.err)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	config, err := b.node.config(ctx)
	if errors.As(err, new(deniedError)) {
		fmt.Fprintln(s.err, "barograph: note: this user may not read the server's configuration, so groups that do not set "+
			"interval and query_offset get the defaults, 1m and 0s")
	} else if err != nil {
		return err
	}
	groups, err := b.groups(s, config, step)
	if err != nil {
		return err
	}
	ordered := inOrder(s.err, groups)
	if b.store, err = openResultStore(ctx, s, b.node, config, from); err != nil {
		return err
	}
	defer b.store.close()

	b.stderr, b.printed = s.err, map[string]bool{}
	b.progress = &progress{start: time.Now(), text: func(n int64) string { return fmt.Sprint(n, " evaluations") }}
	for _, g := range groups {
		b.progress.total += int64(len(g.rules)) * g.steps(from, to)
	}
	endBar := b.progress.show(s.err)
	reached, err := b.all(ctx, ordered, from, to)
	endBar()

	fmt.Fprintf(s.out, "wrote %d samples of %d evaluations in %s\n", b.store.stored, b.progress.sent.Load(), time.Since(b.progress.start).Round(time.Millisecond))
	if b.store.expired > 0 {
		fmt.Fprintf(s.out, "skipped %s that the server's retention rules do not keep\n", counted(b.store.expired, "sample"))
	}
	if errors.Is(err, errExpired) {
		return fmt.Errorf("backfill: %w", err)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted")
		}
		return fmt.Errorf("backfill: %w; continue with --start=%s", err, time.UnixMilli(reached).UTC().Format(time.RFC3339Nano))
	}
	if b.store.expired > 0 {
		return fmt.Errorf("backfill: %w; the others are stored", errExpired)
	}
	return nil
}

// bounds returns the first time and the end, in milliseconds since 1970.
func (b *backfill) bounds(now time.Time) (from, to int64, err error) {
	start, err := parseTime("start", b.start, now)
	if err != nil {
		return 0, 0, err
	}
	end, err := parseTime("end", b.end, now)
	if err != nil {
		return 0, 0, err
	}
	switch {
	case !start.Before(end):
		return 0, 0, errors.New("--start is not before --end")
	case b.window < time.Second:
		return 0, 0, errors.New("--window is below 1s")
	}
	return start.UnixMilli(), end.UnixMilli(), nil
}

// groups reads the rule files as the server would, without alerting rules. config is nil if the user may not read it. A step
// other than 0 replaces the interval of all groups.
func (b *backfill) groups(s streams, config *serverConfig, step time.Duration) (out []*pastGroup, err error) {
	// The server checks the features itself.
	o := rules.Options{Parser: querier.NewParser(querier.Features()), Interval: time.Minute}
	if config != nil {
		o.Interval, o.QueryOffset = time.Duration(config.Global.Interval), time.Duration(config.Global.Offset)
	}

	for _, path := range b.files {
		namespace := b.namespace
		if namespace == "" {
			namespace = path
		}
		groups, err := readRuleFile(path, namespace, o)
		if err != nil {
			printErrors(s, err)
			return nil, errSilent
		}
		for _, g := range groups {
			g.Owner = b.owner
			if step != 0 {
				g.Interval = step
			}
			past := &pastGroup{Group: g}
			for i := range g.Rules {
				if r := &g.Rules[i]; r.Kind == rules.Alerting {
					fmt.Fprintf(s.err, "barograph: note: %s: skipping the alerting rule %s\n", path, escape(r.Name))
				} else {
					past.rules = append(past.rules, &pastRule{Rule: r, group: past})
				}
			}
			b.window = min(b.window, maxSteps*g.Interval)
			out = append(out, past)
		}
	}
	return out, nil
}

// all evaluates all windows in order. It returns the start of the window that it did not finish.
func (b *backfill) all(ctx context.Context, ordered []*pastRule, from, to int64) (reached int64, err error) {
	for ; from < to; from += b.window.Milliseconds() {
		until := min(to, from+b.window.Milliseconds())
		for _, r := range ordered {
			if err := b.rule(ctx, r, from, until); err != nil {
				return from, fmt.Errorf("group %s, rule %s: %w", r.group.Name, r.Name, err)
			}
		}
	}
	return to, nil
}

// maxNotes is how many distinct annotations are printed. Some of them name label values, so there may be any number.
const maxNotes = 1000

// annotations prints each distinct info and warning of a rule once. It fails if the result lacks values, which would be
// recorded as a gap, or if an active site has yet to copy the samples.
func (b *backfill) annotations(r *pastRule, result rangeResult) error {
	for _, text := range result.warnings {
		if strings.Contains(text, "values are missing") || strings.Contains(text, fanout.ErrUnfilled.Error()) {
			return fmt.Errorf("the result is incomplete: %s", escape(text))
		}
	}
	for _, text := range slices.Concat(result.warnings, result.infos) {
		note := fmt.Sprintf("rule %s: %s", escape(r.Name), escape(text))
		if b.printed[note] || len(b.printed) > maxNotes {
			continue
		}
		if b.printed[note] = true; len(b.printed) > maxNotes {
			note = "further infos and warnings are not shown"
		}
		if isTerminal(b.stderr) {
			fmt.Fprint(unescaped(b.stderr), "\r\x1b[K") // Erases the progress bar.
		}
		fmt.Fprintln(b.stderr, "barograph: note:", note)
	}
	return nil
}

// rule evaluates a rule over a window and writes the results.
func (b *backfill) rule(ctx context.Context, r *pastRule, from, until int64) error {
	g := r.group
	steps := g.steps(from, until)
	if steps == 0 {
		return nil
	}
	w := g.looks(from, until)
	if !r.begun {
		r.begun = true

		// If the evaluation before the start fails, there is nothing to continue, and the user may be skipping it.
		if err := b.recall(ctx, r, w); err != nil && !errors.As(err, new(lastingError)) {
			return err
		}
	}

	result, err := b.evaluate(ctx, r, w)
	if err != nil {
		return err
	}
	if err := b.annotations(r, result); err != nil {
		return err
	}
	all, err := r.series(w, result.matrix, g.Limit)
	if err != nil {
		return err
	}

	expired := b.store.expired
	if err := b.store.write(ctx, all); err != nil {
		return err
	}
	b.progress.sent.Add(steps)

	if b.store.expired > expired && r.reader != nil {
		return fmt.Errorf("%w, so rule %s, which reads them, would record wrong values; choose a later --start, or lengthen the retention rule",
			errExpired, r.reader.Name)
	}
	return nil
}

// evaluate returns the values that a rule has at the times of a window.
func (b *backfill) evaluate(ctx context.Context, r *pastRule, w window) (rangeResult, error) {
	if backtest.NeedsInstantQueries(r.Expr) {
		return b.node.queryEach(ctx, r.Expr.String(), w)
	}
	return b.node.query(ctx, r.Expr.String(), v1.Range{Start: time.UnixMilli(w.first), End: time.UnixMilli(w.last), Step: r.group.Interval})
}

// recall finds the series that a rule had one step before its first window, so that those that end there get their stale
// markers. If nothing was recorded at that time, there are none to end.
func (b *backfill) recall(ctx context.Context, r *pastRule, first window) error {
	t := first.first - first.step
	before := window{t, t, first.step}
	recorded, err := b.node.queryEach(ctx, fmt.Sprintf("count({__name__=%q})", r.Name), before)
	if err != nil || len(recorded.matrix) == 0 {
		return err
	}

	result, err := b.node.queryEach(ctx, r.Expr.String(), before)
	if err != nil {
		return err
	}
	r.there = map[string][]prompb.Label{}
	for _, s := range result.matrix {
		key, ls := r.named(s.Metric)
		r.there[key] = ls
	}
	return nil
}
