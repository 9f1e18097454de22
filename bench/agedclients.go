package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/barograph-db/barograph/bench/internal/aged"
)

const (
	// drillSeries is the number of series in each write of a drill.
	drillSeries = 1000
	// drillPause is the time between two requests of a client.
	drillPause = 500 * time.Millisecond
	// drillHours is the number of old hours that are queried.
	drillHours = 12
)

// drillQueries read some lasting series and a pod. They select few series, so that they fit into a low -max-query-bytes.
func drillQueries(pod string) []string {
	return []string{
		`rate(node_cpu_seconds_total{instance=~"worker-1?.:9100"}[15m])`,
		`avg_over_time(node_memory_MemAvailable_bytes{instance=~"worker-1?.:9100"}[15m])`,
		fmt.Sprintf(`max_over_time(container_memory_working_set_bytes{pod=%q}[15m])`, pod),
	}
}

// drillClients write current samples and query old ones, at each node in turn. write and query may run beside each other.
type drillClients struct {
	nodes func() []*server

	began                  time.Time
	writes, repeatedWrites int

	expected []expectedResult
	queries  int
}

type expectedResult struct {
	query  rangeQuery
	result queryResult
}

// newDrillClients records the results that must not change.
func newDrillClients(ctx context.Context, h aged.History, nodes func() []*server) (*drillClients, error) {
	c := &drillClients{nodes: nodes, began: time.Now()}
	for i := range drillHours {
		midnight := h.Span().Mint + int64(i*(h.Days-1)/(drillHours-1))*oneDay.Milliseconds()
		for _, text := range drillQueries(h.PodAt(midnight)) {
			q := rangeQuery{query: text, from: midnight, to: midnight + time.Hour.Milliseconds(), step: 5 * time.Minute}
			result, err := nodes()[0].query(ctx, rangePath, q.form())
			if err != nil {
				return nil, fmt.Errorf("%s: %w", &q, err)
			}
			if len(result) == 0 {
				return nil, fmt.Errorf("%s has no result; the drill needs pods and at least two lasting series", &q)
			}
			c.expected = append(c.expected, expectedResult{q, result})
		}
	}
	return c, nil
}

// repeatUntil sends requests until one fails, or finished is closed.
func repeatUntil(ctx context.Context, finished <-chan struct{}, request func(context.Context) error) error {
	for {
		select {
		case <-finished:
			return nil
		case <-time.After(drillPause):
		}
		if err := request(ctx); err != nil {
			return err
		}
	}
}

// query repeats the next query. It may fail only at a node that was stopped meanwhile.
func (c *drillClients) query(ctx context.Context) error {
	nodes := c.nodes()
	round, want := c.queries/len(c.expected), c.expected[c.queries%len(c.expected)]
	s := nodes[(c.queries+round)%len(nodes)]

	got, err := s.query(ctx, rangePath, want.query.form())
	if err != nil && !slices.Contains(c.nodes(), s) {
		return nil
	}
	if difference := differ(want.result, got); err == nil && difference != "" {
		err = errors.New("the result has changed: " + difference)
	}
	if err != nil {
		return fmt.Errorf("%s on %s, at %s: %w", &want.query, time.UnixMilli(want.query.from).UTC().Format(time.DateOnly), s.name, err)
	}
	c.queries++
	return nil
}

// write writes a sample of each series. Like Prometheus, it retries after temporary errors.
func (c *drillClients) write(ctx context.Context) error {
	var body []byte
	now := time.Now().UnixMilli()
	for i := range drillSeries {
		body = fmt.Appendf(body, "drill_writes_total{series=\"%d\"} %d %d\n", i, c.writes, now)
	}

	for {
		nodes := c.nodes()
		s := nodes[(c.writes+c.repeatedWrites)%len(nodes)]
		code, err := s.postBody(ctx, "/api/v1/import/prometheus", body)
		if err == nil {
			c.writes++
			return nil
		}

		permanent := code/100 == 4 && code != http.StatusTooManyRequests
		if permanent || !pause(ctx, drillPause) {
			return fmt.Errorf("write to %s: %w", s.name, err)
		}
		c.repeatedWrites++
	}
}

// verifyWrites returns an error unless every node returns all acknowledged samples.
func (c *drillClients) verifyWrites(ctx context.Context) error {
	// Queries are guaranteed to see a sample a second after its acknowledgement.
	if !pause(ctx, time.Second) {
		return context.Cause(ctx)
	}

	now := time.Now().UnixMilli()
	for _, s := range c.nodes() {
		// All series together might exceed a low -max-query-bytes.
		for i := range drillSeries {
			q := fmt.Sprintf(`sum(count_over_time(drill_writes_total{series="%d"}[%dms]))`, i, now-c.began.UnixMilli())
			result, err := askAt(ctx, s, q, now)
			if err != nil {
				return fmt.Errorf("count the written samples at %s: %w", s.name, err)
			}
			if got := int(result[""][now]); got != c.writes {
				return fmt.Errorf("%s returns %d of the %d acknowledged samples of series %d", s.name, got, c.writes, i)
			}
		}
	}
	return nil
}
