//go:build !race

package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	notificationsAlerts = flag.Int("notifications.alerts", 0, "measure the built-in Alertmanager with this many posted alerts, and a tenth as many silences")
	notificationsPeer   = flag.String("notifications.alertmanager", "", "path of the Alertmanager to measure beside it; default Debian's")
)

// usage returns the CPU time of a process, and its resident memory in MiB, now and at its peak.
func (p *process) usage(t *testing.T) (cpu time.Duration, resident, peak float64) {
	read := func(name string) []string {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.cmd.Process.Pid, name))
		require.NoError(t, err)
		return strings.Fields(string(text))
	}
	number := func(text string) float64 {
		n, err := strconv.ParseFloat(text, 64)
		require.NoError(t, err)
		return n
	}
	stat, status := read("stat"), read("status")
	field := func(name string) float64 { return number(status[slices.Index(status, name)+1]) / 1024 }
	return time.Duration(number(stat[13])+number(stat[14])) * 10 * time.Millisecond, field("VmRSS:"), field("VmHWM:")
}

// Both servers get each alert once a minute, in batches of 64 as from Prometheus. Each minute, a twentieth of the alerts is replaced, and
// a client reads all groups. Half of the silences are regular expressions, and they mute a tenth of the alerts.
func TestNotificationsCost(t *testing.T) {
	n := *notificationsAlerts
	if n == 0 {
		t.Skip("it is a measurement; see -notifications.alerts")
	}
	w := newWebhook(t)
	r := startRivals(t, map[string]string{"alertmanager.yml": fmt.Sprintf(`
route: {receiver: hook, group_by: [alertname], group_wait: 30s, group_interval: 1m}
inhibit_rules: [{source_matchers: [severity=critical], target_matchers: [severity=warning], equal: [instance]}]
receivers: [{name: hook, webhook_configs: [{url: %q}]}]`, w.URL)}, cmp.Or(*notificationsPeer, testenv.Program(t, "prometheus-alertmanager")))
	_, idle, _ := r.processes["barograph"].usage(t)
	both := func(method, path string, body any) {
		for _, addr := range r.addresses {
			callV2(t, addr, method, path, body)
		}
	}
	for i := range n / 10 {
		both(http.MethodPost, "silences", silenceOf("instance", fmt.Sprintf("host-%d:9100%s", 10*i+1, strings.Repeat(".*", i%2)), i%2 == 1))
	}
	const minutes, batch = 5, 64
	began := time.Now()
	for minute := range minutes {
		for from := 0; from < n; from += batch {
			wait(t.Context(), time.Until(began.Add(time.Duration(minute)*time.Minute+time.Minute*time.Duration(from)/time.Duration(n))))
			var alerts []postable
			for i := from; i < min(from+batch, n); i++ {
				alert := func(generation int, ends time.Duration) postable {
					return postable{map[string]string{
						"alertname": fmt.Sprint("Alert", i/50), "instance": fmt.Sprintf("host-%d:9100", i), "job": "node", "run": fmt.Sprint(generation),
						"severity": []string{"warning", "critical"}[i%2],
					}, map[string]string{"summary": strings.Repeat("s", 80), "description": strings.Repeat("d", 180)}, began, time.Now().Add(ends)}
				}
				generation := (i + minute) / 20
				if alerts = append(alerts, alert(generation, 4*time.Minute)); minute > 0 && (i+minute)%20 == 0 {
					alerts = append(alerts, alert(generation-1, 0))
				}
			}
			both(http.MethodPost, "alerts", alerts)
		}
		both(http.MethodGet, "alerts/groups", nil)
	}
	for _, name := range rivalNames {
		cpu, resident, peak := r.processes[name].usage(t)
		t.Logf("%s: %d alerts, %s of CPU, %.0f MiB at the end, %.0f MiB at the peak", name, knownTo(r.addresses[name]), cpu, resident, peak)
	}
	t.Logf("the node began with %.0f MiB", idle)
}

// The delay of a rule's alert counts from the timestamp of its evaluation, and that of a posted one from its request.
func TestNotificationsLatency(t *testing.T) {
	if *notificationsAlerts == 0 {
		t.Skip("it is a measurement; see -notifications.alerts")
	}
	w := newWebhook(t)
	dir := writeFiles(t, map[string]string{
		"alertmanager.yml": hookConfig(w), "prometheus.yml": "rule_files: [rules.yml]",
		"rules.yml": `groups: [{name: g, interval: 1s, query_offset: 8s, rules: [{alert: Own, expr: 'count_values("at", vector(time()))'}]}]`,
	})
	r := planRegion(t, 3, "--alertmanager.config.file="+filepath.Join(dir, "alertmanager.yml"), "--config.file="+filepath.Join(dir, "prometheus.yml"))
	r.start()
	eventually(t, time.Minute, "alerts are notified", func() bool { return w.has("Own", "resolved") })
	began := time.Now()
	for i := range 1000 {
		callV2(t, r.nodes[i%3].web, http.MethodPost, "alerts", []postable{{
			Labels: map[string]string{"alertname": "Posted", "i": fmt.Sprint(i)}, StartsAt: time.Now(), EndsAt: time.Now().Add(time.Hour),
		}})
		wait(t.Context(), 113*time.Millisecond)
	}
	delays := map[string][]time.Duration{}
	for _, n := range w.heard() {
		if name := n.Labels["alertname"]; n.Status == "firing" && n.StartsAt.After(began) {
			delays[name] = append(delays[name], n.at.Sub(n.StartsAt)-100*time.Millisecond)
		}
	}
	require.Len(t, delays, 2)
	for name, all := range delays {
		slices.Sort(all)
		t.Logf("%s: %d alerts, beyond group_wait: median %s, p99 %s, maximum %s", name, len(all), all[len(all)/2], all[len(all)*99/100], all[len(all)-1])
	}
}
