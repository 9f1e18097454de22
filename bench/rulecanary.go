package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
)

const (
	// canaryGroups is the number of groups that get the canary's samples in turn. Each is evaluated at its own offset, so a single
	// one would meet a short stall only in some runs.
	canaryGroups = 8
	// canaryInterval is the time between two samples of the canary.
	canaryInterval = 500 * time.Millisecond
)

// A canary writes samples of which each raises an alert, and times them until their notifications reach its webhook.
type canary struct {
	webhook *httptest.Server
	config  string // the path of alertmanager.yml

	mu struct {
		sync.Mutex
		probes []canaryProbe
		storm  int // the most alerts in one notification of the storm
	}
}

type canaryProbe struct {
	event             string
	written, notified time.Time
}

// newCanary starts the webhook, which the caller must close.
func newCanary(dir string) (*canary, error) {
	c := &canary{config: filepath.Join(dir, "alertmanager.yml")}
	c.webhook = httptest.NewServer(http.HandlerFunc(c.receive))
	return c, os.WriteFile(c.config, fmt.Appendf(nil, `
route: {receiver: hook, group_by: [alertname, probe, revision], group_wait: 0s, group_interval: 30s}
receivers: [{name: hook, webhook_configs: [{url: %q, send_resolved: false, max_alerts: 1}]}]
`, c.webhook.URL), 0o644)
}

// configure makes a target send its notifications to the webhook.
func (c *canary) configure(t target) target {
	plain := t.args
	t.args = func(dir, addr string) ([]string, error) {
		args, err := plain(dir, addr)
		return append(args, "--alertmanager.config.file="+c.config), err
	}
	return t
}

func (c *canary) receive(w http.ResponseWriter, r *http.Request) {
	var notification struct {
		GroupLabels     struct{ Alertname, Probe string }
		TruncatedAlerts int
	}
	if err := json.NewDecoder(r.Body).Decode(&notification); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if notification.GroupLabels.Alertname == "Storm" {
		c.mu.storm = max(c.mu.storm, 1+notification.TruncatedAlerts)
	}
	if i, err := strconv.Atoi(notification.GroupLabels.Probe); err == nil && c.mu.probes[i].notified.IsZero() {
		c.mu.probes[i].notified = time.Now()
	}
}

// probe writes samples until ctx ends, and attributes them to an event.
func (c *canary) probe(ctx context.Context, nodes []*server, event string) error {
	for pause(ctx, canaryInterval) {
		now := time.Now()
		c.mu.Lock()
		number := len(c.mu.probes)
		c.mu.probes = append(c.mu.probes, canaryProbe{event: event, written: now})
		c.mu.Unlock()

		labels := appendWireLabels(nil, []label{
			{"__name__", "bench_canary"}, {"group", strconv.Itoa(number % canaryGroups)}, {"probe", strconv.Itoa(number)},
		})
		body := s2.EncodeSnappy(nil, appendTimeSeries(nil, labels, sample{now.UnixMilli(), 1}))
		if err := pushToAny(context.WithoutCancel(ctx), nodes, number, body); err != nil {
			return err
		}
	}
	return nil
}

// delays returns the mean and the longest time from a sample to its notification, and the number of alerts that have not arrived.
func (c *canary) delays(event string) (mean, longest time.Duration, missing int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var sum time.Duration
	arrived := 0
	for _, p := range c.mu.probes {
		switch {
		case p.event != event:
		case p.notified.IsZero():
			missing++
		default:
			arrived++
			sum += p.notified.Sub(p.written)
			longest = max(longest, p.notified.Sub(p.written))
		}
	}
	return sum / time.Duration(max(1, arrived)), longest, missing
}

func (c *canary) print(out io.Writer) {
	fmt.Fprint(out, "\n| From a sample to its notification | Mean, s | Longest, s | Missing |\n|---|---:|---:|---:|\n")
	for _, event := range ruleEvents {
		mean, longest, missing := c.delays(event.name)
		fmt.Fprintf(out, "| %s | %.0f | %.0f | %d |\n", event.name, mean.Seconds(), longest.Seconds(), missing)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Fprintf(out, "\nThe webhook received %d of the storm's %d alerts.\n", c.mu.storm, stormAlerts)
}
