package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

const (
	sitePushInterval = 15 * time.Second
	// Flowing must never resolve, and Missing never fire, since the sender of steady keeps what it cannot deliver.
	siteRules = `
groups:
- name: file
  interval: 15s
  rules:
  - {record: ruled, expr: time()}
  - {alert: Flowing, expr: 'count_over_time(steady{i="2"}[90s]) > 0', for: 30s}
  - {alert: Missing, expr: 'absent_over_time(steady[90s])', for: 30s}
`
	siteAPIRules = `
name: api
interval: 15s
rules:
- {alert: Always, expr: ruled > 0}
- {alert: Silenced, expr: vector(1)}
- {alert: Odd, expr: pushed % 2 == 1}
- {alert: Reset, expr: 'resets(records_total[5m]) > 0'}
`
)

// siteClients write to whichever nodes say that they are primaries.
type siteClients struct {
	cancel  context.CancelFunc // nil before the first start
	running sync.WaitGroup
	// pauses are the periods in which they were stopped.
	pauses  []period
	stopped time.Time

	mu struct {
		sync.Mutex
		pushes map[int64]time.Time // when each value of the counter was acknowledged
	}
}

// balancer returns the targets of a load balancer, which prefers some nodes if both sites are primaries.
func (m *twoSites) balancer(preferred []*simNode) func() []*simNode {
	return func() []*simNode {
		for _, nodes := range [][]*simNode{preferred, m.nodes} {
			if up := primaries(nodes); len(up) > 0 {
				return up
			}
		}
		return []*simNode{{name: "nobody"}}
	}
}

func (m *twoSites) startClients() {
	c := &m.clients
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.pauses = append(c.pauses, period{c.stopped, time.Now()})

	for _, client := range []func(context.Context, *rand.Rand){m.keepImporting, m.keepCounting} {
		rng := m.forkRandom()
		c.running.Go(func() { client(ctx, rng) })
	}
	steady := &orderlyClient{metric: "steady", series: 3, interval: scrapeInterval}
	c.running.Go(func() { steady.run(ctx, m.fleet, m.balancer(nil)) })

	// Each site has one replica of an HA pair nearby, so two primaries elect different ones.
	for i, s := range []*simSite{m.primary, m.standby} {
		first := time.Now().Add(time.Duration(i) * scrapeInterval / 3)
		replica := &orderlyClient{metric: "paired", replica: s.name, series: 3, interval: scrapeInterval, next: first}
		c.running.Go(func() { replica.run(ctx, m.fleet, m.balancer(s.nodes)) })
	}
}

func (m *twoSites) stopClients() {
	if c := &m.clients; c.cancel != nil {
		c.cancel()
		c.running.Wait()
		c.stopped = time.Now()
	}
}

func (m *twoSites) anyPrimary(rng *rand.Rand) *simNode {
	nodes := m.balancer(nil)()
	return nodes[rng.IntN(len(nodes))]
}

// keepImporting writes current and late batches, each until it is acknowledged.
func (m *twoSites) keepImporting(ctx context.Context, rng *rand.Rand) {
	for pause(ctx, upTo(rng, maxWritePause)) {
		at := time.Now()
		if rng.IntN(lateBatches) == 0 {
			at = at.Add(-upTo(rng, maxLateness))
		}
		number, keys, body := m.ledger.batch(rng, at)

		n := m.anyPrimary(rng)
		for ; n.request(http.MethodPost, "/api/v1/import/prometheus", body, nil) != nil; n = m.anyPrimary(rng) {
			if !pause(ctx, time.Second) {
				return
			}
		}
		m.ledger.acknowledge(keys)
		m.note("batch %d acknowledged by %s", number, n.name)
	}
}

// keepCounting pushes a counter, often with pauses in which it is repeated. Like most pushers, it does not retry.
func (m *twoSites) keepCounting(ctx context.Context, rng *rand.Rand) {
	for pause(ctx, time.Second+upTo(rng, 3*sitePushInterval)) {
		n, value := m.anyPrimary(rng), int64(time.Since(m.began).Seconds())
		err := n.request(http.MethodPut, "/metrics/job/counter", fmt.Sprintln("# TYPE records_total counter\nrecords_total", value), nil)
		m.note("push of %d to %s: %v", value, n.name, err)
		if err == nil {
			m.clients.mu.Lock()
			m.clients.mu.pushes[value] = time.Now()
			m.clients.mu.Unlock()
		}
	}
}

// flipAlert makes the alert Odd fire or resolve, and waits for the notification.
func (m *twoSites) flipAlert(s *simSite) {
	m.must("before a push", m.comparePages("Odd", m.model.pages))
	m.model.pushed++
	m.model.pages = append(m.model.pages, []string{"resolved", "firing"}[m.model.pushed%2])
	m.send(s, http.MethodPut, "/metrics/job/month", fmt.Sprintln("pushed", m.model.pushed))
	m.await("the notification of Odd", procedureTimeout, func() error { return m.comparePages("Odd", m.model.pages) })
}
