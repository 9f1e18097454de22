package querier

import (
	"context"

	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier/cache"
)

// While workers are idle, the following slices of a query run together with the next one, each with an equal share of the query's
// memory. They are still joined one by one, in order. If any of them fails, the query goes on with one slice at a time from there,
// so its errors are those of a node with one core.

// sliceHeadroom is the memory that a slice needs beside others, as a multiple of the intended size of its selections.
const sliceHeadroom = 2

type sliceTask struct {
	steps  cache.Steps
	query  *query  // nil once it has run
	result *Result // nil unless it has succeeded
}

// evaluateNext returns the next slice with its result.
func (s *slicedRange) evaluateNext(ctx context.Context) (cache.Steps, *Result, error) {
	if len(s.ahead) == 0 {
		s.planAhead(ctx)
		if len(s.ahead) > 1 && s.evaluateAhead(ctx) != nil {
			s.workers = 1
		}
	}

	next := s.ahead[0]
	if next.result != nil {
		s.ahead = s.ahead[1:]
		return next.steps, next.result, nil
	}
	s.discardAhead()
	res, err := s.evaluate(ctx, next.steps, s.cutter.CanHalve(next.steps))
	return next.steps, res, err
}

// roomAhead returns the memory for the slices that run together. Joining a result copies it, for which a quarter is left.
func (s *slicedRange) roomAhead() int64 {
	return (s.engine.opts.MaxQueryBytes - s.joined.account.held()) / 4 * 3
}

// planAhead lists the next slice, and as many more as there are workers and memory for.
func (s *slicedRange) planAhead(ctx context.Context) {
	e := s.engine
	count := min(int64(1+e.helpers.Idle(s.workers)), s.roomAhead()/max(1, sliceHeadroom*s.sliceBytes))
	if count < 1 || e.executionOf(ctx).memory.HasWaited() || s.joined.account.MemoryIsShort() {
		count = 1
	}
	for cutter := *s.cutter; count > 0 && !cutter.Done(); count-- {
		steps := cutter.Next()
		cutter.Advance(steps, 0)
		s.ahead = append(s.ahead, &sliceTask{steps: steps})
	}
}

func (s *slicedRange) evaluateAhead(ctx context.Context) error {
	e := s.engine
	for _, task := range s.ahead {
		q, err := s.begin(ctx, s.opts, e.ranged(ctx, s.text, s.windowOf(task.steps)))
		if err != nil {
			return err
		}
		task.query = q
		q.Stats().Timers.TimerGroup = stats.NewTimerGroup() // Timers can't be shared between goroutines.

		account := q.source.account
		account.earlier, account.max = nil, s.roomAhead()/int64(len(s.ahead))
		account.exceeded.Store(true) // A limit is counted when the slice runs alone.
	}

	timers := s.joined.stats.Timers
	defer timers.GetTimer(stats.ExecTotalTime).Start().Stop()
	defer timers.GetTimer(stats.EvalTotalTime).Start().Stop()
	defer timers.GetTimer(stats.InnerEvalTime).Start().Stop()
	return e.helpers.Run(ctx, "slice", len(s.ahead), s.workers-1, func(ctx context.Context, i int) (err error) {
		task := s.ahead[i]
		task.result, err = e.evaluate(ctx, task.query, s.opts)
		task.query = nil
		return err
	})
}

// discardAhead releases the slices that have not been joined.
func (s *slicedRange) discardAhead() {
	for _, task := range s.ahead {
		if task.query != nil {
			task.query.Close()
		}
		if task.result != nil {
			task.result.Close()
		}
	}
	s.ahead = nil
}
