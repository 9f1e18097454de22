package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Only Odd, OneSided and JobFailed may change. Missing and Reset would show a false reset, a gap, or a sum of two sites' samples.
	activeRules = `
groups:
- name: file
  interval: 15s
  rules:
  - {record: ruled, expr: time()}
  - {record: inputs, expr: 'count({__name__=~"scraped_total|steady", i="2"})'}
  - {alert: Missing, expr: 'absent_over_time(steady[90s]) or absent_over_time(scraped_total[90s]) or absent(batch_done)', for: 30s}
  - {record: scrapes, expr: 'count_over_time(scraped_total[2m])'}
  - {alert: Reset, expr: 'resets(records_total[5m]) > 0 or resets(batch_done[5m]) > 0 or resets(scraped_total[5m]) > 0'}
  - {alert: FromTheStart, expr: vector(1)}
  - {alert: Odd, expr: flag % 2 == 1}
  - {alert: OneSided, expr: one_sided == 1}
  - {alert: JobFailed, expr: job_ok == 0}
`
	activeAPIRules = `
name: api
interval: 15s
rules:
- {alert: Always, expr: ruled > 0}
- {alert: Silenced, expr: vector(1)}
`
	// pushPeriod is the time between two pushes of the counter, as with Flink.
	pushPeriod = 10 * time.Second
)

// activeLoad has the scrape target and the clients, which write to both sites.
type activeLoad struct {
	target  simTarget
	cancel  context.CancelFunc // nil before the start
	running sync.WaitGroup
	started time.Time
	// stopQueues ends the remote write to a site.
	stopQueues map[*simSite]func()
	// batches counts the pushes of batch_done.
	batches int
}

// simTarget exposes the gauge flag, and a counter that rises by one each second.
type simTarget struct {
	server http.Server
	served sync.WaitGroup
	flag   atomic.Int64
}

func (t *simTarget) close() {
	_ = t.server.Close()
	t.served.Wait()
}

func (m *activeSites) startTarget() {
	l, err := m.net.Host("target").Listen(context.Background(), ":9100")
	m.must("listen", err)

	t := &m.load.target
	t.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintf(w, "flag %d\nscraped_total{i=\"2\"} %d\n", t.flag.Load(), int64(time.Since(m.began).Seconds()))
	})
	t.served.Go(func() { _ = t.server.Serve(l) }) // It ends by being closed.
}

// startLoad starts a sender with a queue for each site, an HA pair of which each site prefers another replica, and a pusher.
func (m *activeSites) startLoad() {
	load := &m.load
	ctx, cancel := context.WithCancel(context.Background())
	load.cancel, load.started = cancel, time.Now()
	m.finishBatch(m.sites()...)

	load.stopQueues = map[*simSite]func(){}
	for _, s := range m.sites() {
		m.startQueues(s)
		rng := m.forkRandom()
		load.running.Go(func() { m.keepPushing(ctx, rng, s) })
	}
}

// startQueues has the senders write to a site, from their next scrape on.
func (m *activeSites) startQueues(s *simSite) {
	next := m.load.started.Add(time.Since(m.load.started).Truncate(scrapeInterval) + scrapeInterval)
	steady := &orderlyClient{metric: "steady", series: 3, interval: scrapeInterval, next: next, cutOff: s.refusesClients.Load}
	replica := &orderlyClient{metric: "paired", replica: s.name, series: 3, interval: scrapeInterval, next: next, cutOff: s.refusesClients.Load}
	if !s.first {
		replica.next = next.Add(scrapeInterval / 3)
	}

	stopSteady, stopReplica := steady.start(m.fleet, s.nodes), replica.start(m.fleet, s.nodes)
	m.load.stopQueues[s] = func() {
		stopSteady()
		stopReplica()
	}
}

func (m *activeSites) stopLoad() {
	for _, stop := range m.load.stopQueues {
		stop()
	}
	if m.load.cancel != nil {
		m.load.cancel()
		m.load.running.Wait()
	}
}

// keepPushing is the reporter for one site. It has a rhythm of its own, and does not retry.
func (m *activeSites) keepPushing(ctx context.Context, rng *rand.Rand, s *simSite) {
	for wait := upTo(rng, pushPeriod); pause(ctx, wait); wait = pushPeriod {
		if s.refusesClients.Load() {
			continue
		}
		text := fmt.Sprintln("# TYPE records_total counter\nrecords_total", time.Since(m.began).Milliseconds())
		_ = s.nodes[rng.IntN(len(s.nodes))].request(http.MethodPut, "/metrics/job/counter", text, nil)
	}
}

// finishBatch is a job that pushes rarely, to the sites that are up. In between, the sites repeat its value.
func (m *activeSites) finishBatch(sites ...*simSite) {
	m.load.batches++
	for _, s := range sites {
		m.send(s, http.MethodPut, "/metrics/job/batch", fmt.Sprintln("batch_done", m.load.batches))
	}
}

// changeShared creates a silence and a series at a site, and deletes ones that both sites have. The series is imported at every
// site that is up. On a primary, it does the same with a rule group.
func (m *activeSites) changeShared(s *simSite) {
	o := &m.objects
	o.created++
	name := fmt.Sprint("object", o.created)
	o.names = append(o.names, name)

	rulesAt := s
	if len(primaries(s.nodes)) == 0 {
		rulesAt = s.other
	}
	if len(primaries(rulesAt.nodes)) == 0 { // The primary is down, so the rule API is read-only.
		rulesAt = nil
	}

	m.post(s, "/api/v2/silences", longSilence(name))
	sample := fmt.Sprintf("object_stored{job=%q} 1 %d\n", name, time.Now().UnixMilli())
	for _, up := range []*simSite{s, s.other} {
		if up.nodes[0].running() != nil {
			m.post(up, "/api/v1/import/prometheus", sample)
		}
	}
	if rulesAt != nil {
		m.post(rulesAt, "/config/v1/rules/objects", fmt.Sprintf("{name: %s, rules: [{alert: Never, expr: vector(0) > 1}]}", name))
		m.groups = append(m.groups, name)
	}
	if o.replicated == 0 {
		return
	}

	name, o.names = o.names[0], o.names[1:]
	o.replicated--
	silences, err := activeSilences(s.nodes[0])
	m.must("list the silences", err)
	m.send(s, http.MethodDelete, "/api/v2/silence/"+silences[name], "")
	m.post(s, fmt.Sprintf("/api/v1/admin/tsdb/delete_series?match[]=object_stored{job=%q}", name), "")
	if rulesAt != nil && len(m.groups) > 0 && m.groups[0] == name {
		m.send(rulesAt, http.MethodDelete, "/config/v1/rules/objects/"+name, "")
		m.groups = m.groups[1:]
	}
}
