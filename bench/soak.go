package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// soakRun has the settings of "bench soak".
type soakRun struct {
	parts       string
	away        string // durations
	sealRounds  int
	seriesBytes int64
	series      int           // 0: the default of each part
	span        time.Duration // of the parts "rounds" and "full"; 0: the default of each

	// These are for the part "full".
	kinds        string
	containerMiB int64
	replicas     int
}

const (
	// soakSlot is the time range of a flushed part, and soakGrace the time after its end at which a node flushes it.
	soakSlot, soakGrace = 2 * time.Hour, 10 * time.Minute
	soakDay             = 24 * time.Hour
)

// soak is a run of "bench soak" with one binary.
type soak struct {
	*config
	soakRun
	target target
	table  *figureTable
}

// runSoak runs each part with the baseline and then with Barograph. A part that fails does not end the run.
func (c *config) runSoak(ctx context.Context, out io.Writer, r soakRun) error {
	parts := map[string]func(*soak, context.Context) error{
		"rounds": (*soak).measureRounds, "away": (*soak).measureAbsences, "seal": (*soak).measureSeals, "rolling": (*soak).measureRolling,
		"full": (*soak).measureFull,
	}
	names := strings.Split(r.parts, ",")
	for _, name := range names {
		if parts[name] == nil {
			return fmt.Errorf("invalid part %q: must be rounds, away, seal, rolling or full", name)
		}
	}
	if c.interval <= 0 || c.interval > soakGrace || c.batch < 1 {
		return fmt.Errorf("a soak needs a positive -batch, and an -interval of at most %s", soakGrace)
	}
	var table figureTable
	binaries := slices.Concat(c.baseline, c.targets[:1])
	for _, t := range binaries {
		table.columns = append(table.columns, t.name)
	}
	var failures []error
	for _, name := range names {
		for _, t := range binaries {
			if err := parts[name](&soak{c, r, t, &table}, ctx); err != nil && ctx.Err() == nil {
				failures = append(failures, fmt.Errorf("%s: %s: %w", name, t.name, err))
			}
		}
	}
	table.print(out)
	return errors.Join(append(failures, ctx.Err())...)
}

// report adds a figure to the table.
func (s *soak) report(row, goal, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	progress("%s: %s: %s", s.target.name, row, text)
	s.table.set(row, goal, s.target.name, text)
}

// ahead returns a generator whose samples reach the start of a slot after the given time. They lie in the future, since
// a node would take those of past slots for a backfill, and flush them early.
func (s *soak) ahead(series int, untilSlot time.Duration) *scattered {
	slot := time.Now().Add(untilSlot).Truncate(soakSlot).Add(soakSlot)
	return s.newScattered(series, slot.Add(-untilSlot).UnixMilli(), s.interval.Milliseconds())
}

// measureRounds measures the CPU time of each round on a cluster of one node. Three hours cross the start of a slot twice,
// and the node flushes ten minutes after the second time, while rounds go on. At the end it is restarted.
func (s *soak) measureRounds(ctx context.Context) error {
	series, span := cmp.Or(s.series, 1_000_000), cmp.Or(s.span, 3*time.Hour)
	rounds := int(span / s.interval)
	if rounds < 9 {
		return fmt.Errorf("-span %s is too short: it must have at least 9 scrapes", span)
	}
	m, err := s.startWatched(ctx, 1, 0)
	if err != nil {
		return err
	}
	defer m.close()
	g := s.ahead(series, span/6)
	round := func() (time.Duration, error) {
		before, err := cpuOf(m.nodes)
		if err = cmp.Or(err, m.send(ctx, g)); err != nil {
			return 0, err
		}
		after, err := cpuOf(m.nodes)
		return after - before, err
	}
	if _, err := round(); err != nil { // It creates the series.
		return err
	}
	first, err := m.nodes[0].metrics(ctx)
	if err != nil {
		return err
	}
	var costs roundCosts
	var flush errgroup.Group
	flushed := make(chan struct{})
	for flushAt := rounds * 8 / 9; g.round < rounds; {
		if g.round == flushAt {
			flush.Go(func() error {
				defer close(flushed)
				return s.target.flush(ctx, m.nodes[0])
			})
		}
		flushing := g.round >= flushAt && !isClosed(flushed)
		cpu, err := round()
		if err != nil {
			return errors.Join(err, flush.Wait())
		}
		costs = append(costs, roundCost{g.round - 1, cpu, flushing})
	}
	if err := flush.Wait(); err != nil {
		return fmt.Errorf("flush: %w", err)
	}
	if err := s.reportRounds(ctx, m.nodes[0], g, costs, first); err != nil {
		return err
	}
	m.leave(0)
	if err := m.comeBack(ctx, 0); err != nil {
		return err
	}
	cpu, err := round()
	if err == nil {
		s.report("the first round after a restart, beside the median", "", "%.2f ×", float64(cpu)/float64(costs.median()))
	}
	return err
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// reportRounds reports on a node's rounds. first has its metrics before them.
func (s *soak) reportRounds(ctx context.Context, node *server, g *scattered, costs roundCosts, first map[string]float64) error {
	last, err := node.metrics(ctx)
	if err != nil {
		return err
	}
	perSample := func(cpu time.Duration) float64 { return float64(cpu) / float64(g.series) }
	median, dearest, flushing := costs.median(), costs.dearest(false), costs.dearest(true)
	if median == 0 {
		return errors.New("rounds are too short to be measured; raise -series")
	}
	s.report(fmt.Sprintf("the dearest of %d rounds of %d series, beside the median", g.round, g.series), "≤ 2.5 ×",
		"%.2f × (round %d)", float64(dearest.cpu)/float64(median), dearest.round)
	s.report("the dearest round with a flush, beside the median", "", "%.2f ×", float64(flushing.cpu)/float64(median))
	samples := float64(g.series) * float64(len(costs))
	grown := func(metric string) float64 { return (last[metric] - first[metric]) * 1e9 / samples }
	s.report("CPU per sample: median round; dearest round; mean, with the flush", "", "%.0f; %.0f; %.0f ns",
		perSample(median), perSample(dearest.cpu), grown("process_cpu_seconds_total"))
	serial := ""
	if busy := grown("barograph_gather_busy_seconds_total"); busy > 0 {
		serial = fmt.Sprintf("%.0f ns", busy)
	}
	s.report("time of the serial stage per sample", "≤ 250 ns", "%s", serial)
	p, err := node.peaks(ctx)
	if err == nil {
		s.report("peak heap; peak RSS, per series", "", "%d; %d B", p.heap/int64(g.series), p.rss/int64(g.series))
	}
	return err
}

// roundCost is the CPU time that a process has used during a round.
type roundCost struct {
	round    int
	cpu      time.Duration
	flushing bool
}

type roundCosts []roundCost

// median returns the median of the rounds without a flush.
func (all roundCosts) median() time.Duration {
	var times []time.Duration
	for _, r := range all {
		if !r.flushing {
			times = append(times, r.cpu)
		}
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// dearest returns the dearest round with a flush, or without one.
func (all roundCosts) dearest(flushing bool) (worst roundCost) {
	for _, r := range all {
		if r.flushing == flushing && r.cpu > worst.cpu {
			worst = r
		}
	}
	return worst
}

// measureSeals measures the heap of a seal with a tenth of the series, and with all of them.
func (s *soak) measureSeals(ctx context.Context) error {
	if s.sealRounds < 2 {
		return fmt.Errorf("invalid number of rounds to seal %d: must be at least 2", s.sealRounds)
	}
	series := cmp.Or(s.series, 1_000_000)
	if err := s.measureSeal(ctx, max(series/10, 1)); err != nil {
		return err
	}
	return s.measureSeal(ctx, series)
}

// measureSeal writes the samples of yesterday, with a flush after each slot, and seals that day.
func (s *soak) measureSeal(ctx context.Context, series int) error {
	m, err := s.startWatched(ctx, 1, 0)
	if err != nil {
		return err
	}
	defer m.close()
	node, slot := m.nodes[0], soakSlot.Milliseconds()
	g := s.newScattered(series, time.Now().Truncate(soakDay).Add(-soakDay).UnixMilli(), soakDay.Milliseconds()/int64(s.sealRounds))
	for g.round < s.sealRounds {
		before := g.now()
		if err := m.send(ctx, g); err != nil {
			return err
		}
		if g.now()/slot > before/slot || g.round == s.sealRounds {
			if err := s.target.flush(ctx, node); err != nil {
				return fmt.Errorf("flush: %w", err)
			}
		}
	}
	live, _, err := heapOf(ctx, m.nodes)
	if err != nil {
		return err
	}
	earlier, err := node.collections(ctx)
	if err != nil {
		return err
	}
	if err := post(ctx, "http://"+node.addr+"/api/v1/admin/storage/seal"); err != nil {
		return err
	}
	all, err := node.collections(ctx)
	if err != nil {
		return err
	}
	if v, err := node.metrics(ctx); err != nil || v["barograph_storage_seals_total"] == 0 {
		return cmp.Or(err, errors.New("the node has sealed nothing"))
	}
	s.report(fmt.Sprintf("extra heap to seal %d samples of each of %d series", s.sealRounds, series), "≤ 256 MiB",
		"%.0f MiB", (float64(slices.Max(all[len(earlier)-1:]))-live)/(1<<20))
	return verify(ctx, node, g)
}
