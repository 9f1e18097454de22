package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
)

// remoteWriteRun has the settings of "bench remote-write".
type remoteWriteRun struct {
	series  int
	span    time.Duration // how long the latency is measured
	backlog time.Duration // the time range of the samples with which a node catches up
}

// deliveryTimeout is how long a receiver may go without new samples while some are missing.
const deliveryTimeout = 2 * time.Minute

// runRemoteWrite runs the measurements in a comma-separated list.
func (c *config) runRemoteWrite(ctx context.Context, out io.Writer, list string, r remoteWriteRun) error {
	all := map[string]func(context.Context, io.Writer, remoteWriteRun) error{
		"latency": c.measureSendingLatency, "catch-up": c.measureCatchUp,
	}
	return measurements[remoteWriteRun]{choices: "latency or catch-up", byName: all}.run(ctx, out, c.targets[0], list, r)
}

// startSender starts Barograph on a new directory, without self-scraping. It sends to the receiver unless that is nil, and
// accepts timestamps up to a day ahead. The function that it returns stops the node, and removes its data.
func (c *config) startSender(ctx context.Context, name string, to *receiver) (*server, func(), error) {
	dir, err := c.fresh(name)
	if err != nil {
		return nil, nil, err
	}
	text := "barograph: {self_scrape: {enabled: false}, limits: {future_tolerance: 1d}}\n"
	if to != nil {
		text += to.config()
	}
	s, err := start(ctx, configured(c.targets[0], text), dir)
	return s, func() {
		s.stop()
		_ = os.RemoveAll(dir) // Only a -dir outlives the run.
	}, err
}

// await waits until the receiver has a number of samples.
func (r *receiver) await(ctx context.Context, samples int64) error {
	for last, at := int64(0), time.Now(); last < samples; {
		if !pause(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
		if now := r.samples.Load(); now > last {
			last, at = now, time.Now()
		} else if time.Since(at) > deliveryTimeout {
			return fmt.Errorf("the receiver has %d of %d samples, and got none for %s", last, samples, deliveryTimeout)
		}
	}
	return nil
}

// measureSendingLatency writes in real time, and measures for each sample the time from the node's acknowledgement until
// it reaches the receiver. The timestamp of a sample identifies the request in which it was written.
func (c *config) measureSendingLatency(ctx context.Context, out io.Writer, r remoteWriteRun) error {
	var (
		mu      sync.Mutex
		arrived = map[int64][]time.Duration{} // by timestamp, since begin
		begin   = time.Now()
	)
	to, err := newReceiver(func(t int64) {
		mu.Lock()
		defer mu.Unlock()
		arrived[t] = append(arrived[t], time.Since(begin))
	})
	if err != nil {
		return err
	}
	defer to.stop()
	s, remove, err := c.startSender(ctx, "latency", to)
	if err != nil {
		return err
	}
	defer remove()
	acked, samples, err := c.writeLive(ctx, s, r)
	if err == nil {
		err = to.await(ctx, samples)
	}
	if err != nil {
		return err
	}
	mu.Lock()
	defer mu.Unlock()
	var all sent
	for t, at := range acked {
		for _, d := range arrived[t] {
			all.took = append(all.took, begin.Add(d).Sub(at))
		}
	}
	fmt.Fprintf(out, "\n%d series, written every %s for %s. Of %d samples, the receiver got %d.\n\n", r.series, c.interval, r.span, samples, len(all.took))
	fmt.Fprintln(out, "| From the acknowledgement to the receiver | Median | p99 | Maximum |\n|---|---:|---:|---:|")
	fmt.Fprintf(out, "| Seconds | %.1f | %.1f | %.1f |\n", all.percentile(50).Seconds(), all.percentile(99).Seconds(), all.percentile(100).Seconds())
	return nil
}

// writeLive spreads the requests of each round evenly over the interval. It returns when each request was acknowledged, by
// the timestamp of its samples.
func (c *config) writeLive(ctx context.Context, s *server, r remoteWriteRun) (acked map[int64]time.Time, samples int64, err error) {
	f := newFleet(r.series, c.seed, families())
	batches := slices.Collect(slices.Chunk(f.series, c.batch))
	step := max(c.interval/time.Duration(len(batches)), time.Millisecond)
	e := &encoder{rec: &recording{perSer: map[string]int64{}}}
	acked = map[int64]time.Time{}
	due := time.Now()
	for range max(r.span/c.interval, 1) {
		f.step()
		for _, batch := range batches {
			due = due.Add(step)
			var q filling
			for _, series := range batch {
				e.add(&q, series, []sample{{due.UnixMilli(), series.value}})
			}
			if !pause(ctx, time.Until(due)) {
				return nil, 0, ctx.Err()
			}
			if err := push(ctx, s, s2.EncodeSnappy(nil, q.raw)); err != nil {
				return nil, 0, err
			}
			acked[due.UnixMilli()], samples = time.Now(), samples+int64(q.n)
		}
	}
	return acked, samples, nil
}

// measureCatchUp writes the same samples to a node without a destination and to one whose receiver is down, and then brings
// the receiver back. A destination gets nothing from before it was added, so the timestamps begin at the present and run
// ahead of the clock.
func (c *config) measureCatchUp(ctx context.Context, out io.Writer, r remoteWriteRun) error {
	to, err := newReceiver(nil)
	if err != nil {
		return err
	}
	defer to.stop()
	to.down.Store(true)
	var nodes [2]*server
	for i, destination := range []*receiver{nil, to} {
		s, remove, err := c.startSender(ctx, fmt.Sprint("catch-up-", i), destination)
		if err != nil {
			return err
		}
		defer remove()
		nodes[i] = s
	}
	samples, err := c.writeBacklog(ctx, nodes[:], r)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%d series with a sample every %s for %s, %d samples in all.\n\n", r.series, c.interval, r.backlog, samples)
	fmt.Fprintln(out, "| | CPU per sample, ns | Peak memory, MiB | Data directory, MiB |\n|---|---:|---:|---:|")
	row := func(name string, s *server, since time.Duration) (time.Duration, error) {
		u, err := s.usage()
		size, sizeErr := sizeOf(s.dir)
		fmt.Fprintf(out, "| %s | %s | %d | %.1f |\n", name, figure(float64(u.cpu-since)/float64(samples)), u.peakRSS>>20, float64(size)/(1<<20))
		return u.cpu, errors.Join(err, sizeErr)
	}
	if _, err := row("Ingestion without a destination", nodes[0], 0); err != nil {
		return err
	}
	before, err := row("Ingestion while the receiver is down", nodes[1], 0)
	if err != nil {
		return err
	}
	to.down.Store(false)
	begin := time.Now()
	if err := to.await(ctx, samples); err != nil {
		return err
	}
	took := time.Since(begin)
	after, err := row("Catching up", nodes[1], before)
	fmt.Fprintf(out, "\nCatching up takes %.1f s, and %.1f s of the node's CPU time. The receiver got %d samples.\n", took.Seconds(), (after - before).Seconds(), to.samples.Load())
	return err
}

// writeBacklog sends the samples to the nodes in turns, five minutes of them at a time, and returns their number.
func (c *config) writeBacklog(ctx context.Context, nodes []*server, r remoteWriteRun) (int64, error) {
	p := c.spanPlan(r.series, time.Now().Add(time.Second), r.backlog)
	p.live = true // No samples wait for the next turn.
	rec, err := newRecorder(c.dir, p)
	if err != nil {
		return 0, err
	}
	defer rec.rec.file.Close()
	for rec.round < p.rounds {
		if err := errors.Join(rec.forget(), rec.record(min(max(int(roundSpan/c.interval), 1), p.rounds-rec.round))); err != nil {
			return 0, err
		}
		for _, s := range nodes {
			if _, err := load(ctx, []*server{s}, rec.rec, c.conns); err != nil {
				return 0, err
			}
		}
	}
	return rec.rec.samples, nil
}
