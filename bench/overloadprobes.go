package main

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	probeInterval = 250 * time.Millisecond
	// probeTimeout ends a probe, which then counts with that latency.
	probeTimeout = time.Minute
	// Latencies are normal when steadyProbes in a row take at most twice as long as on an idle cluster, plus normalMargin.
	steadyProbes, normalMargin = 8, 100 * time.Millisecond
)

// prober measures how a cluster treats a sender that has no backlog, and a user of a dashboard.
type prober struct {
	load   *senders
	series []*source
	probes atomic.Int64
}

func newProber(load *senders) *prober {
	p := &prober{load: load}
	for i := range 100 {
		p.series = append(p.series, &source{wire: appendWireLabels(nil, []label{{"__name__", "current"}, {"i", strconv.Itoa(i)}})})
	}
	return p
}

// probe returns the latencies of a write of current samples, including its retries, and of a small query. Each probe goes to
// the next node.
func (p *prober) probe(ctx context.Context) (write, query time.Duration, err error) {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	began, node := time.Now(), int(p.probes.Add(1))
	var querying sync.WaitGroup
	to := p.load.nodes[node%len(p.load.nodes)].Load()
	querying.Go(func() {
		for {
			if _, err := askAt(limited, to, "sum(up)", time.Now().UnixMilli()); err == nil || !pause(limited, probeInterval) {
				break
			}
		}
		query = time.Since(began)
	})
	q := queueShard{series: p.series, next: began.UnixMilli()}
	if err = p.load.deliver(limited, &node, q.request(new([]byte), 1)); limited.Err() != nil {
		err = ctx.Err()
	}
	write = time.Since(began)
	querying.Wait()
	return write, query, err
}

// during starts probes at a fixed rate for a time, and returns the 90th percentiles of their latencies.
func (p *prober) during(ctx context.Context, span time.Duration) (write, query time.Duration, err error) {
	var writes, queries sent
	var mu sync.Mutex
	var g errgroup.Group
	for end := time.Now().Add(span); pause(ctx, probeInterval) && time.Now().Before(end); {
		g.Go(func() error {
			write, query, err := p.probe(ctx)
			mu.Lock()
			defer mu.Unlock()
			writes.took, queries.took = append(writes.took, write), append(queries.took, query)
			return err
		})
	}
	err = g.Wait()
	return writes.percentile(90), queries.percentile(90), err
}

// normal returns the latency up to which a probe counts as normal.
func (p *prober) normal(ctx context.Context) (time.Duration, error) {
	pause(ctx, 2*time.Second)
	write, query, err := p.during(ctx, steadyProbes*probeInterval)
	return 2*max(write, query) + normalMargin, err
}

// recovery returns the time until latencies are normal, or probeTimeout if that takes longer.
func (p *prober) recovery(ctx context.Context, normal time.Duration) (time.Duration, error) {
	began, recovered := time.Now(), time.Duration(0)
	for steady := 0; steady < steadyProbes && recovered < probeTimeout; steady++ {
		write, query, err := p.probe(ctx)
		if err != nil {
			return 0, err
		}
		if max(write, query) > normal {
			steady, recovered = -1, time.Since(began)
		}
		pause(ctx, probeInterval)
	}
	return min(recovered, probeTimeout), nil
}
