package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// liveRun has the settings of "bench live".
type liveRun struct {
	series int
	span   time.Duration

	// The remaining settings apply only if kubernetes is set.
	kubernetes       bool
	rules, scraping  bool
	honorTimestamps  bool
	pods, zones      int
	interval, settle time.Duration
	prometheus       string
}

const (
	liveInterval = 10 * time.Second
	// liveSettle is the time in which the series are created. Only their memory counts.
	liveSettle = 3 * liveInterval
)

// liveResult has the measurements of a server or a cluster, summed over its nodes.
type liveResult struct {
	name    string
	samples int64
	cpu     time.Duration
	took    time.Duration
	peakRSS int64
	half    time.Duration // longest time of the fastest half of the requests; most: of the fastest 99 %
	most    time.Duration
	missing int64
}

// contestant is a server or a cluster.
type contestant struct {
	name   string
	target target
	layout layout
}

// contestants returns the targets, and clusters of the first target.
func (c *config) contestants(ctx context.Context, clusters []layout) (all []contestant) {
	for _, t := range c.targets {
		all = append(all, contestant{t.name + " " + version(ctx, t), t, standalone})
	}
	for _, l := range clusters {
		all = append(all, contestant{l.String(), c.targets[0], l})
	}
	return all
}

// runLive sends the samples of many series in real time to one target or cluster after another.
func (c *config) runLive(ctx context.Context, out io.Writer, clusters []layout, r liveRun, runs int) error {
	for range runs {
		var results []*liveResult
		for _, t := range c.contestants(ctx, clusters) {
			res, err := c.measureLive(ctx, t, r)
			if err != nil {
				return fmt.Errorf("%s: %w", t.name, err)
			}
			results = append(results, res)
		}
		fmt.Fprintf(out, "%d series every %s for %s, %d samples in a request, %d connections\n\n", r.series, liveInterval, r.span, c.batch, c.conns)
		fmt.Fprintln(out, "| | CPUs in use | ns/sample | peak RSS, GiB | write p50, p99 ms | samples missing |\n| --- | ---: | ---: | ---: | ---: | ---: |")
		for _, r := range results {
			fmt.Fprintf(out, "| %s | %.3f | %s | %.2f | %s, %s | %d |\n", r.name, r.cpu.Seconds()/r.took.Seconds(),
				figure(float64(r.cpu)/float64(r.samples)), float64(r.peakRSS)/(1<<30), ms(r.half), ms(r.most), r.missing)
		}
		fmt.Fprintln(out)
	}
	return nil
}

func (c *config) measureLive(ctx context.Context, t contestant, r liveRun) (*liveResult, error) {
	dir, err := c.fresh("live")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	p := plan{
		series: r.series, perSeries: 1, interval: liveInterval.Milliseconds(), rounds: int((liveSettle + r.span) / liveInterval),
		batch: c.batch, conns: c.conns, seed: c.seed, live: true,
	}
	progress("%s: encode %d series x %d scrapes", t.name, p.series, p.rounds)
	p.end = time.Now().UnixMilli() + int64(p.rounds)*p.interval
	rec, err := record(c.dir, p)
	if err != nil {
		return nil, fmt.Errorf("encode requests: %w", err)
	}
	defer rec.file.Close()
	m, err := startCluster(ctx, t.target, t.layout, dir)
	if err != nil {
		return nil, err
	}
	defer m.stop()
	progress("%s: load for %s", t.name, liveSettle+r.span)
	res, err := loadLive(ctx, m.nodes, rec)
	if err != nil {
		return nil, err
	}
	res.name = t.name
	res.missing, err = missing(ctx, m.nodes[:1], rec, rec.perSer)
	return res, err
}

// loadLive sends the requests of each round of scrapes evenly over the interval.
func loadLive(ctx context.Context, nodes []*server, rec *recording) (*liveResult, error) {
	res, all := &liveResult{}, sent{}
	var mu sync.Mutex
	begin, per := time.Now(), rec.perRound()
	settled := int(liveSettle/liveInterval) * per
	due := func(i int) time.Time { return begin.Add(liveInterval * time.Duration(i) / time.Duration(per)) }
	g, ctx := errgroup.WithContext(ctx)
	for conn := range rec.plan.conns {
		g.Go(func() error {
			var buf []byte
			for i, q := range rec.requests {
				if int(q.conn) != conn {
					continue
				}
				if !pause(ctx, time.Until(due(i))) {
					return ctx.Err()
				}
				var err error
				if buf, err = rec.body(q, buf); err != nil {
					return err
				}
				sending := time.Now()
				if err := push(ctx, nodes[conn%len(nodes)], buf); err != nil {
					return err
				}
				if i >= settled {
					mu.Lock()
					all.samples, all.took = all.samples+int64(q.samples), append(all.took, time.Since(sending))
					mu.Unlock()
				}
			}
			return nil
		})
	}
	g.Go(func() error {
		if !pause(ctx, time.Until(due(settled))) {
			return ctx.Err()
		}
		before, err := cpuOf(nodes)
		at := time.Now()
		if !pause(ctx, time.Until(due(len(rec.requests)))) {
			return ctx.Err()
		}
		after, err2 := cpuOf(nodes)
		res.cpu, res.took = after-before, time.Since(at)
		return errors.Join(err, err2)
	})
	if err := g.Wait(); err != nil {
		return nil, err
	}
	for _, s := range nodes {
		u, err := s.usage()
		if err != nil {
			return nil, err
		}
		res.peakRSS += u.peakRSS
	}
	res.samples, res.half, res.most = all.samples, all.percentile(50), all.percentile(99)
	return res, nil
}
