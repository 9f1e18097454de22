package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// pushRun has the settings of "bench pushes".
type pushRun struct {
	groups   int
	series   int // of each group
	interval time.Duration
	span     time.Duration
	// reconnect opens a new connection for each push. Java's client does this if a connection was idle for longer than
	// the server keeps it.
	reconnect bool
}

// runPushes sends the same samples to two nodes side by side: to one as pushes of many groups, to the other by remote
// write.
func (c *config) runPushes(ctx context.Context, out io.Writer, r pushRun) error {
	tested := version(ctx, c.targets[0])
	results := []*taken{{name: "pushed"}, {name: "remote write"}}
	g, ctx := errgroup.WithContext(ctx)
	warm := &gate{open: make(chan struct{})}
	warm.closed.Store(int32(len(results)))
	for i, sender := range []sender{r.pushes(), r.writes(c.batch)} {
		g.Go(func() error {
			if err := c.measurePushes(ctx, sender, r, warm, results[i]); err != nil {
				return fmt.Errorf("%s: %w", results[i].name, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	fmt.Fprintf(out, "barograph %s: %d groups of %d series, pushed every %s; measured for %s after two pushes of each.\n\n",
		tested, r.groups, r.series, r.interval, r.span)
	return printTaken(out, results, r.groups*r.series)
}

// gate opens for all when pass has been called as often as the value of closed.
type gate struct {
	closed atomic.Int32
	open   chan struct{}
}

func (g *gate) pass() {
	if g.closed.Add(-1) == 0 {
		close(g.open)
	}
}

// sender sends samples in parts, and each part once a round.
type sender struct {
	parts   int
	samples int // of each part; the last may have fewer
	beside  int // maximum number of parts that are sent at the same time
	send    func(ctx context.Context, s *server, part, round int) error
}

func (r *pushRun) pushes() sender {
	const beside = 500
	all, connections := pushedSeries(r.series), make([]connection, beside)
	return sender{r.groups, r.series, beside, func(ctx context.Context, s *server, part, round int) error {
		c := &connections[part%beside]
		err := c.put(ctx, s.addr, "/metrics/job/"+jobName(part), appendText(nil, all, part, round))
		if r.reconnect {
			c.close()
		}
		return err
	}}
}

func (r *pushRun) writes(batch int) sender {
	all, groups := pushedSeries(r.series), max(1, batch/r.series)
	return sender{(r.groups + groups - 1) / groups, groups * r.series, 8, func(ctx context.Context, s *server, part, round int) error {
		var raw []byte
		now := time.Now().UnixMilli()
		for pusher := part * groups; pusher < min(r.groups, (part+1)*groups); pusher++ {
			raw = appendWrite(raw, all, pusher, round, now)
		}
		return push(ctx, s, compress(raw))
	}}
}

// warmUp is the number of rounds that are sent without pauses before the first round at the interval.
const warmUp = 2

// run sends each part twice without pauses. Then it sends each part once an interval, spread over the interval, until
// ctx ends.
func (d *sender) run(ctx context.Context, s *server, warm *gate, interval time.Duration, sent *atomic.Int64) error {
	if err := d.rounds(ctx, s, 0, warmUp, time.Now(), 0, sent); err != nil {
		return err
	}
	warm.pass()
	return d.rounds(ctx, s, warmUp, math.MaxInt, time.Now(), interval, sent)
}

// rounds sends all parts in each of the given rounds.
func (d *sender) rounds(ctx context.Context, s *server, from, to int, begin time.Time, interval time.Duration, sent *atomic.Int64) error {
	g, ctx := errgroup.WithContext(ctx)
	for w := range min(d.beside, d.parts) { // A goroutine without a part would never notice that ctx has ended.
		g.Go(func() error {
			for round := from; round < to; round++ {
				for part := w; part < d.parts; part += d.beside {
					due := begin.Add(time.Duration(round-from)*interval + interval*time.Duration(part)/time.Duration(d.parts))
					if !pause(ctx, time.Until(due)) {
						return nil
					}
					if err := d.send(ctx, s, part, round); ctx.Err() != nil {
						return nil
					} else if err != nil {
						return err
					}
					sent.Add(int64(d.samples))
				}
			}
			return nil
		})
	}
	return g.Wait()
}

func (c *config) measurePushes(ctx context.Context, from sender, r pushRun, warm *gate, res *taken) error {
	dir, err := c.fresh(fmt.Sprint("pushes-", from.parts))
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s, err := start(ctx, c.targets[0], dir)
	if err != nil {
		return err
	}
	defer s.stop()
	g, ctx := errgroup.WithContext(ctx)
	sending, stop := context.WithCancel(ctx)
	var sent atomic.Int64
	g.Go(func() error { return from.run(sending, s, warm, r.interval, &sent) })
	g.Go(func() error {
		defer stop()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-warm.open:
		}
		if !pause(ctx, r.interval/2) {
			return ctx.Err()
		}
		if err := res.measure(ctx, s, r.span, sent.Load); err != nil {
			return err
		}
		res.fault = r.check(ctx, s, res.samples)
		return nil
	})
	return g.Wait()
}

// check checks that the samples were sent in time and that the node has stored them.
func (r *pushRun) check(ctx context.Context, s *server, samples int64) error {
	if due := float64(r.span) / float64(r.interval) * float64(r.groups*r.series); float64(samples) < 0.95*due {
		return fmt.Errorf("%d samples were sent where %.0f were due", samples, due)
	}
	for name := range map[string]bool{pushedSeries(1)[0].labels[0].value: true, pushedSeries(r.series)[r.series-1].labels[0].value: true} {
		q := fmt.Sprintf(`count(%s{job=~"flink.*", task_name=~"S.*"})`, name)
		got, err := askAt(ctx, s, q, time.Now().UnixMilli())
		if err != nil {
			return err
		}
		for _, v := range got[""] {
			if v != float64(2*r.groups) {
				err = fmt.Errorf("%s is %v, and should be %d", q, v, 2*r.groups)
			}
		}
		if len(got) != 1 {
			err = errors.New(q + " has no result")
		}
		if err != nil {
			return err
		}
	}
	return nil
}
