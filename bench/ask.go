package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// rangeQuery is a range query. Its steps never fall on a scrape, since Prometheus 2 includes a sample at the very
// beginning of a range, and Prometheus 3 does not.
type rangeQuery struct {
	query    string
	from, to int64
	step     time.Duration
}

func questions(sc *scenario, rec *recording) []rangeQuery {
	to := awayFromScrapes(rec)
	var qs []rangeQuery
	for _, w := range sc.windows {
		for _, q := range queries {
			qs = append(qs, rangeQuery{q, to - w.length.Milliseconds(), to, w.step})
		}
	}
	return qs
}

func (q *rangeQuery) String() string {
	return fmt.Sprintf("`%s` over %s", q.query, time.Duration(q.to-q.from)*time.Millisecond)
}

func (q *rangeQuery) form() url.Values {
	return url.Values{
		"query": {q.query}, "start": {seconds(q.from)}, "end": {seconds(q.to)}, "step": {seconds(q.step.Milliseconds())},
	}
}

// askAll runs one query after another, and measures the server's CPU time for each.
func (c *config) askAll(ctx context.Context, s *server, sc *scenario, rec *recording, r *result) error {
	for _, q := range questions(sc, rec) {
		a, err := s.query(ctx, rangePath, q.form()) // This first run also warms up the server.
		if err != nil {
			r.failures = append(r.failures, fmt.Sprintf("%s: %v", q.query, err))
		}
		r.answers = append(r.answers, a)
		before, err := s.usage()
		if err != nil {
			return err
		}
		// The kernel counts CPU time in ticks of 10 ms, so repeat the query until enough ticks have passed.
		n, begin := 0, time.Now()
		var spent time.Duration
		for n < c.repeat || spent < 100*time.Millisecond && time.Since(begin) < time.Second {
			if _, _, err := s.ask(ctx, rangePath, q.form()); err != nil {
				return err
			}
			n++
			after, err := s.usage()
			if err != nil {
				return err
			}
			spent = after.cpu - before.cpu
		}
		r.queries = append(r.queries, spent/time.Duration(n))
	}
	return ctx.Err()
}

// askTogether runs clients that send all queries in a loop, each starting with a different one. It returns the queries
// answered per second.
func (c *config) askTogether(ctx context.Context, s *server, sc *scenario, rec *recording) (float64, error) {
	qs := questions(sc, rec)
	var answered atomic.Int64
	var g errgroup.Group
	begin := time.Now()
	for i := range askers {
		g.Go(func() error {
			for n := i * len(qs) / askers; time.Since(begin) < sc.clients; n++ {
				q := &qs[n%len(qs)]
				code, body, err := s.ask(ctx, rangePath, q.form())
				if err != nil {
					return err
				}
				if code != http.StatusOK {
					return fmt.Errorf("%s: status %d: %.200s", q, code, body)
				}
				answered.Add(1)
			}
			return nil
		})
	}
	err := g.Wait()
	return float64(answered.Load()) / time.Since(begin).Seconds(), err
}

// awayFromScrapes returns the last time in the recording whose place in the interval no scrape has, or the very last
// time if there is none.
func awayFromScrapes(rec *recording) int64 {
	taken := make([]bool, rec.plan.interval)
	begin := rec.plan.end - int64(rec.plan.rounds)*rec.plan.interval
	for m := range rec.machines {
		for waver := range int64(maxWaver) {
			taken[((begin+scrapeOffset(m, rec.plan.interval)+waver)%rec.plan.interval+rec.plan.interval)%rec.plan.interval] = true
		}
	}
	for back := range rec.plan.interval {
		if at := rec.maxt - back; !taken[at%rec.plan.interval] {
			return at
		}
	}
	return rec.maxt
}
