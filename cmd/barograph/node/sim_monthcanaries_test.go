package node

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// canaryTargets and canaryGroups are enough for each node to have some of either, as a rule.
	canaryTargets = 10
	canaryGroups  = 6
	canaryPort    = 9000
	canaryRules   = "/config/v1/rules/canaries"

	// canaryDelay is the longest that a page takes in a healthy cluster: a scrape, an evaluation, its wait for samples, and
	// the group interval. A sick node may add two minutes.
	canaryDelay    = 2*monthRuleInterval + simArrives + 2*time.Second
	canaryDeadline = canaryDelay + 2*time.Minute
)

// canaries are scrape targets and pushed groups with an alert each. They exist only around a sickness, to save CPU time.
type canaries struct {
	name      string // of the metric and its alert
	addresses []string
	server    http.Server
	served    sync.WaitGroup

	value atomic.Int64 // The alerts fire while it is odd.
	pages []string     // that each alert has caused
	// afterOutage gives the next flip the time for which alerts keep their state after an outage.
	afterOutage bool
}

// config returns the section scrape_configs. The receiver may be nil.
func (c *canaries) config() string {
	if c == nil {
		return ""
	}
	return fmt.Sprintf("scrape_configs: [{job_name: canary, scrape_interval: %s, static_configs: [{targets: [%s]}]}]",
		monthRuleInterval, strings.Join(c.addresses, ", "))
}

func (c *canaries) exposition() string { return fmt.Sprintln(c.name, c.value.Load()) }

// close stops the targets. The receiver may be nil.
func (c *canaries) close() {
	if c != nil {
		_ = c.server.Close()
		c.served.Wait()
	}
}

func canaryGroup(i int) string { return fmt.Sprint("group", i) }

func canaryGroupPath(i int) string { return "/metrics/job/canary/instance/" + canaryGroup(i) }

// startCanaries returns when the nodes have shared them. None fires yet.
func (m *month) startCanaries() {
	c := &canaries{name: uniqueName("Canary")}
	m.canaries = c
	c.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		_, _ = w.Write([]byte(c.exposition())) // The node may be gone.
	})
	host := m.net.Host("canaries")
	for i := range canaryTargets {
		port := fmt.Sprint(":", canaryPort+i)
		l, err := host.Listen(m.t.Context(), port)
		m.must("listen", err)
		c.served.Go(func() { _ = c.server.Serve(l) }) // It ends by being closed.
		c.addresses = append(c.addresses, host.IP().String()+port)
	}

	m.reconfigure()
	m.pushCanaries(time.Now().Add(serviceTimeout))
	rule := fmt.Sprintf("{alert: %s, expr: %[1]s %% 2 == 1, labels: {note: '{{ $labels.instance }}'}}", c.name)
	m.command(canaryRules, fmt.Sprintf("{name: canaries, interval: %s, rules: [%s]}", monthRuleInterval, rule))
	time.Sleep(m.between(monthRuleInterval, 2*monthRuleInterval))
}

// stopCanaries checks that they work after the fault, too, and removes them once their alerts have ended.
func (m *month) stopCanaries() {
	m.flipCanaries()
	if m.canaries.value.Load()%2 == 1 {
		m.flipCanaries()
	}

	paths := []string{canaryRules}
	for i := range canaryGroups {
		paths = append(paths, canaryGroupPath(i))
	}
	for _, path := range paths {
		m.await("DELETE "+path, serviceTimeout, func() error { return m.nodes[0].request(http.MethodDelete, path, "", nil) })
	}
	m.canaries.close()
	m.canaries = nil
	m.reconfigure()
}

func (m *month) reconfigure() {
	for _, n := range m.nodes {
		m.writeConfig(n, m.settings)
	}
	m.must("reload", m.reloadEach())
}

func (m *month) pushCanaries(deadline time.Time) {
	for i := range canaryGroups {
		n := m.nodes[i%len(m.nodes)]
		m.await("a push of a canary to "+n.name, time.Until(deadline), func() error {
			return n.request(http.MethodPut, canaryGroupPath(i), m.canaries.exposition(), nil)
		})
	}
}

// flipCanaries makes all their alerts fire, or end. Each must be notified in time, and must not have changed by itself.
func (m *month) flipCanaries() {
	c := m.canaries
	m.must("before the canaries flip", m.compareCanaries())
	began := time.Now()
	deadline := began.Add(canaryDeadline)
	if c.afterOutage {
		deadline, c.afterOutage = began.Add(pageTimeout), false
	}

	status := []string{"resolved", "firing"}[c.value.Add(1)%2]
	c.pages = append(c.pages, status)
	m.pushCanaries(deadline)
	m.await("the pages of the canaries", time.Until(deadline), m.compareCanaries)
	m.note("all canaries are %s after %s", status, time.Since(began).Round(time.Second))
}

func (m *month) compareCanaries() (err error) {
	c := m.canaries
	for _, address := range c.addresses {
		err = errors.Join(err, m.comparePages(c.name+"/"+address, c.pages))
	}
	for i := range canaryGroups {
		err = errors.Join(err, m.comparePages(c.name+"/"+canaryGroup(i), c.pages))
	}
	return err
}
