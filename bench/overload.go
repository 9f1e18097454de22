package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// overloadRun has the settings of "bench overload".
type overloadRun struct {
	upgrade    bool
	memory     string // GOMEMLIMIT of each node; empty for the default
	cores      string // that the nodes share; empty for all
	sizes      string
	retryAfter string
	senders    int
	span       time.Duration
}

const (
	// calmSpan is how long the rate is measured with each of calmSenders.
	calmSpan = 6 * time.Second
	// The nodes scrape so many targets with so many series, and evaluate a rule, every overloadInterval.
	overloadTargets, overloadSeries, overloadInterval = 12, 50, 2 * time.Second
)

// overloadConfig takes the interval and the targets. Without an instance label, each node would scrape all targets, as its own
// localhost.
const overloadConfig = `global: {scrape_interval: %s}
scrape_configs:
- job_name: node
  static_configs: [{targets: [%s]}]
  relabel_configs: [{source_labels: [__address__], target_label: instance}]
rule_files: [rules.yml]
`

func exposeOverloadSeries(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	for i := range overloadSeries {
		fmt.Fprintf(w, "node_gauge%d %d\n", i, rand.IntN(1000))
	}
}

// calmSenders are numbers of senders that keep a cluster busy without overloading it.
var calmSenders = []int{16, 64}

// overloadResult has the measurements of one cluster.
type overloadResult struct {
	best, rate      throughput // with the best of calmSenders, and under overload
	write, query    time.Duration
	recovery        time.Duration
	scrapesLost     int
	lateRules, dead float64
	unfit           float64
	hints, refusals float64
	missingSamples  int64
}

// throughput describes the acknowledged samples of a period.
type throughput struct{ perSecond, cpuEach, inFlight, requests float64 }

// runOverload prints a table for each size of cluster and each kind of sender.
func (c *config) runOverload(ctx context.Context, out io.Writer, r overloadRun) error {
	if r.senders < slices.Max(calmSenders) {
		return fmt.Errorf("an overload needs at least %d senders", slices.Max(calmSenders))
	}
	if r.upgrade && len(c.baseline) == 0 {
		return errors.New("an upgrade needs -baseline")
	}
	policies, err := parseRetryPolicies(r.retryAfter)
	if err != nil {
		return err
	}

	for text := range strings.SplitSeq(r.sizes, ",") {
		nodes, err := strconv.Atoi(text)
		if err != nil || nodes < 1 {
			return fmt.Errorf("invalid number of nodes %q: must be a positive number", text)
		}

		if r.upgrade {
			upgrade := func(o *overloaded) error {
				o.load.policy = policies[0]
				return o.upgrade(ctx, out, c.targets[0])
			}
			if err := c.withOverloaded(ctx, r, c.baseline[0], nodes, upgrade); err != nil {
				return err
			}
			continue
		}
		for _, policy := range policies {
			if err := c.compareOverloads(ctx, out, r, nodes, policy); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareOverloads measures a new cluster of the baseline and then one of Barograph, and prints a table.
func (c *config) compareOverloads(ctx context.Context, out io.Writer, r overloadRun, nodes int, policy retryPolicy) error {
	binaries := slices.Concat(c.baseline, c.targets[:1])
	results := make([]overloadResult, len(binaries))
	for i, t := range binaries {
		measure := func(o *overloaded) error {
			o.load.policy = policy
			return o.measure(ctx, &results[i])
		}
		if err := c.withOverloaded(ctx, r, t, nodes, measure); err != nil {
			return fmt.Errorf("%s, %d nodes: %w", t.name, nodes, err)
		}
	}

	fmt.Fprintf(out, "\nnodes: %d, senders: %d, which %s Retry-After\n\n", nodes, r.senders, policy)
	printOverload(out, binaries, results)
	return nil
}

func printOverload(out io.Writer, binaries []target, results []overloadResult) {
	best := slices.MaxFunc(results, func(a, b overloadResult) int { return cmp.Compare(a.best.perSecond, b.best.perSecond) }).best
	var table figureTable
	for i, r := range results {
		table.columns = append(table.columns, binaries[i].name)
		set := func(row, goal, format string, args ...any) {
			table.set(row, goal, binaries[i].name, fmt.Sprintf(format, args...))
		}
		set("samples accepted per second without overload; CPU for each", "", "%.0f; %.0f ns", r.best.perSecond, r.best.cpuEach)
		set("the same under overload", "", "%.0f; %.0f ns", r.rate.perSecond, r.rate.cpuEach)
		set("requests in flight under overload, on average", "", "%.0f", r.rate.inFlight)
		set("rate under overload, beside the best rate", "≥ 85 %", "%.0f %%", 100*r.rate.perSecond/best.perSecond)
		set("requests with a 503 for each accepted one", "", "%.2f", r.refusals/r.rate.requests)
		set("a current write, and a small query, p90", "≤ 2 s each", "%.2f s; %.2f s", r.write.Seconds(), r.query.Seconds())
		set("scrapes lost; rule evaluations over 10 s late; nodes declared dead", "0; 0; 0", "%d; %.0f; %.0f", r.scrapesLost, r.lateRules, r.dead)
		set("nodes that were unfit in the last minute", "0", "%.0f", r.unfit)
		set("time until latencies are normal", "≤ 5 s", "%.1f s", r.recovery.Seconds())
		set("hinted frames", "", "%.0f", r.hints)
		set("acknowledged samples that are missing", "0", "%d", r.missingSamples)
	}
	table.print(out)
}

// overloaded is a cluster that scrapes, evaluates a rule, and has senders with a backlog.
type overloaded struct {
	overloadRun
	*members
	load *senders
}

// withOverloaded starts a cluster, creates the series of its senders, and calls f.
func (c *config) withOverloaded(ctx context.Context, r overloadRun, t target, nodes int, f func(*overloaded) error) error {
	dir, err := c.fresh("overload")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var targets []string
	for range overloadTargets {
		exporter := httptest.NewServer(http.HandlerFunc(exposeOverloadSeries))
		defer exporter.Close()
		targets = append(targets, exporter.Listener.Addr().String())
	}
	rules := fmt.Appendf(nil, "groups: [{name: g, interval: %s, rules: [{record: 'job:up:sum', expr: 'sum by (job) (up)'}]}]\n", overloadInterval)
	if err := errors.Join(
		os.WriteFile(filepath.Join(dir, "rules.yml"), rules, 0o644),
		os.WriteFile(filepath.Join(dir, scaleConfigFile), fmt.Appendf(nil, overloadConfig, overloadInterval, strings.Join(targets, ", ")), 0o644),
	); err != nil {
		return err
	}
	t.cores = r.cores
	if r.memory != "" {
		t.env = append(slices.Clip(t.env), "GOMEMLIMIT="+r.memory)
	}
	m := &members{plain: scaleTarget(t, dir), layout: layout{nodes, min(nodes, scaleReplicas)}, zones: scaleZones, dir: dir}
	if nodes == 1 {
		m.layout.factor = 0
	}
	defer m.kill()
	progress("%s: start %d nodes, and create the series", t.name, nodes)
	starting, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := m.start(starting); err != nil {
		return err
	}
	o := &overloaded{r, m, newSenders(m.nodes, r.senders, c.batch, c.seed)}
	if err := o.load.run(starting, calmSenders[0], 1); err != nil {
		return err
	}
	return f(o)
}

// sendFor runs senders for a time, after which they all disconnect.
func (o *overloaded) sendFor(ctx context.Context, senders int, span time.Duration) (throughput, error) {
	ctx, cancel := context.WithTimeout(ctx, span)
	defer cancel()
	acked, inFlight := o.load.acked.Load(), o.load.inFlightSum.Load()
	before, err := cpuOf(o.nodes)
	if err = cmp.Or(err, o.load.run(ctx, senders, 0)); err != nil {
		return throughput{}, err
	}
	after, err := cpuOf(o.nodes)
	acked = o.load.acked.Load() - acked
	inFlight = (o.load.inFlightSum.Load() - inFlight) * o.load.batch
	return throughput{
		perSecond: float64(acked) / span.Seconds(),
		cpuEach:   ratio(int64(after-before), acked),
		inFlight:  ratio(inFlight, acked),
		requests:  ratio(acked, o.load.batch),
	}, err
}

func (o *overloaded) measure(ctx context.Context, r *overloadResult) error {
	for _, senders := range calmSenders {
		got, err := o.sendFor(ctx, senders, calmSpan)
		if err != nil {
			return err
		}
		progress("%d senders: %.0f samples a second", senders, got.perSecond)
		if got.perSecond > r.best.perSecond {
			r.best = got
		}
	}
	p := newProber(o.load)
	normal, err := p.normal(ctx)
	if err != nil {
		return err
	}
	before, err := sumMetrics(ctx, o.nodes)
	if err != nil {
		return err
	}
	progress("%d senders", o.senders)
	began, refused := time.Now(), o.load.refused.Load()
	var g errgroup.Group
	g.Go(func() (err error) {
		r.rate, err = o.sendFor(ctx, o.senders, o.span)
		if r.refusals = float64(o.load.refused.Load() - refused); err == nil {
			r.recovery, err = p.recovery(ctx, normal)
		}
		return err
	})
	g.Go(func() (err error) {
		r.write, r.query, err = p.during(ctx, o.span)
		return err
	})
	if err := g.Wait(); err != nil {
		return err
	}
	if r.missingSamples, err = o.load.missing(ctx, o.nodes[0]); err != nil {
		return err
	}
	after, err := sumMetrics(ctx, o.nodes)
	if err != nil {
		return err
	}
	grown := func(name string) float64 { return after[name] - before[name] }
	r.lateRules = grown("barograph_rule_group_lateness_seconds_count") - grown(`barograph_rule_group_lateness_seconds_bucket{le="10"}`) +
		grown("barograph_rule_group_iterations_missed_total")
	r.dead, r.hints = grown("barograph_gossip_false_deaths_total"), grown("barograph_router_missed_frames_total")
	r.unfit = after["barograph_node_unfit"]
	span := o.span.Truncate(overloadInterval)
	scrapes, err := valueAt(ctx, o.nodes[0], fmt.Sprintf(`sum(sum_over_time(up{job="node"}[%dms]))`, span.Milliseconds()), began.Add(span))
	r.scrapesLost = overloadTargets*int(span/overloadInterval) - int(scrapes)
	return err
}

// sumMetrics returns the sums of all nodes' metrics, both with their labels and by name alone.
func sumMetrics(ctx context.Context, nodes []*server) (map[string]float64, error) {
	sums := map[string]float64{}
	for _, node := range nodes {
		all, err := node.metrics(ctx)
		if err != nil {
			return nil, err
		}
		for series, v := range all {
			if name, _, labelled := strings.Cut(series, "{"); labelled {
				sums[name] += v
			}
			sums[series] += v
		}
	}
	return sums, nil
}

// upgrade restarts one node after the other with another binary while all senders run.
func (o *overloaded) upgrade(ctx context.Context, out io.Writer, to target) error {
	loading, stop := context.WithCancel(ctx)
	defer stop()
	var g errgroup.Group
	g.Go(func() error { return o.load.run(loading, o.senders, 0) })
	acked := o.load.acked.Load()
	for i, old := range o.nodes {
		pause(ctx, o.span/time.Duration(len(o.nodes)))
		progress("upgrade n%d; %d samples are acknowledged", i+1, o.load.acked.Load())
		old.stop()
		old.binary = to.binary
		node, err := start(ctx, old.target, old.dir)
		if err != nil {
			stop()
			return errors.Join(err, g.Wait())
		}
		o.nodes[i] = node
		o.load.nodes[i].Store(node)
	}
	pause(ctx, calmSpan)
	stop()
	if err := g.Wait(); err != nil {
		return err
	}
	acked = o.load.acked.Load() - acked
	missing, err := o.load.missing(ctx, o.nodes[0])
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d nodes acknowledged %d samples during their upgrade; %d are missing.\n", len(o.nodes), acked, missing)
	if missing != 0 {
		return errors.New("the cluster does not have exactly the acknowledged samples")
	}
	return nil
}
