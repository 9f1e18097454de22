package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// ruleRun has the settings of "bench rules".
type ruleRun struct {
	groups   int
	series   int
	interval time.Duration
	span     time.Duration
	canary   bool
}

const (
	// ruleHistory is the time range of samples that the servers have when the rules are loaded, since the rules read
	// older samples.
	ruleHistory = 5 * time.Minute
	// ruleIdle is the time in which the servers receive samples without rules, to measure the cost of that.
	ruleIdle = 20 * time.Second
	// ruleDelay is the delay between a group's timestamp and its evaluation, since samples arrive late.
	ruleDelay = 8 * time.Second
)

// patience returns the maximum time until each group has been evaluated once.
func (r *ruleRun) patience() time.Duration { return 3*r.interval + time.Minute }

// ruleLayout is the layout of the cluster that evaluates rules.
var ruleLayout = layout{nodes: 3, factor: 3}

// ruleResult has the measurements of a cluster or a peer.
type ruleResult struct {
	name        string
	began       time.Time
	load        string        // load averages at the beginning and the end
	idle        time.Duration // CPU time per second before rules were loaded
	cpu, took   time.Duration // measured after each group has been evaluated once
	evaluations float64       // of rules
	failed      float64
	missed      float64 // skipped evaluations of groups
	given       float64 // number of times that a group was assigned to another node
	punctuality *punctuality
	longest     float64 // duration of the slowest group's last evaluation in seconds
	groups      []int   // number of groups on each node
	canary      *canary // nil unless it was timed
}

// runRules measures one target after another with the same rules, and prints a table.
func (c *config) runRules(ctx context.Context, out io.Writer, r ruleRun) error {
	var results []*ruleResult
	for _, t := range c.targets {
		if t.name == "victoria-metrics" { // VictoriaMetrics evaluates rules in another program.
			continue
		}
		res, err := c.measureRules(ctx, t, r)
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		results = append(results, res)
	}
	r.print(out, results)
	for _, res := range results {
		if res.canary != nil {
			res.canary.print(out)
		}
	}
	return nil
}

func (c *config) measureRules(ctx context.Context, t target, r ruleRun) (*ruleResult, error) {
	dir, err := c.fresh("rules-" + t.name)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	res := &ruleResult{name: t.name + " " + version(ctx, t)}
	r.canary = r.canary && t.name == "barograph"
	if r.canary {
		res.canary, err = newCanary(dir)
		defer res.canary.webhook.Close()
		if err != nil {
			return nil, err
		}
		t = res.canary.configure(t)
	}
	nodes, err := startEvaluators(ctx, withRules(t, filepath.Join(dir, "rule*.yml")), dir)
	defer func() {
		for _, s := range nodes {
			s.stop()
		}
	}()
	if err != nil {
		return nil, err
	}
	rec, err := c.encodeLive(r)
	if err != nil {
		return nil, err
	}
	defer rec.file.Close()

	progress("%s: send %s of %d series, then go on", t.name, ruleHistory, rec.series)
	past := rec.perRound() * int(ruleHistory/c.interval)
	if err := feed(ctx, nodes, rec, 0, past); err != nil {
		return nil, err
	}
	if t.name == "barograph" {
		res.name += ", " + ruleLayout.String()
	}
	ctx, cancel := context.WithCancel(ctx)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return feed(ctx, nodes, rec, past, len(rec.requests)) })
	g.Go(func() error {
		defer cancel()
		cluster := &ruleCluster{run: r, nodes: nodes, dir: dir, machines: max(1, rec.machines-1)} // The last machine may lack some series.
		if err := res.measure(ctx, nodes, r, func() error { return cluster.load(1) }); err != nil || !r.canary {
			return err
		}
		return cluster.timeCanary(ctx, res.canary)
	})
	return res, g.Wait()
}

// startEvaluators starts a cluster, or a single process for a peer.
func startEvaluators(ctx context.Context, t target, dir string) ([]*server, error) {
	if t.name == "barograph" {
		m, err := startCluster(ctx, t, ruleLayout, dir)
		if err != nil {
			return nil, err
		}
		return m.nodes, nil
	}
	s, err := start(ctx, t, filepath.Join(dir, "data"))
	if err != nil {
		return nil, err
	}
	return []*server{s}, nil
}

// measure first measures the servers without rules, and then loads the rules. It waits until each group has been
// evaluated, and for one more interval, in which a cluster spreads the groups by their cost. Then it measures the
// evaluations.
func (res *ruleResult) measure(ctx context.Context, nodes []*server, r ruleRun, loadRules func() error) error {
	before, err := stateOfRules(ctx, nodes)
	if err != nil {
		return err
	}
	if !pause(ctx, ruleIdle) {
		return ctx.Err()
	}
	idle, err := stateOfRules(ctx, nodes)
	if err != nil {
		return err
	}
	res.idle = time.Duration(float64(idle.cpu-before.cpu) / idle.at.Sub(before.at).Seconds())
	progress("load %d rules in %d groups", r.groups*perGroup, r.groups)
	if err := loadRules(); err != nil {
		return err
	}
	if err := r.await(ctx, nodes); err != nil {
		return err
	}
	if !pause(ctx, r.interval) {
		return ctx.Err()
	}
	load := loadAverage()
	if before, err = stateOfRules(ctx, nodes); err != nil {
		return err
	}
	progress("measure for %s", r.span)
	if !pause(ctx, r.span) {
		return ctx.Err()
	}
	after, err := stateOfRules(ctx, nodes)
	if err != nil {
		return err
	}
	res.began, res.load = before.at.UTC(), load+" → "+loadAverage()
	res.compare(before, after)
	if !pause(ctx, ruleDelay+r.interval/2) { // The last evaluations may still be running.
		return ctx.Err()
	}
	if res.punctuality, err = r.punctual(ctx, nodes[0], before.at.UnixMilli(), after.at.UnixMilli()); err != nil {
		return err
	}
	if after, err = stateOfRules(ctx, nodes); err != nil {
		return err
	}
	res.punctuality.addLate(before, after)
	return nil
}

// await waits until each group has been evaluated.
func (r *ruleRun) await(ctx context.Context, nodes []*server) error {
	ctx, cancel := context.WithTimeout(ctx, r.patience())
	defer cancel()
	seen := map[string]bool{} // A group that moves to another node is missing from the metrics for a moment.
	for {
		s, err := stateOfRules(ctx, nodes)
		if err != nil {
			return err
		}
		s.evaluated(seen)
		if len(seen) >= r.groups {
			return nil
		}
		if !pause(ctx, time.Second) {
			return fmt.Errorf("%d of %d groups were evaluated in %s", len(seen), r.groups, r.patience())
		}
	}
}

// compare sets the results to the differences between two states.
func (res *ruleResult) compare(before, after *ruleState) {
	res.cpu, res.took = after.cpu-before.cpu, after.at.Sub(before.at)
	res.evaluations = after.grown(before, "evaluation_duration_seconds_count")
	res.failed = after.grown(before, "evaluation_failures_total")
	res.missed = after.grown(before, "group_iterations_missed_total")
	res.given = after.grown(before, "assignments_total")
	for _, values := range after.nodes {
		n := 0
		for key, v := range values {
			if strings.HasPrefix(key, "group_last_duration_seconds{") {
				res.longest = max(res.longest, v)
				n++
			}
		}
		res.groups = append(res.groups, n)
	}
}

func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	first, _, _ := strings.Cut(string(text), " ")
	return first
}

// pause waits for d. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// encodeLive encodes requests with samples from the past until the end of the measurement.
func (c *config) encodeLive(r ruleRun) (*recording, error) {
	p := plan{series: r.series, perSeries: 1, interval: c.interval.Milliseconds(), batch: c.batch, conns: 1, seed: c.seed, live: true}
	p.rounds = int((ruleHistory+ruleIdle+r.patience()+2*r.interval+r.span)/c.interval) + 2
	if r.canary {
		p.rounds += (len(ruleEvents) + 1) * int(1+eventIntervals*r.interval/c.interval)
	}
	p.end = time.Now().Add(-ruleHistory).UnixMilli() + int64(p.rounds)*p.interval
	return record(c.dir, p)
}

// perRound returns the number of requests for one round of scrapes, for a recording without churn.
func (r *recording) perRound() int { return len(r.requests) / r.plan.rounds }

// feed sends requests to servers in turn. It sends each request at the end of its round of scrapes.
func feed(ctx context.Context, to []*server, rec *recording, from, until int) error {
	begin := rec.plan.end - int64(rec.plan.rounds)*rec.plan.interval
	var buf []byte
	for i := from; i < until; i++ {
		over := time.UnixMilli(begin + int64(i/rec.perRound()+1)*rec.plan.interval)
		if !pause(ctx, time.Until(over)) {
			return nil
		}
		var err error
		if buf, err = rec.body(rec.requests[i], buf); err != nil {
			return err
		}
		if err := pushToAny(ctx, to, i, buf); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
	return nil
}

// pushToAny sends a request to the server whose turn it is, and to the next ones if that fails, as a load balancer would.
func pushToAny(ctx context.Context, to []*server, turn int, body []byte) (err error) {
	for i := range to {
		if err = push(ctx, to[(turn+i)%len(to)], body); err == nil {
			break
		}
	}
	return err
}
