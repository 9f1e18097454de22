package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// flinkRun has the settings of "bench flink".
type flinkRun struct {
	instances, series int
	interval, span    time.Duration
	abandon           bool
}

func (s *settings) flinkFlags(fs *flag.FlagSet) {
	r := &s.flink
	fs.IntVar(&r.instances, "instances", 2000, "instances that push at a time")
	fs.IntVar(&r.series, "series", 500, "series of each instance, an even number")
	fs.DurationVar(&r.interval, "interval", 10*time.Second, "time between the pushes of an instance")
	fs.DurationVar(&r.span, "for", 20*time.Minute, "length of the run")
	fs.BoolVar(&r.abandon, "abandon", false, "leave the groups of replaced instances behind, as killed ones do")
}

// flinkLabels are those that Flink's operators have beyond pushedSeries.
const flinkLabels = `job_id="8d3c1b0e6a5f4c2d9e7b1a3f5c6d8e0f",task_id="cbc357ccb763df2852fee8c4fc7d55f2",task_attempt_num="0",` +
	`task_attempt_id="6f1e3a9c0b7d4e52a8c1f3b5d7e9a0c2_cbc357ccb763df2852fee8c4fc7d55f2_0_0",` +
	`operator_id="7df19f87deec5680128845fd9a6ca18d",operator_name="KeyedProcess",`

var flinkBodies = sync.Pool{New: func() any { return new([]byte) }}

// flinkLoad pushes to three nodes. One restarts after a quarter of the run, and all instances are replaced in its third quarter.
type flinkLoad struct {
	flinkRun
	all   []pushed
	began time.Time
	// addrs are what a load balancer would know. That of a node is nil while it restarts.
	addrs [3]atomic.Pointer[string]

	mu sync.Mutex
	// pushes.acked is by instance.
	pushes            sent
	failed, refused   int
	lastErr, limitErr error
}

func (c *config) runFlink(ctx context.Context, out io.Writer, r flinkRun) error {
	dir, err := c.fresh("flink")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	m, err := startCluster(ctx, c.targets[0], layout{nodes: 3, factor: 3}, dir)
	if err != nil {
		return err
	}
	defer m.stop()

	l := &flinkLoad{flinkRun: r, all: pushedSeries(r.series), began: time.Now(), pushes: sent{acked: make([]int, 2*r.instances)}}
	for i := range l.all {
		l.all[i].head = strings.Replace(l.all[i].head, "{", "{"+flinkLabels, 1)
	}
	for i, node := range m.nodes {
		l.addrs[i].Store(&node.addr)
	}

	pushing, stop := context.WithTimeout(ctx, r.span)
	defer stop()
	var instances sync.WaitGroup
	for slot := range r.instances {
		instances.Go(func() { l.runSlot(pushing, slot) })
	}
	instances.Go(func() { l.logProgress(pushing, m.nodes[1]) })
	pause(ctx, r.span/4)
	total, err := l.restartNode(ctx, m)
	if err != nil {
		stop()
	}
	instances.Wait()
	if err != nil {
		return err
	}

	for _, node := range m.nodes {
		u, err := node.usage()
		if err != nil {
			return err
		}
		total.cpu += u.cpu
		total.peakRSS = max(total.peakRSS, u.peakRSS)
	}
	l.print(out, total)
	return errors.Join(l.limitErr, l.check(ctx, m.nodes))
}

// logProgress shows when pushes fail, and the peaks of a node's CPU time.
func (l *flinkLoad) logProgress(ctx context.Context, node *server) {
	const interval = 30 * time.Second
	var before usage
	for pause(ctx, interval) {
		now, err := node.usage()
		if err != nil {
			return // The end of the run reports it.
		}
		l.mu.Lock()
		progress("%d pushes acknowledged and %d failed so far; one node uses %.2f cores",
			len(l.pushes.took), l.failed+l.refused, (now.cpu-before.cpu).Seconds()/interval.Seconds())
		l.mu.Unlock()
		before = now
	}
}

// restartNode returns what the old process has used.
func (l *flinkLoad) restartNode(ctx context.Context, m *members) (usage, error) {
	old := m.nodes[0]
	used, err := old.usage()
	if err != nil {
		return used, err
	}
	l.addrs[0].Store(nil)
	old.stop()

	restarted, err := start(ctx, old.target, old.dir)
	if err != nil {
		return used, err
	}
	m.nodes[0] = restarted
	l.addrs[0].Store(&restarted.addr)
	return used, nil
}

// runSlot runs an instance, and then its replacement. Like Flink, neither repeats a push that has failed.
func (l *flinkLoad) runSlot(ctx context.Context, slot int) {
	spread := func(d time.Duration) time.Duration { return d / time.Duration(l.instances) * time.Duration(slot) }
	var conn connection
	defer conn.close()

	instance, node := slot, slot%len(l.addrs)
	next := l.began.Add(spread(l.interval))
	for round := 0; pause(ctx, time.Until(next)) && ctx.Err() == nil; round++ {
		next = time.Now().Add(l.interval)
		addr := l.addrs[node].Load()
		if addr == nil {
			addr = l.addrs[1+slot%2].Load()
		}
		if conn.conn != nil && conn.conn.RemoteAddr().String() != *addr {
			conn.close()
		}

		if instance == slot && time.Since(l.began) >= l.span/2+spread(l.span/4) {
			if !l.abandon {
				_, _, _ = do(ctx, http.MethodDelete, "http://"+*addr+"/metrics/job/"+jobName(instance), nil) // Flink ignores a failure too.
			}
			instance += l.instances
		}

		body := flinkBodies.Get().(*[]byte)
		*body = appendText((*body)[:0], l.all, instance, round)
		began := time.Now()
		err := conn.put(context.WithoutCancel(ctx), *addr, "/metrics/job/"+jobName(instance), *body)
		flinkBodies.Put(body)
		l.record(instance, time.Since(began), err)
	}
}

func (l *flinkLoad) record(instance int, took time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch response, isResponse := errors.AsType[*pushError](err); {
	case err == nil:
		l.pushes.acked[instance]++
		l.pushes.took = append(l.pushes.took, took)
	case isResponse && response.status < http.StatusInternalServerError:
		l.refused++
		l.limitErr = fmt.Errorf("a push was refused after %s: %w", time.Since(l.began).Round(time.Second), err)
	default:
		l.failed++
		l.lastErr = fmt.Errorf("after %s: %w", time.Since(l.began).Round(time.Second), err)
	}
}

func (l *flinkLoad) print(out io.Writer, total usage) {
	fmt.Fprintf(out, "| %d instances with %d series, every %s for %s | |\n|---|---:|\n", l.instances, l.series, l.interval, l.span)
	fmt.Fprintf(out, "| pushes: acknowledged; refused for a limit; failed otherwise | %d; %d; %d |\n", len(l.pushes.took), l.refused, l.failed)
	fmt.Fprintf(out, "| elapsed ms: median; p99; longest | %d; %d; %d |\n",
		l.pushes.percentile(50).Milliseconds(), l.pushes.percentile(99).Milliseconds(), l.pushes.percentile(100).Milliseconds())
	fmt.Fprintf(out, "| cores of all nodes | %.2f |\n", total.cpu.Seconds()/l.span.Seconds())
	fmt.Fprintf(out, "| peak memory of a node, MiB | %d |\n", total.peakRSS>>20)
	if l.lastErr != nil {
		fmt.Fprintf(out, "\nThe last failure, %v\n", l.lastErr)
	}
}

// check asks each node for a share of the series that change with every push. Each must have as many values as were acknowledged.
func (l *flinkLoad) check(ctx context.Context, nodes []*server) error {
	const stride = 10
	pause(ctx, time.Second) // The third replica may lag that far.
	for i := 0; i < len(l.all); i += stride {
		metric, node := l.all[i].labels[0].value, nodes[i/stride%len(nodes)]
		now := time.Now()
		got, err := askAt(ctx, node, fmt.Sprintf("sum by (job) (changes(%s[%.0fs]) + 1) / 2", metric, now.Sub(l.began).Seconds()+1), now.UnixMilli())
		if err != nil {
			return err
		}

		stored := map[string]float64{}
		for labels, points := range got {
			for _, v := range points {
				stored[strings.Trim(labels[strings.Index(labels, "flink"):], `",} `)] = v
			}
		}
		for instance, acked := range l.pushes.acked {
			if job := jobName(instance); stored[job] < float64(acked) {
				return fmt.Errorf("%s of %s has %v of %d acknowledged pushes", metric, job, stored[job], acked)
			}
		}
	}
	return nil
}
