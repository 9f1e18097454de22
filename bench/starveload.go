package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// writesPerQuery is the number of write requests for each query.
	writesPerQuery = 6
	// steadyQuery has a matcher that excludes nothing, but differs each time, so that no result is in the cache.
	steadyQuery = `sum by (job) (rate(node_cpu_seconds_total{mode!="%d"}[%s]))`
	// steadyQueryRange is short, so that the denser samples of an overload do not make later queries more expensive.
	steadyQueryRange = 30 * time.Second
)

// requestCounts counts the requests of a period. A request fails unless it succeeds at its first attempt, within writeTimeout.
type requestCounts struct {
	writes, queries             int
	failedWrites, failedQueries atomic.Int64
}

// steadyLoad sends current samples and queries to random nodes at a fixed rate, whether or not earlier ones have been answered.
type steadyLoad struct {
	nodes    []*server
	fleet    *fleet
	batches  [][]*source // the series of each write request of a round
	rng      *rand.Rand
	writes   int // so far
	raw      []byte
	inFlight sync.WaitGroup
}

func newSteadyLoad(nodes []*server, series, batch int, seed uint64) *steadyLoad {
	f := newFleet(series, seed, families())
	return &steadyLoad{nodes: nodes, fleet: f, batches: slices.Collect(slices.Chunk(f.series, batch)), rng: rand.New(rand.NewPCG(seed, 0))}
}

// round returns the time in which each series gets one sample, at a rate in write requests per second.
func (l *steadyLoad) round(rate float64) time.Duration {
	return time.Duration(float64(len(l.batches)) / rate * float64(time.Second))
}

// send sends so many write requests per second for a time. It does not wait for the responses.
func (l *steadyLoad) send(ctx context.Context, span time.Duration, rate float64, counts *requestCounts) {
	began := time.Now()
	writes := int(math.Round(rate * span.Seconds()))
	for i := range writes {
		due := began.Add(span * time.Duration(i) / time.Duration(writes))
		if !pause(ctx, time.Until(due)) {
			return
		}
		l.write(ctx, counts)
		if l.writes%writesPerQuery == 0 {
			l.query(ctx, counts)
		}
	}
	pause(ctx, time.Until(began.Add(span)))
}

func (l *steadyLoad) write(ctx context.Context, counts *requestCounts) {
	next := l.writes % len(l.batches)
	if next == 0 {
		l.fleet.step()
	}
	shard := queueShard{series: l.batches[next], next: time.Now().UnixMilli()}
	body := shard.request(&l.raw, 1)

	l.writes++
	counts.writes++
	l.start(ctx, &counts.failedWrites, func(ctx context.Context, to *server) bool {
		resp, err := to.remoteWrite(ctx, body)
		return err == nil && resp.code/100 == 2
	})
}

func (l *steadyLoad) query(ctx context.Context, counts *requestCounts) {
	query := fmt.Sprintf(steadyQuery, l.writes, steadyQueryRange)
	counts.queries++
	l.start(ctx, &counts.failedQueries, func(ctx context.Context, to *server) bool {
		_, err := askAt(ctx, to, query, time.Now().UnixMilli())
		return err == nil
	})
}

// start sends a request to a random node in the background, and counts it if it fails.
func (l *steadyLoad) start(ctx context.Context, failed *atomic.Int64, request func(context.Context, *server) (ok bool)) {
	to := l.nodes[l.rng.IntN(len(l.nodes))]
	l.inFlight.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, writeTimeout)
		defer cancel()
		if !request(ctx, to) {
			failed.Add(1)
		}
	})
}

// wait waits until all requests have ended.
func (l *steadyLoad) wait() { l.inFlight.Wait() }
