package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	// scaleQuery has a matcher that excludes nothing, but differs each time, so that no result is in the cache.
	scaleQuery   = `sum by (job) (rate(node_cpu_seconds_total{mode!="%d"}[5m]))`
	scaleRepeats = 20
	// afterKill is the time for gossip to report a death and for the nodes to publish their gaps.
	afterKill = 10 * time.Second
)

// queryCost is the traffic of one query.
type queryCost struct {
	calls float64 // from any node to another one; the mean
	bytes float64 // received by the queried node; the median, which leaves out bursts of other traffic
}

// queryScale measures queries to the first node, kills another node of its zone, and measures again.
func queryScale(ctx context.Context, nodes []*server, res *scaleResult) (err error) {
	instant := func(query string) error {
		_, err := askAt(ctx, nodes[0], query, time.Now().UnixMilli())
		return err
	}
	ranged := func(query string) error {
		now := time.Now().Truncate(15 * time.Second)
		_, err := nodes[0].query(ctx, rangePath, url.Values{
			"query": {query}, "start": {seconds(now.Add(-time.Hour).UnixMilli())}, "end": {seconds(now.UnixMilli())}, "step": {"15"},
		})
		return err
	}
	if res.instant, err = trafficOf(ctx, nodes, instant); err != nil {
		return fmt.Errorf("instant query: %w", err)
	}
	if res.ranged, err = trafficOf(ctx, nodes, ranged); err != nil {
		return fmt.Errorf("range query: %w", err)
	}
	victim := min(scaleZones, len(nodes)-1)
	nodes[victim].kill()
	if !pause(ctx, afterKill) {
		return ctx.Err()
	}
	survivors := append(nodes[:victim:victim], nodes[victim+1:]...)
	if res.degraded, err = trafficOf(ctx, survivors, instant); err != nil {
		return fmt.Errorf("instant query with a node killed: %w", err)
	}
	return nil
}

// trafficOf runs the query repeatedly on the first node.
func trafficOf(ctx context.Context, nodes []*server, run func(query string) error) (*queryCost, error) {
	if err := run(fmt.Sprintf(scaleQuery, scaleRepeats)); err != nil { // This opens the connections.
		return nil, err
	}
	callsBefore, err := queryCalls(ctx, nodes)
	if err != nil {
		return nil, err
	}
	bytes := make([]float64, scaleRepeats)
	for i := range bytes {
		if bytes[i], err = receivedDuring(ctx, nodes[0], func() error { return run(fmt.Sprintf(scaleQuery, i)) }); err != nil {
			return nil, err
		}
	}
	callsAfter, err := queryCalls(ctx, nodes)
	if err != nil {
		return nil, err
	}
	slices.Sort(bytes)
	return &queryCost{calls: (callsAfter - callsBefore) / scaleRepeats, bytes: bytes[len(bytes)/2]}, nil
}

// receivedDuring returns the bytes that a node receives from other nodes while work runs.
func receivedDuring(ctx context.Context, s *server, work func() error) (float64, error) {
	const name = "barograph_rpc_received_bytes_total"
	before, err := s.metrics(ctx)
	if err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}
	after, err := s.metrics(ctx)
	return after[name] - before[name], err
}

// queryCalls returns the number of calls that the nodes have made for queries so far.
func queryCalls(ctx context.Context, nodes []*server) (calls float64, err error) {
	for _, s := range nodes {
		metrics, err := s.metrics(ctx)
		if err != nil {
			return 0, err
		}
		for name, v := range metrics {
			if strings.HasPrefix(name, "barograph_rpc_requests_total{") && strings.Contains(name, `side="dial"`) && strings.Contains(name, `method="leaf.`) {
				calls += v
			}
		}
	}
	return calls, nil
}
