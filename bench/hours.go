package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

// measureLong measures a load of which the requests would not fit on the disk. So each target gets its own recording of
// the same data, a part at a time.
func (c *config) measureLong(ctx context.Context, s *scenario) (*outcome, error) {
	o := &outcome{scenario: s}
	plan := c.plan(s)
	for _, t := range c.withBaseline() {
		r, err := newRecorder(c.dir, plan)
		if err != nil {
			return nil, fmt.Errorf("encode requests: %w", err)
		}
		o.rec = r.rec
		res := &result{target: t.name, version: version(ctx, t), series: r.rec.series}
		err = c.measureParts(ctx, s, t, r, res)
		r.rec.file.Close()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", t.name, err)
		}
		o.results = append(o.results, res)
	}
	return o, nil
}

// partRounds is the number of scrapes in a part of a recording.
const partRounds = 20

func (c *config) measureParts(ctx context.Context, sc *scenario, t target, r *recorder, res *result) error {
	dir, err := c.fresh(t.name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s, err := start(ctx, t, dir)
	if err != nil {
		return err
	}
	defer s.stop()
	rounds := r.plan.rounds
	flushAt := int(int64(rounds) * int64(sc.flushAfter) / int64(sc.span))
	for r.round < rounds {
		until := rounds
		if r.round < flushAt {
			until = flushAt
		}
		progress("%s: load %s, %d of %d scrapes", sc.name, t.name, r.round, rounds)
		if err := r.record(min(partRounds, until-r.round)); err != nil {
			return fmt.Errorf("encode requests: %w", err)
		}
		before, err := s.usage()
		if err != nil {
			return err
		}
		all, err := load(ctx, []*server{s}, r.rec, r.plan.conns)
		if err != nil {
			return err
		}
		after, err := s.usage()
		if err != nil {
			return err
		}
		res.cpu += after.cpu - before.cpu
		res.samples += all.samples
		if err := r.forget(); err != nil {
			return err
		}
		if r.round == flushAt {
			if err := t.flush(ctx, s); err != nil {
				return fmt.Errorf("flush: %w", err)
			}
		}
	}
	u, err := s.usage()
	if err != nil {
		return err
	}
	res.peakRSS = u.peakRSS
	return res.checkLoad1(ctx, s, r.rec)
}

// checkLoad1 counts the samples of one metric, since counting all would take longer than the load.
func (r *result) checkLoad1(ctx context.Context, s *server, rec *recording) error {
	span := time.Duration(rec.maxt-rec.mint+1000) * time.Millisecond
	got, err := askAt(ctx, s, fmt.Sprintf("sum(count_over_time(node_load1[%dms]))", span.Milliseconds()), rec.maxt)
	if err != nil {
		return fmt.Errorf("count samples: %w", err)
	}
	have := int64(0)
	for _, v := range got[""] {
		have = int64(v)
	}
	// The last machine may lack the metric.
	r.missing = max(0, (rec.machines-1)*int64(rec.plan.rounds)-have)
	return nil
}
