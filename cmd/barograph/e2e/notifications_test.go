//go:build !race

package e2e

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"mime/multipart"
	"net"
	"net/http"
	"net/mail"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var notificationsSeed = flag.Uint64("notifications.seed", 1, "seed of the alerts and silences in TestSameNotificationsAsAlertmanager")

// rivals are a real Alertmanager and a node with the same alertmanager.yml. Their external URLs have their names as hosts.
type rivals struct {
	t         *testing.T
	addresses map[string]string
	processes map[string]*process
}

var rivalNames = []string{"alertmanager", "barograph"}

func startRivals(t *testing.T, files map[string]string, program string) rivals {
	t.Helper()
	dir := writeFiles(t, files)
	config := filepath.Join(dir, "alertmanager.yml")
	r := rivals{t, map[string]string{"alertmanager": loopback.Address(), "barograph": loopback.Address()}, map[string]*process{}}
	r.processes["alertmanager"] = launch(t, "http://"+r.addresses["alertmanager"]+"/-/ready", filepath.Join(dir, "alertmanager.log"), program,
		"--config.file="+config, "--storage.path="+filepath.Join(dir, "alertmanager"), "--web.listen-address="+r.addresses["alertmanager"],
		"--cluster.listen-address=", "--web.external-url=http://alertmanager")
	r.processes["barograph"] = barograph(t, filepath.Join(dir, "barograph"), r.addresses["barograph"],
		"--alertmanager.config.file="+config, "--web.external-url=http://barograph")
	eventually(t, time.Minute, "the node sends notifications", func() bool { return dispatcherOf(r.addresses["barograph"]) != "" })
	return r
}

func writeFiles(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func dispatcherOf(addr string) string {
	var status struct{ Dispatcher string }
	readJSON("http://"+addr+"/api/v2/status", &status)
	return status.Dispatcher
}

// callV2 sends a request to API v2, and returns the response.
func callV2(t *testing.T, addr, method, path string, body any) []byte {
	t.Helper()
	text, err := json.Marshal(body)
	require.NoError(t, err)
	if body == nil {
		text = nil
	}
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+addr+"/api/v2/"+path, bytes.NewReader(text))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err = io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%.300s", text)
	return text
}

type postable struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations,omitempty"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"`
}

func silenceOf(name, value string, regex bool) map[string]any {
	return map[string]any{
		"matchers": []map[string]any{{"name": name, "value": value, "isRegex": regex}}, "createdBy": "test", "comment": "test",
		"startsAt": time.Now(), "endsAt": time.Now().Add(time.Hour),
	}
}

// inbox has what a webhook and a mail server have received, by the host of the sender's external URL.
type inbox struct {
	sync.Mutex
	messages map[string][]string
}

func (b *inbox) add(text string) {
	b.Lock()
	defer b.Unlock()
	for _, name := range rivalNames {
		if strings.Contains(text, "http://"+name) {
			b.messages[name] = append(b.messages[name], strings.ReplaceAll(text, "http://"+name, "URL"))
		}
	}
}

// ServeHTTP keeps the fields that all releases of Alertmanager send.
func (b *inbox) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var n struct {
		Receiver, Status, ExternalURL, Version, GroupKey string
		GroupLabels, CommonLabels, CommonAnnotations     map[string]string
		TruncatedAlerts                                  int
		Alerts                                           []map[string]any
	}
	if json.NewDecoder(r.Body).Decode(&n) == nil {
		b.add(fmt.Sprintf("webhook %s %+v", r.URL.Path, n))
	}
}

// serveMail starts an SMTP server, and returns its address.
func (b *inbox) serveMail(t *testing.T) string {
	l, err := net.Listen("tcp", loopback.Address())
	require.NoError(t, err)
	var served sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		served.Wait()
	})
	served.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			served.Go(func() { b.receiveMail(textproto.NewConn(conn)) })
		}
	})
	return l.Addr().String()
}

func (b *inbox) receiveMail(c *textproto.Conn) {
	defer c.Close()
	for reply := "220 ready"; c.PrintfLine("%s", reply) == nil; {
		line, err := c.ReadLine()
		if reply = "250 ok"; err != nil || line == "QUIT" {
			_ = c.PrintfLine("221 bye") // The client may have gone.
			return
		}
		if line != "DATA" || c.PrintfLine("354 go on") != nil {
			continue
		}
		text, _ := c.ReadDotBytes() // An incomplete message fails the comparison.
		if m, err := mail.ReadMessage(bytes.NewReader(text)); err == nil {
			_, boundary, _ := strings.Cut(m.Header.Get("Content-Type"), "boundary=")
			if part, err := multipart.NewReader(m.Body, boundary).NextPart(); err == nil {
				body, _ := io.ReadAll(part)
				b.add(fmt.Sprintf("mail to %s: %s\n%s", m.Header.Get("To"), m.Header.Get("Subject"), body))
			}
		}
	}
}

const comparedConfig = `
global: {smtp_smarthost: '%[1]s', smtp_from: alerts@example.com, smtp_require_tls: false}
templates: ['*.tmpl']
route:
  receiver: operations
  group_by: [alertname, site]
  group_wait: 1s
  group_interval: 2s
  routes:
  - {matchers: [severity=critical], receiver: pager, group_by: [site], continue: true}
  - {matchers: [team=night], mute_time_intervals: [always]}
  - {matchers: [team=past], active_time_intervals: [past]}
  - {match_re: {team: 'shop|bank'}, receiver: teams, group_by: [team], active_time_intervals: [always], routes: [{match: {site: b}, group_by: ['...']}]}
inhibit_rules:
- {source_matchers: [alertname=SiteDown], target_matchers: [severity=warning], equal: [site]}
- {source_match: {severity: critical}, target_match_re: {alertname: Slow}, equal: [team, site]}
time_intervals:
- {name: always, time_intervals: [{weekdays: ['sunday:saturday']}]}
- {name: past, time_intervals: [{years: ['2001']}]}
receivers:
- name: operations
  webhook_configs: [{url: '%[2]s/operations'}]
  email_configs: [{to: operations@example.com, html: '', text: '{{ template "body" . }}', send_resolved: true}]
- {name: pager, webhook_configs: [{url: '%[2]s/pager', max_alerts: 2}]}
- name: teams
  webhook_configs: [{url: '%[2]s/teams'}]
  email_configs: [{to: '{{ .CommonLabels.team }}@example.com', html: '', text: '{{ template "body" . }}'}]
`

const comparedTemplate = `{{ define "body" }}{{ template "__alertmanagerURL" . }}
{{ range .Alerts }}{{ .Status }} {{ .Labels.SortedPairs.Values | join " " }} {{ .Annotations.summary }} {{ .StartsAt }}
{{ end }}{{ end }}`

// Both servers get the same changes in steps. The groups are flushed at odd seconds, between the steps. No alert ends while it is
// muted, which leaves a stale entry in Alertmanager's log; see "Differences from Alertmanager" in docs/reference/alerting.md.
func TestSameNotificationsAsAlertmanager(t *testing.T) {
	testenv.Long(t)
	program := testenv.Program(t, "prometheus-alertmanager")
	beside(t)
	box := &inbox{messages: map[string][]string{}}
	config := fmt.Sprintf(comparedConfig, box.serveMail(t), "http://"+serveOn(t, box))
	r := startRivals(t, map[string]string{"alertmanager.yml": config, "body.tmpl": comparedTemplate}, program)
	rng := rand.New(rand.NewPCG(*notificationsSeed, 0))
	pick := func(values ...string) string { return values[rng.IntN(len(values))] }
	var firing []postable
	silences, seen, began := map[string]string{}, "", time.Now()
	const steps = 9
	for step := range steps {
		now := time.Now().UTC().Truncate(time.Millisecond)
		var batch []postable
		muted := strings.Join(slices.DeleteFunc(r.states("alertmanager"), func(s string) bool { return !strings.Contains(s, "suppressed") }), "")
		firing = slices.DeleteFunc(firing, func(a postable) bool {
			ends := (step%3 != 1 && rng.IntN(3) == 0 || step == steps-1) && !strings.Contains(muted, " instance:"+a.Labels["instance"]+" ")
			if a.EndsAt = now; ends {
				batch = append(batch, a)
			}
			return ends
		})
		for i := 0; i < 12 && step%3 != 1 && step < steps-1; i++ {
			firing = append(firing, postable{map[string]string{
				"alertname": pick("Slow", "Slow", "Full", "Full", "Errors", "SiteDown"), "site": pick("a", "b", "c"), "instance": fmt.Sprint(step, "-", i),
				"severity": pick("warning", "warning", "critical"), "team": pick("shop", "bank", "other", "other", "night", "past"),
			}, map[string]string{"summary": pick("磁盘", "<b>&")}, now, now.Add(time.Hour)})
			batch = append(batch, firing[len(firing)-1])
		}
		silence := silenceOf("alertname", pick("Full|Errors", "S.*w"), true)
		for name, addr := range r.addresses {
			if step%3 != 1 {
				callV2(t, addr, http.MethodPost, "alerts", batch)
			} else if id := silences[name]; id != "" {
				callV2(t, addr, http.MethodDelete, "silence/"+id, nil)
				delete(silences, name)
			} else {
				var created struct{ SilenceID string }
				require.NoError(t, json.Unmarshal(callV2(t, addr, http.MethodPost, "silences", silence), &created))
				silences[name] = created.SilenceID
			}
		}
		// Each group is flushed within 3 seconds. Nothing says when a server has decided not to notify, so the step takes that long.
		wait(t.Context(), time.Until(now.Add(3500*time.Millisecond)))
		var want, got []string
		for limit := time.Now().Add(20 * time.Second); time.Now().Before(limit); wait(t.Context(), 100*time.Millisecond) {
			box.Lock()
			want, got = slices.Sorted(slices.Values(box.messages["alertmanager"])), slices.Sorted(slices.Values(box.messages["barograph"]))
			if slices.Equal(want, got) {
				clear(box.messages)
				limit = time.Time{}
			}
			box.Unlock()
		}
		require.Equal(t, want, got, "step %d", step)
		require.Equal(t, r.states("alertmanager"), r.states("barograph"), "step %d", step)
		t.Logf("step %d: %d notifications", step, len(got))
		seen += strings.Join(got, "\n")
		wait(t.Context(), 2*time.Second-time.Since(began)%(2*time.Second))
	}
	for _, text := range []string{"mail to operations@", "mail to shop@", "[RESOLVED]", "webhook /pager", "TruncatedAlerts:1", "Status:resolved"} {
		require.True(t, strings.Contains(seen, text) || *notificationsSeed != 1, "the default seed no longer covers %s", text)
	}
}

// states returns what a server's API says of each alert.
func (r rivals) states(name string) (all []string) {
	var alerts []struct {
		Fingerprint, StartsAt string
		Labels                map[string]string
		Receivers             []struct{ Name string }
		Status                struct{ State string }
	}
	require.NoError(r.t, json.Unmarshal(callV2(r.t, r.addresses[name], http.MethodGet, "alerts", nil), &alerts))
	for _, a := range alerts {
		all = append(all, fmt.Sprint(a))
	}
	return all
}

func hookConfig(w *webhook) string {
	return fmt.Sprintf("route: {receiver: hook, group_by: ['...'], group_wait: 100ms, group_interval: 300ms}\n"+
		"receivers: [{name: hook, webhook_configs: [{url: %q}]}]", w.URL)
}

func (w *webhook) has(alertname, status string) bool {
	return slices.ContainsFunc(w.heard(), func(n notification) bool { return n.Labels["alertname"] == alertname && n.Status == status })
}

func TestAmtool(t *testing.T) {
	testenv.Long(t)
	amtool, program := testenv.Program(t, "amtool"), testenv.Program(t, "prometheus-alertmanager")
	t.Parallel()
	w := newWebhook(t)
	r := startRivals(t, map[string]string{"alertmanager.yml": hookConfig(w)}, program)
	run := func(server, input string, args ...string) string {
		cmd := exec.Command(amtool, append([]string{"--alertmanager.url=http://" + r.addresses[server], "--no-version-check"}, args...)...)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%v: %s", args, out)
		return strings.TrimSpace(string(out))
	}
	run("alertmanager", "", "silence", "add", "--author=ops", "--comment=moved", "--duration=1d", "alertname=~Old.*", "env!=dev")
	id := run("barograph", run("alertmanager", "", "silence", "query", "--output=json"), "silence", "import")
	require.Regexp(t, `alertname=~"Old\.\*" env!="dev" .* ops +moved`, run("barograph", "", "silence", "query"))

	run("barograph", "", "alert", "add", "OldDisk", "env=prod")
	run("barograph", "", "alert", "add", "New", "--annotation=summary=hello")
	eventually(t, time.Minute, "the alert is notified", func() bool { return w.has("New", "firing") })
	require.Regexp(t, "New .* hello +active", run("barograph", "", "alert", "query"))
	require.Contains(t, run("barograph", "", "alert", "query", "--silenced", "env=prod"), "OldDisk")
	require.False(t, w.has("OldDisk", "firing"))

	run("barograph", "", "silence", "update", "--duration=2d", id)
	require.Equal(t, id, run("barograph", "", "silence", "query", "--quiet"), "an extended silence keeps its ID")
	run("barograph", "", "silence", "expire", id)
	eventually(t, time.Minute, "the silenced alert is notified", func() bool { return w.has("OldDisk", "firing") })
	require.Equal(t, id, run("barograph", "", "silence", "query", "--expired", "--quiet"))
	require.Contains(t, run("barograph", "", "cluster", "show"), "disabled")
	config := run("barograph", "", "config", "show")
	require.Contains(t, config, "receiver: hook")
	require.NotContains(t, config, w.URL)
}

// A real Prometheus posts to all nodes of a cluster, whose dispatcher is then killed.
func TestPrometheusPostsAlerts(t *testing.T) {
	testenv.Long(t)
	prometheus := testenv.Program(t, "prometheus")
	beside(t)
	w := newWebhook(t)
	dir := writeFiles(t, map[string]string{"alertmanager.yml": hookConfig(w)})
	r := planRegion(t, 3, "--alertmanager.config.file="+filepath.Join(dir, "alertmanager.yml"))
	r.start()
	eventually(t, time.Minute, "all nodes vote", func() bool {
		s, err := r.status(r.nodes[0])
		return err == nil && !slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return !n.Voter })
	})
	setRules := func(first, second string) {
		text := fmt.Sprintf("groups: [{name: g, interval: 1s, rules: [{alert: First, expr: '%s'}, {alert: Second, expr: '%s'}]}]", first, second)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(text), 0o600))
	}
	setRules("vector(1)", "vector(1) > 1")
	config, addr := filepath.Join(dir, "prometheus.yml"), loopback.Address()
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "rule_files: [rules.yml]\nalerting: {alertmanagers: [{timeout: 2s, static_configs: [{targets: [%q, %q, %q]}]}]}",
		r.nodes[0].web, r.nodes[1].web, r.nodes[2].web), 0o600))
	p := launch(t, "http://"+addr+"/-/ready", filepath.Join(dir, "prometheus.log"), prometheus,
		"--config.file="+config, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+addr, "--rules.alert.resend-delay=2s")
	eventually(t, time.Minute, "the alert is notified and logged", func() bool {
		var history []any
		return w.has("First", "firing") && readJSON("http://"+r.nodes[0].web+"/api/v2/history", &history) && len(history) > 0
	})

	name := dispatcherOf(r.nodes[0].web)
	r.nodes[slices.IndexFunc(r.nodes, func(n *regionNode) bool { return n.name == name })].kill()
	killed := time.Now()
	setRules("vector(1) > 1", "vector(1)")
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGHUP))
	eventually(t, time.Minute, "notifications resume", func() bool { return w.has("Second", "firing") })
	t.Logf("notifications resumed %s after the dispatcher was killed", time.Since(killed).Round(100*time.Millisecond))
	eventually(t, time.Minute, "the end is notified", func() bool { return w.has("First", "resolved") })
	require.Len(t, w.heard(), 3)
}
