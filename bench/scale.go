package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// scaleRun has the settings of "bench scale".
type scaleRun struct {
	sizes        []int
	span         time.Duration // of the warm-up, and of the measured load
	rate         float64       // requests per second and node
	readyTimeout time.Duration
	profiles     string // directory for CPU profiles; empty for none
	victoria     string // directory with vmstorage and vminsert; if set, these are measured instead of Barograph
}

const (
	scaleZones, scaleReplicas = 3, 3

	seriesPerNode = 10_000
	// scaleSeriesLimit is active_series at all sizes. 48 nodes hold ten times as many series.
	scaleSeriesLimit = 48 * seriesPerNode / 10
	// scaleIdleSpan is the interval at which nodes scrape themselves, so that each does so once while it is measured.
	scaleIdleSpan = 15 * time.Second
)

// parseSizes parses a list such as 3,12,24.
func parseSizes(list string) ([]int, error) {
	var sizes []int
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < scaleReplicas {
			return nil, fmt.Errorf("invalid cluster size %q: must be a number of at least %d", text, scaleReplicas)
		}
		sizes = append(sizes, n)
	}
	return sizes, nil
}

// scaleResult has the measurements of one cluster. Those after a failure are missing.
type scaleResult struct {
	nodes   int
	failure error

	ready     time.Duration
	emptyHeap float64 // bytes of a node before the load

	rejected, failed int64 // samples, including those of the warm-up
	limitLifted      bool
	load             *offered
	loadCPU          time.Duration // of all nodes
	loadWall         time.Duration

	idleCPU float64 // CPU seconds per second of a node
	heap    float64 // bytes of a node after the load
	series  float64 // in the head of a node

	instant, ranged, degraded *queryCost
}

// runScale measures one cluster size after another, and prints a table. A cluster that fails does not end the run.
func (c *config) runScale(ctx context.Context, out io.Writer, r scaleRun) error {
	measure := c.measureScale
	if r.victoria != "" {
		measure = c.measureVictoria
	}
	var results []*scaleResult
	for _, nodes := range r.sizes {
		res := &scaleResult{nodes: nodes}
		if res.failure = measure(ctx, r, res); ctx.Err() != nil {
			return ctx.Err()
		}
		results = append(results, res)
	}
	fmt.Fprintf(out, "%d replicas in %d zones. For each node, %d series and %g requests of %d samples a second, for %s. active_series is %d.\n\n",
		scaleReplicas, scaleZones, seriesPerNode, r.rate, c.batch, r.span, scaleSeriesLimit)
	printScale(out, results)
	if r.victoria != "" {
		return nil
	}
	progress("compute placements")
	figures, err := resize(c.seed, largestPlacement)
	if err != nil {
		return fmt.Errorf("compute placements: %w", err)
	}
	figures.print(out)
	return nil
}

func (c *config) measureScale(ctx context.Context, r scaleRun, res *scaleResult) error {
	dir, err := c.fresh("scale")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	m := &members{plain: scaleTarget(c.targets[0], dir), layout: layout{res.nodes, scaleReplicas}, zones: scaleZones, dir: dir}
	defer m.kill()
	if err := m.writeSeriesLimit(scaleSeriesLimit); err != nil {
		return err
	}
	progress("start %d nodes", res.nodes)
	begin := time.Now()
	starting, cancel := context.WithTimeout(ctx, r.readyTimeout)
	defer cancel()
	if err := m.start(starting); errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("not ready within %s", r.readyTimeout)
	} else if err != nil {
		return err
	}
	res.ready = time.Since(begin)
	progress("ready after %.1f s", res.ready.Seconds())
	if res.emptyHeap, _, err = heapOf(ctx, m.nodes); err != nil {
		return err
	}
	if err := c.loadScale(ctx, r, loaded{m.nodes, m.nodes, m.liftSeriesLimit}, res); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	if err := r.measureIdle(ctx, m.nodes, res); err != nil {
		return err
	}
	if res.heap, res.series, err = heapOf(ctx, m.nodes); err != nil {
		return err
	}
	progress("query, kill a node, and query again")
	return queryScale(ctx, m.nodes, res)
}

func (r *scaleRun) measureIdle(ctx context.Context, processes []*server, res *scaleResult) error {
	progress("idle for %s", scaleIdleSpan)
	cpu, wall, err := r.measureCPU(ctx, processes, "idle", scaleIdleSpan, func() error {
		pause(ctx, scaleIdleSpan)
		return ctx.Err()
	})
	if err == nil {
		res.idleCPU = cpu.Seconds() / wall.Seconds() / float64(res.nodes)
	}
	return err
}

// scaleTarget returns Barograph with the configuration file in dir. The result cache stays on, since the calls that
// check it are part of a query's cost.
func scaleTarget(t target, dir string) target {
	t.args = func(data, addr string) ([]string, error) {
		return []string{
			"serve", "--storage.path=" + data, "--web.listen-address=" + addr, "--web.enable-lifecycle",
			"--config.file=" + filepath.Join(dir, scaleConfigFile),
		}, nil
	}
	return t
}

const scaleConfigFile = "barograph.yml"

// writeSeriesLimit writes the configuration file of all nodes. A negative limit is none.
func (m *members) writeSeriesLimit(limit int) error {
	return os.WriteFile(filepath.Join(m.dir, scaleConfigFile), fmt.Appendf(nil, "barograph:\n  limits:\n    active_series: %d\n", limit), 0o644)
}

func (m *members) liftSeriesLimit(ctx context.Context) error {
	if err := m.writeSeriesLimit(-1); err != nil {
		return err
	}
	for _, s := range m.nodes {
		if err := post(ctx, "http://"+s.addr+"/-/reload"); err != nil {
			return err
		}
	}
	return nil
}

// kill kills all nodes at once. If they stopped one at a time, the others would be busy reacting to that.
func (m *members) kill() {
	for _, s := range m.nodes {
		_ = s.cmd.Process.Kill() // It may have exited.
	}
	for _, s := range m.nodes {
		s.kill()
	}
}

// loaded is a cluster under load.
type loaded struct {
	all       []*server // the processes whose CPU time counts
	receivers []*server // those that accept writes
	// liftSeriesLimit is nil if there is no limit.
	liftSeriesLimit func(context.Context) error
}

// loadScale warms the cluster up with one sample of each series, and then measures it under load. If the warm-up reaches
// the series limit, the limit is lifted, so that the other figures are still those of a cluster that stores all samples.
func (c *config) loadScale(ctx context.Context, r scaleRun, m loaded, res *scaleResult) error {
	interval := time.Duration(float64(time.Second) / (r.rate * float64(res.nodes)))
	round := interval * time.Duration(seriesPerNode*res.nodes) / time.Duration(c.batch)
	rounds := 1 + max(1, int((r.span+round/2)/round))
	rec, err := record(c.dir, plan{
		series: seriesPerNode * res.nodes, perSeries: 1, interval: round.Milliseconds(), rounds: rounds,
		end: time.Now().UnixMilli(), batch: c.batch, conns: 1, seed: c.seed, live: true,
	})
	if err != nil {
		return fmt.Errorf("encode requests: %w", err)
	}
	defer rec.file.Close()
	progress("create the series in %s", r.span)
	rng := rand.New(rand.NewPCG(c.seed, uint64(res.nodes)))
	first := rec.part(0, 1, rounds)
	warmUp, err := offer(ctx, m.receivers, first, r.span/time.Duration(max(1, len(first.requests))), rng)
	if err != nil {
		return err
	}
	if res.limitLifted = warmUp.rejected > 0 && m.liftSeriesLimit != nil; res.limitLifted {
		if err := m.liftSeriesLimit(ctx); err != nil {
			return err
		}
	}
	progress("load for %s", r.span)
	var load *offered
	res.loadCPU, res.loadWall, err = r.measureCPU(ctx, m.all, "load", r.span*3/4, func() (err error) {
		load, err = offer(ctx, m.receivers, rec.part(1, rounds, rounds), interval, rng)
		return err
	})
	if err != nil {
		return err
	}
	res.load, res.rejected, res.failed = load, warmUp.rejected+load.rejected, warmUp.failed+load.failed
	return nil
}

// measureCPU returns the CPU time that all nodes use while work runs, and how long it runs. If profiles are wanted, it
// saves one of the first node under the name of the phase.
func (r *scaleRun) measureCPU(
	ctx context.Context, nodes []*server, phase string, profileFor time.Duration, work func() error,
) (cpu, wall time.Duration, err error) {
	var g errgroup.Group
	if r.profiles != "" {
		g.Go(func() error {
			return nodes[0].saveProfile(ctx, profileFor, filepath.Join(r.profiles, fmt.Sprintf("%s-%d.pprof", phase, len(nodes))))
		})
	}
	begin := time.Now()
	before, err := cpuOf(nodes)
	if err == nil {
		err = work()
	}
	after, afterErr := cpuOf(nodes)
	wall = time.Since(begin)
	return after - before, wall, errors.Join(err, afterErr, g.Wait())
}

func (s *server) saveProfile(ctx context.Context, span time.Duration, path string) error {
	body, err := s.send(ctx, apiRequest{path: fmt.Sprint("/debug/pprof/profile?seconds=", max(1, int(span.Seconds())))})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, body, 0o644)
}

var heapAlloc = regexp.MustCompile(`(?m)^# HeapAlloc = (\d+)$`)

// heapOf returns the mean live heap of the nodes in bytes, and the mean number of series in their heads.
func heapOf(ctx context.Context, nodes []*server) (heap, series float64, err error) {
	for _, s := range nodes {
		if _, err := s.send(ctx, apiRequest{path: "/debug/pprof/heap?gc=1"}); err != nil { // It takes two collections to empty a sync.Pool.
			return 0, 0, err
		}
		_, body, err := get(ctx, "http://"+s.addr+"/debug/pprof/heap?gc=1&debug=1")
		if err != nil {
			return 0, 0, err
		}
		match := heapAlloc.FindSubmatch(body)
		if match == nil {
			return 0, 0, fmt.Errorf("the heap profile has no HeapAlloc: %.200s", body)
		}
		bytes, err := strconv.ParseFloat(string(match[1]), 64)
		if err != nil {
			return 0, 0, err
		}
		metrics, err := s.metrics(ctx)
		if err != nil {
			return 0, 0, err
		}
		heap, series = heap+bytes, series+metrics["barograph_head_series"]
	}
	return heap / float64(len(nodes)), series / float64(len(nodes)), nil
}
