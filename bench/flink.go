package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// runFlink gives each target the same load, and prints one table for all of them.
func (c *config) runFlink(ctx context.Context, out io.Writer, r flinkRun) error {
	plan, err := r.plan()
	if err != nil {
		return err
	}
	chosen, err := c.pushTargets(r.targets, r.interval)
	if err != nil {
		return err
	}

	results, errs := make([]*flinkResult, len(chosen)), make([]error, len(chosen))
	var running sync.WaitGroup
	for i, t := range chosen {
		running.Go(func() {
			results[i] = &flinkResult{name: t.name, version: version(ctx, t.programs[0]), peer: !t.isBarograph()}
			if err := c.measureFlink(ctx, plan, t, results[i]); err != nil {
				errs[i] = fmt.Errorf("%s: %w", t.name, err)
			}
		})
		if !r.together {
			running.Wait()
		}
	}
	running.Wait()

	// The figures of a target that has failed a check help to explain why, so they are printed too.
	printFlink(out, plan, results)
	return errors.Join(errs...)
}

// flinkTrial is the run of one target.
type flinkTrial struct {
	*flinkLoad
	result *flinkResult
	batch  int
	seed   uint64
}

// measureFlink starts a target, takes it through all phases, and checks what it has stored.
func (c *config) measureFlink(ctx context.Context, plan *flinkPlan, t *pushTarget, result *flinkResult) error {
	dir, err := c.fresh("flink-" + t.name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer t.stop()
	if err := t.start(ctx, dir); err != nil {
		return err
	}

	trial := &flinkTrial{flinkLoad: newFlinkLoad(plan, t, time.Now()), result: result, batch: c.batch, seed: c.seed}
	result.log = trial.log
	if err := trial.run(ctx); err != nil {
		return err
	}
	if err := t.checkRunning(); err != nil {
		return err
	}

	if !t.isBarograph() {
		note, err := trial.describePeer(ctx)
		if err != nil {
			return err
		}
		result.notes = append(result.notes, note)
		return nil
	}
	return errors.Join(trial.log.limitErr, trial.checkStored(ctx))
}

// run returns when the phases are over and every push has been answered or has timed out.
func (t *flinkTrial) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var clients, throttle sync.WaitGroup
	defer throttle.Wait()
	defer clients.Wait()
	defer cancel()

	if t.plan.cpuLimit > 0 {
		throttle.Go(func() { limitCPU(ctx, t.target.processes, t.plan.cpuLimit) })
	}
	for slot := range t.plan.clients() {
		clients.Go(func() { t.runClient(ctx, slot) })
	}
	if err := t.measurePhases(ctx); err != nil {
		return err
	}
	clients.Wait()
	return nil
}

// measurePhases reads the target's counters at the end of each phase. The phases follow the clock, as the clients do, so a slow
// restart goes on into the next phase.
func (t *flinkTrial) measurePhases(ctx context.Context) error {
	var (
		disruptions             sync.WaitGroup
		restartErr, overloadErr error
		restartNote, loadNote   string
	)
	ctx, cancel := context.WithCancel(ctx)
	defer disruptions.Wait()
	defer cancel()

	before, err := t.target.costs(ctx)
	if err != nil {
		return err
	}
	for i, phase := range t.plan.phases {
		end := t.began.Add(phase.to)
		switch phase.name {
		case restartPhase:
			disruptions.Go(func() { restartNote, restartErr = t.restart(ctx) })
		case overloadPhase:
			disruptions.Go(func() { loadNote, overloadErr = t.overload(ctx, end) })
		}
		if !pause(ctx, time.Until(end)) {
			return ctx.Err()
		}

		after, err := t.target.costs(ctx)
		if err != nil {
			return err
		}
		t.result.costs = append(t.result.costs, after.since(before))
		before = after
		progress("%s, %s: %s", t.target.name, phase.name, t.log.describe(i))
	}

	disruptions.Wait()
	t.result.notes = append(t.result.notes, restartNote, loadNote)
	return errors.Join(restartErr, overloadErr)
}

func (t *flinkTrial) restart(ctx context.Context) (note string, err error) {
	began := time.Now()
	if err := t.target.restart(ctx); err != nil {
		return "", fmt.Errorf("restart: %w", err)
	}
	return fmt.Sprintf("It was ready %.1f s after the restart began.", time.Since(began).Seconds()), nil
}

// overload replays a backlog by remote write until end, with the senders of "bench overload".
func (t *flinkTrial) overload(ctx context.Context, end time.Time) (note string, err error) {
	var nodes []*server
	for _, p := range t.target.receivers {
		nodes = append(nodes, p.current())
	}
	if nodes[0].write == "" {
		return "It accepts no remote write, so it was not overloaded.", nil
	}

	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	s := newSenders(nodes, t.plan.senders, t.batch, t.seed)
	s.policy = obeyRetryAfter
	if err := s.run(ctx, t.plan.senders, 0); err != nil {
		return "", fmt.Errorf("remote write: %w", err)
	}
	return fmt.Sprintf("It accepted %d samples by remote write, and refused %d requests.", s.acked.Load(), s.refused.Load()), nil
}
