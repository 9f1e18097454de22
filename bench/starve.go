package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// starveRun has the settings of "bench starve".
type starveRun struct {
	nodes int
	span  time.Duration // of the overload
	rate  float64       // write requests per second and node, outside of the overload
	// cpuShare limits each node during the overload, as a multiple of a calm node's CPU usage. 0 means no limit.
	cpuShare float64
	// cpuAfter limits all nodes together from the end of the overload, as a multiple of their calm usage. 0 means no limit.
	cpuAfter float64
	stopLoad bool   // nothing is sent while the cluster recovers
	profiles string // directory for CPU profiles; empty for none
}

const (
	// starveLoadFactor multiplies the rate of writes and queries during the overload.
	starveLoadFactor = 4
	// starveRecoverySpan is the time that a cluster gets to recover.
	starveRecoverySpan = time.Minute
	// starveMeasuredSpan is the length of the two phases that are compared. Each node scrapes itself twice in it.
	starveMeasuredSpan = 2 * scaleIdleSpan
	// maxCPUAfterOverload is the most CPU that a recovered cluster may use, as a multiple of its calm usage.
	maxCPUAfterOverload = 2
)

// starvePhase has the measurements of one phase. A request counts in the phase in which it was sent.
type starvePhase struct {
	cores float64 // used by all nodes together
	requestCounts
}

// starveResult has the measurements of one cluster.
type starveResult struct {
	name                             string
	nodes                            int
	calm, starved, recovering, after starvePhase
	// first and last are the sums of the nodes' metrics before the overload and at the end.
	first, last map[string]float64
}

// recovered reports whether the cluster accepted all writes and had returned to its usual CPU usage.
func (r *starveResult) recovered() bool {
	return r.after.failedWrites.Load() == 0 && r.after.cores <= maxCPUAfterOverload*r.calm.cores
}

// runStarve measures a new cluster of the baseline and then one of Barograph, and prints a table of each run.
func (c *config) runStarve(ctx context.Context, out io.Writer, r starveRun, runs int) error {
	switch {
	case r.nodes < scaleReplicas:
		return fmt.Errorf("invalid number of nodes %d: must be at least %d", r.nodes, scaleReplicas)
	case !(r.rate >= 0.01 && r.rate <= 1000):
		return fmt.Errorf("invalid rate %g: must be between 0.01 and 1000", r.rate)
	case !(r.cpuShare >= 0 && r.cpuAfter >= 0):
		return errors.New("a CPU limit must not be negative")
	}

	for run := range runs {
		var results []*starveResult
		for _, t := range slices.Concat(c.baseline, c.targets[:1]) {
			res := &starveResult{name: t.name, nodes: r.nodes}
			if err := c.measureStarve(ctx, r, t, res); err != nil {
				return fmt.Errorf("%s: %w", t.name, err)
			}
			results = append(results, res)
		}
		fmt.Fprintf(out, "\nrun %d: %d nodes, starved for %s\n\n", run+1, r.nodes, r.span)
		printStarve(out, results)
	}
	return nil
}

func (c *config) measureStarve(ctx context.Context, r starveRun, t target, res *starveResult) error {
	dir, err := c.fresh("starve")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	m := &members{plain: scaleTarget(t, dir), layout: layout{r.nodes, scaleReplicas}, zones: scaleZones, dir: dir}
	defer m.kill()
	if err := m.writeSeriesLimit(-1); err != nil {
		return err
	}

	progress("%s: start %d nodes", t.name, r.nodes)
	starting, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := m.start(starting); err != nil {
		return err
	}
	s := &starvedCluster{nodes: m.nodes, load: newSteadyLoad(m.nodes, r.nodes*seriesPerNode, c.batch, c.seed)}
	for _, node := range m.nodes {
		s.processes = append(s.processes, newMeteredProcess(node))
	}
	if r.profiles != "" {
		s.profiles = filepath.Join(r.profiles, t.name)
	}
	defer s.profiling.Wait()
	return s.measure(ctx, r, res)
}

// starvedCluster is a cluster under a steady load.
type starvedCluster struct {
	nodes     []*server
	processes []*meteredProcess // of the nodes
	load      *steadyLoad
	profiles  string // directory; empty for none
	profiling sync.WaitGroup
}

// phasePlan describes the conditions of one phase.
type phasePlan struct {
	name  string
	span  time.Duration
	rate  float64 // write requests per second to the whole cluster
	cores float64 // that each node may use; 0 means no limit
}

func (s *starvedCluster) measure(ctx context.Context, r starveRun, res *starveResult) (err error) {
	defer s.load.wait()
	rate := r.rate * float64(r.nodes)

	// The warm-up creates all series, and fills the time range that the queries read.
	s.run(ctx, phasePlan{name: "warm-up", span: max(s.load.round(rate), steadyQueryRange), rate: rate}, &starvePhase{})
	s.run(ctx, phasePlan{name: "calm", span: starveMeasuredSpan, rate: rate}, &res.calm)
	if res.first, err = sumMetrics(ctx, s.nodes); err != nil {
		return err
	}

	limit := r.cpuShare * res.calm.cores / float64(r.nodes)
	s.run(ctx, phasePlan{name: "starved", span: r.span, rate: starveLoadFactor * rate, cores: limit}, &res.starved)

	lift := startCPULimit(ctx, s.processes, r.cpuAfter*res.calm.cores)
	recovering := phasePlan{name: "recovering", span: starveRecoverySpan, rate: rate}
	if r.stopLoad {
		recovering.rate = 0
	}
	s.run(ctx, recovering, &res.recovering)
	s.run(ctx, phasePlan{name: "after", span: starveMeasuredSpan, rate: rate}, &res.after)
	s.load.wait()
	lift()

	res.last, err = sumMetrics(ctx, s.nodes)
	return err
}

// run runs one phase. It does not wait for the responses, so the counts in got are final only after steadyLoad.wait.
func (s *starvedCluster) run(ctx context.Context, plan phasePlan, got *starvePhase) {
	for i, node := range s.nodes {
		lift := startCPULimit(ctx, s.processes[i:i+1], plan.cores)
		defer lift()

		if s.profiles != "" {
			s.profiling.Go(func() {
				// The profile ends early, since a node takes only one at a time. A starved node may still be late.
				path := filepath.Join(s.profiles, fmt.Sprintf("%s-n%d.pprof", plan.name, i+1))
				if err := node.saveProfile(ctx, plan.span*3/4, path); err != nil {
					progress("could not save %s: %v", path, err)
				}
			})
		}
	}

	began, before := time.Now(), totalCPUTime(s.processes)
	s.load.send(ctx, plan.span, plan.rate, &got.requestCounts)
	got.cores = (totalCPUTime(s.processes) - before).Seconds() / time.Since(began).Seconds()
	progress("%s: %.3f cores", plan.name, got.cores)
}

func printStarve(out io.Writer, results []*starveResult) {
	var table figureTable
	for _, r := range results {
		table.columns = append(table.columns, r.name)
		set := func(row, goal, format string, args ...any) {
			table.set(row, goal, r.name, fmt.Sprintf(format, args...))
		}
		setPhase := func(name, goal string, p *starvePhase) {
			set(name+": cores; failed writes; failed queries", goal, "%.3f (%.2f ×); %d of %d; %d of %d", p.cores, p.cores/r.calm.cores,
				p.failedWrites.Load(), p.writes, p.failedQueries.Load(), p.queries)
		}
		grown := func(name string) float64 { return r.last[name] - r.first[name] }

		setPhase("calm", "", &r.calm)
		setPhase("starved", "", &r.starved)
		setPhase("the next minute", "", &r.recovering)
		setPhase("after that minute", fmt.Sprintf("≤ %d ×; 0", maxCPUAfterOverload), &r.after)
		set("Raft terms; false deaths that a node saw, on average", "", "%.0f; %.0f",
			grown("barograph_consensus_term")/float64(r.nodes), grown("barograph_gossip_false_deaths_total")/float64(r.nodes))
		set("connections dialed; hinted frames; samples repaired", "", "%.0f; %.0f; %.0f",
			grown("barograph_rpc_dials_total"), grown("barograph_router_missed_frames_total"), grown("barograph_repair_samples_total"))
		set("at the end: bytes of hints; gaps to repair; unfit nodes", "", "%.0f; %.0f; %.0f",
			r.last["barograph_outbox_bytes"], r.last["barograph_repair_gaps"], r.last["barograph_node_unfit"])
		set("recovered", "true", "%t", r.recovered())
	}
	table.print(out)
}
