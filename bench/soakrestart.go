package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// returnRounds is the number of rounds that a node receives as soon as it is back. They overtake its hints.
	returnRounds = 3
	// rollingAway is the number of rounds that each node misses in the rolling restart.
	rollingAway = 40
)

// measureAbsences measures an absence of each length in a new cluster.
func (s *soak) measureAbsences(ctx context.Context) error {
	for text := range strings.SplitSeq(s.away, ",") {
		away, err := time.ParseDuration(text)
		if err != nil || away < s.interval {
			return fmt.Errorf("invalid absence %q: must be a duration of at least one scrape interval", text)
		}
		if err := s.measureAbsence(ctx, text, int(away/s.interval)); err != nil {
			return err
		}
	}
	return nil
}

// measureAbsence stops one of three replicas for some rounds, and compares its peak heap after that with the others'.
func (s *soak) measureAbsence(ctx context.Context, name string, away int) error {
	m, err := s.startWatched(ctx, 3, 0)
	if err != nil {
		return err
	}
	defer m.close()
	g := s.ahead(cmp.Or(s.series, 1_000_000), soakSlot)
	round := func() error { return m.send(ctx, g) }
	if err := repeat(returnRounds, round); err != nil {
		return err
	}
	if err := m.absence(ctx, 0, away, round); err != nil {
		return err
	}
	var heaps [3]float64
	for i, node := range m.nodes {
		p, err := node.peaks(ctx)
		if err != nil {
			return err
		}
		heaps[i] = float64(p.heap) / float64(g.series)
	}
	others := (heaps[1] + heaps[2]) / 2
	s.report(fmt.Sprintf("peak heap of a replica that was away for %s, beside the others, %d series", name, g.series), "≤ 1.3 ×",
		"%.2f × (%.0f and %.0f B per series)", heaps[0]/others, heaps[0], others)
	return m.verifyEach(ctx, g)
}

// measureRolling restarts three replicas in turn under a limit of memory. A slot ends while the first is away. All flush
// while the second is away, and that one when it is back.
func (s *soak) measureRolling(ctx context.Context) error {
	series := cmp.Or(s.series, 3_000_000)
	m, err := s.startWatched(ctx, 3, int64(series)*s.seriesBytes)
	if err != nil {
		return err
	}
	defer m.close()
	const slotAt, flushAt = 25, 65
	g := s.ahead(series, slotAt*s.interval)
	var flushes errgroup.Group
	defer func() { _ = flushes.Wait() }() // Its error only matters if nothing else has failed.
	flushed := map[string]bool{}
	round := func() error {
		for _, node := range m.running() {
			if g.round >= flushAt && !flushed[node.dir] {
				flushed[node.dir] = true
				flushes.Go(func() error { return s.target.flush(ctx, node) })
			}
		}
		return m.send(ctx, g)
	}
	if err := round(); err != nil {
		return err
	}
	var peak peaks
	var cpu time.Duration
	account := func(node *server) error {
		p, err := node.peaks(ctx)
		progress("%s: peak heap %d MiB, peak RSS %d MiB", filepath.Base(node.dir), p.heap>>20, p.rss>>20)
		u, err2 := node.usage()
		peak, cpu = peaks{max(peak.heap, p.heap), max(peak.rss, p.rss)}, cpu+u.cpu
		return m.explain(cmp.Or(err, err2))
	}
	for i := range m.nodes {
		if err := errors.Join(m.explain(flushes.Wait()), account(m.nodes[i])); err != nil {
			return err
		}
		if err := m.absence(ctx, i, rollingAway, round); err != nil {
			return err
		}
	}
	for _, node := range m.nodes {
		if err := account(node); err != nil {
			return err
		}
	}
	s.report(fmt.Sprintf("rolling restart, %d rounds of %d series: peak heap; peak RSS, per series", g.round, series),
		fmt.Sprintf("≤ %d B", s.seriesBytes), "%d; %d B", peak.heap/int64(series), peak.rss/int64(series))
	s.report("rolling restart: CPU of all nodes per sample", "", "%.0f ns", float64(cpu)/float64(g.samples()))
	if err := m.verifyEach(ctx, g); err != nil {
		return err
	}
	s.report("rolling restart: samples on each replica", fmt.Sprintf("all %d", g.samples()), "all")
	return nil
}

func repeat(n int, f func() error) error {
	for range n {
		if err := f(); err != nil {
			return err
		}
	}
	return nil
}

// absence stops node i for a number of rounds, and returns when it has received its hints.
func (m *watched) absence(ctx context.Context, i, away int, round func() error) error {
	m.leave(i)
	if err := repeat(away, round); err != nil {
		return err
	}
	if err := m.comeBack(ctx, i); err != nil {
		return err
	}
	if err := repeat(returnRounds, round); err != nil {
		return err
	}
	return m.awaitHints(ctx)
}

// awaitHints returns when no node has hints.
func (m *watched) awaitHints(ctx context.Context) error {
	progress("wait until all hints are delivered")
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	for _, node := range m.nodes {
		for {
			v, err := node.metrics(ctx)
			if err = errors.Join(err, m.explain(nil)); err != nil {
				return err
			}
			if v["barograph_outbox_peers"] == 0 {
				break
			}
			pause(ctx, time.Second)
		}
	}
	return nil
}

// verifyEach stops the cluster, and checks that each replica has all samples. A standalone node opens its WAL and its
// store, so that no other replica can answer in its place.
func (m *watched) verifyEach(ctx context.Context, g *scattered) error {
	if err := m.explain(nil); err != nil {
		return err
	}
	m.stop()
	for _, node := range m.nodes {
		progress("count the samples of %s", filepath.Base(node.dir))
		dir := node.dir + "-standalone"
		err := os.Mkdir(dir, 0o755)
		for _, name := range []string{"wal", "store"} {
			err = errors.Join(err, os.Rename(filepath.Join(node.dir, name), filepath.Join(dir, name)))
		}
		if err != nil {
			return err
		}
		standalone, err := start(ctx, m.plain, dir)
		if err != nil {
			return err
		}
		err = verify(ctx, standalone, g)
		standalone.kill()
		if err != nil {
			return fmt.Errorf("%s: %w", filepath.Base(node.dir), err)
		}
	}
	return nil
}

// verify returns an error unless the server has as many samples as were acknowledged. It counts those of one metric and
// cluster at a time, to stay within the limits of a query.
func verify(ctx context.Context, s *server, g *scattered) error {
	have := int64(0)
	for _, selector := range selectors() {
		got, err := askAt(ctx, s, fmt.Sprintf("sum(count_over_time(%s[%dms]))", selector, g.now()-g.begin+1), g.now())
		if err != nil {
			return fmt.Errorf("count samples: %w", err)
		}
		for _, v := range got[""] {
			have += int64(v)
		}
	}
	if have != g.samples() {
		return fmt.Errorf("it has %d of %d acknowledged samples", have, g.samples())
	}
	return nil
}

// selectors returns selectors that together match each series of a fleet once.
func selectors() (all []string) {
	for _, f := range families() {
		for machine := range 4 {
			all = append(all, fmt.Sprintf("%s{cluster=%q}", f.name, clusterOf(machine)))
		}
	}
	return all
}
