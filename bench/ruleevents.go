package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/klauspost/compress/s2"
	"golang.org/x/sync/errgroup"
)

const (
	stormAlerts = 20_000
	// heavyReaders is how many heavy queries each node has at a time: three for each of its slots on two cores.
	heavyReaders = 12
	// eventIntervals is the length of an event, and of the wait for the last notifications, in intervals of the groups.
	eventIntervals = 3
)

// ruleEvents are what a cluster goes through while the canary is timed. Each lasts until its context ends.
var ruleEvents = []struct {
	name string
	run  func(*ruleCluster, context.Context) error
}{
	{"A storm of 20,000 alerts", (*ruleCluster).storm},
	{"A label changes on all groups", func(c *ruleCluster, _ context.Context) error { return c.load(2) }},
	{"Saturating queries", (*ruleCluster).saturate},
	{"The leader is killed", (*ruleCluster).killLeader},
}

// timeCanary takes the cluster through all events, without a break between them.
func (c *ruleCluster) timeCanary(ctx context.Context, canary *canary) error {
	length := eventIntervals * c.run.interval
	for _, event := range ruleEvents {
		progress("%s", event.name)
		during, cancel := context.WithTimeout(ctx, length)
		g, during := errgroup.WithContext(during)
		g.Go(func() error { return event.run(c, during) })
		g.Go(func() error { return canary.probe(during, c.nodes, event.name) })
		err := g.Wait()
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", event.name, err)
		}
	}

	for end := time.Now().Add(length); time.Now().Before(end) && pause(ctx, time.Second); {
		if _, _, missing := canary.delays(ruleEvents[len(ruleEvents)-1].name); missing == 0 {
			break
		}
	}
	return ctx.Err()
}

func (c *ruleCluster) storm(ctx context.Context) error {
	var request []byte
	for pod := range stormAlerts {
		labels := appendWireLabels(nil, []label{
			{"__name__", "bench_crashing"}, {"container", "server"}, {"namespace", fmt.Sprint("shop-", pod%50)}, {"pod", fmt.Sprint("checkout-7d9f8b6c5-", pod)},
		})
		request = appendTimeSeries(request, labels, sample{time.Now().UnixMilli(), 1})
	}
	return pushToAny(ctx, c.nodes, 0, s2.EncodeSnappy(nil, request))
}

func (c *ruleCluster) saturate(ctx context.Context) error {
	const heavy = `max_over_time(sum(quantile_over_time(0.9, node_cpu_seconds_total[5m]))[5m:50ms])`
	var readers errgroup.Group
	for i := range heavyReaders * len(c.nodes) {
		readers.Go(func() error {
			for {
				status, body, err := get(ctx, "http://"+c.nodes[i%len(c.nodes)].addr+"/api/v1/query?query="+url.QueryEscape(heavy))
				switch {
				case ctx.Err() != nil:
					return nil
				case err != nil:
					return err
				case status != http.StatusOK:
					return fmt.Errorf("status %d: %s", status, body)
				}
			}
		})
	}
	return readers.Wait()
}

func (c *ruleCluster) killLeader(ctx context.Context) error {
	for ctx.Err() == nil {
		for _, s := range c.nodes {
			metrics, err := s.metrics(ctx)
			if err != nil {
				return err
			}
			if metrics["barograph_consensus_leading"] == 1 {
				s.kill()
				return nil
			}
		}
		pause(ctx, time.Second)
	}
	return errors.New("the cluster has no leader")
}
