//go:build !race

package e2e

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The default stop is just long enough for the region's samples to leave the range of the rules, which run 8 s late.
var globalStop = flag.Duration("global.stop", 20*time.Second, "how long a region is stopped in the test of global rules")

// globalRange is both the lookback and the range in the rules. It takes the place of the usual five minutes.
const globalRange = 10 * time.Second

// chainedRules is a chain over two groups. Each of the three regions has 40 sessions, so the alert needs all of them.
const chainedRules = `
groups:
- name: regions
  rules:
  - {record: "region:sessions:sum", expr: "sum by (region) (last_over_time(sessions[10s]))"}
- name: total
  rules:
  - {record: "sessions:total", expr: "sum(region:sessions:sum)"}
  - {alert: TooManySessions, expr: "sessions:total > 100", labels: {scope: global}}
`

const partialRules = `
groups:
- name: partial
  rules:
  - {record: "sessions:partial", expr: "sum(last_over_time(sessions[10s]))"}
  - {alert: AllSessions, expr: "sessions:partial > 100"}
`

// globalConfig is the configuration of a region that runs the rules, as docs/guides/rules.md describes it.
const globalConfig = `
global:
  scrape_interval: 2s
  evaluation_interval: 2s
  external_labels: {site: %s}
scrape_configs: [{job_name: app, static_configs: [{targets: [%q]}]}]
alerting:
  alertmanagers: [{static_configs: [{targets: [%q]}]}]
  alert_relabel_configs: [{source_labels: [scope], regex: global, target_label: site, replacement: ""}]
barograph:
  self_scrape: {enabled: false}
  regions: [{name: %s, urls: ["http://%s"]}, {name: c, urls: ["http://%s"]}]
  global_rules: [{files: [chain.yml]}%s]
`

// Regions a and b run the same global rules, and a also has rules with partial responses. Region c is fed by a Prometheus.
func TestGlobalRules(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	g := startGlobalRules(t)
	defer g.logStateOnFailure()
	g.await("the alerts fire", func() bool {
		return g.isCurrent(g.a, time.Time{}) && g.isCurrent(g.b, time.Time{}) && len(g.told("TooManySessions")) > 0 && g.partialIs(120, "firing")
	})
	began := time.Now()

	g.ab.cut()
	g.ba.cut()
	g.await("the rules miss a region", func() bool {
		return g.failsWith(g.a, "region b") && g.failsWith(g.b, "region a") && g.partialIs(80, "resolved")
	})
	g.hold(globalRange + 2*time.Second) // The last results of the first group leave the lookback of the second one.
	g.ab.restore()
	g.ba.restore()
	g.awaitRecovery()

	require.Zero(t, g.regionC.terminate())
	g.feed.cut()
	g.hold(*globalStop)
	g.await("the rules miss the stopped region", func() bool {
		return g.failsWith(g.a, "region c") && g.failsWith(g.b, "region c") && g.partialIs(80, "resolved")
	})
	g.startC()
	g.hold(6 * time.Second) // The region responds, but its sender is still backing off.
	g.feed.restore()
	g.await("the rules know that the region is waiting", func() bool {
		return g.failsWith(g.a, "region c: it is waiting") && g.failsWith(g.b, "region c: it is waiting")
	})
	g.awaitRecovery()

	for _, addr := range []string{g.a, g.b} {
		for _, s := range g.samples(addr, "sessions:total") {
			if s.Timestamp.Time().After(began) {
				require.EqualValues(t, 120, s.Value, "recorded at %s", s.Timestamp.Time())
			}
		}
	}
	require.Equal(t, []string{"firing"}, g.told("TooManySessions"))

	g.sessions.Store(1)
	eventually(t, 2*time.Minute, "the alert resolves", func() bool { return slices.Contains(g.told("TooManySessions"), "resolved") })
}

// globalRules is the setup of TestGlobalRules.
type globalRules struct {
	t            *testing.T
	dir          string
	a, b, c      string // addresses of the regions
	regionC      *process
	ab, ba, feed *cable // from a to b, from b to a, and from Prometheus to c
	hook         *webhook
	sessions     atomic.Int64 // in each region
}

func startGlobalRules(t *testing.T) *globalRules {
	prometheus := testenv.Program(t, "prometheus")
	g := &globalRules{t: t, dir: t.TempDir(), a: loopback.Address(), b: loopback.Address(), c: loopback.Address(), hook: newWebhook(t)}
	g.ab, g.ba, g.feed = newCable(t, g.b), newCable(t, g.a), newCable(t, g.c)
	g.sessions.Store(40)
	app := serveOn(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintln(w, "sessions", g.sessions.Load())
	}))
	alertmanager := alertmanagers(t, g.hook, 1)[0]
	for name, text := range map[string]string{
		"chain.yml":   chainedRules,
		"partial.yml": partialRules,
		"a.yml":       fmt.Sprintf(globalConfig, "a", app, alertmanager, "b", g.ab.addr, g.c, ", {files: [partial.yml], partial_response: true}"),
		"b.yml":       fmt.Sprintf(globalConfig, "b", app, alertmanager, "a", g.ba.addr, g.c, ""),
		"c.yml":       "barograph: {self_scrape: {enabled: false}}",
		"prometheus.yml": fmt.Sprintf(`
global: {scrape_interval: 2s}
scrape_configs: [{job_name: app, static_configs: [{targets: [%q]}]}]
remote_write: [{url: "http://%s/api/v1/write", queue_config: {batch_send_deadline: 1s, max_backoff: 1s}}]
`, app, g.feed.addr),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o600))
	}
	g.startC()
	web := loopback.Address()
	launch(t, "http://"+web+"/-/ready", filepath.Join(g.dir, "prometheus.log"), prometheus, "--web.listen-address="+web,
		"--config.file="+filepath.Join(g.dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(g.dir, "prometheus"))
	g.start("a", g.a)
	g.start("b", g.b)
	return g
}

func (g *globalRules) start(region, addr string) *process {
	dir := filepath.Join(g.dir, region)
	return barograph(g.t, dir, addr, "--cluster.region="+region, "--config.file="+dir+".yml", fmt.Sprint("--query.lookback-delta=", globalRange))
}

func (g *globalRules) startC() { g.regionC = g.start("c", g.c) }

// logStateOnFailure shows how far the samples got on their way from the targets to the webhook.
func (g *globalRules) logStateOnFailure() {
	if !g.t.Failed() {
		return
	}
	for i, addr := range []string{g.a, g.b, g.c} {
		latest := map[string][]model.SamplePair{}
		for _, metric := range []string{"up", "sessions", "sessions:total", "sessions:partial"} {
			all := g.samples(addr, metric)
			latest[metric] = all[max(0, len(all)-1):]
		}
		g.t.Logf("region %c: %v", 'a'+i, latest)
	}
	g.t.Logf("notifications: TooManySessions %v, AllSessions %v", g.told("TooManySessions"), g.told("AllSessions"))
}

// await waits for a condition, and fails as soon as the alert at the end of the chain is resolved or notified again.
func (g *globalRules) await(what string, condition func() bool) {
	g.t.Helper()
	eventually(g.t, *globalStop+3*time.Minute, what, func() bool {
		require.LessOrEqual(g.t, len(g.told("TooManySessions")), 1, "while waiting until %s: %+v", what, g.hook.heard())
		return condition()
	})
}

// hold keeps the present faults for some time.
func (g *globalRules) hold(d time.Duration) {
	g.t.Helper()
	end := time.Now().Add(d)
	g.await("the fault has lasted long enough", func() bool { return time.Now().After(end) })
}

// awaitRecovery waits until all rules see all regions again.
func (g *globalRules) awaitRecovery() {
	g.t.Helper()
	since := time.Now().Add(-arrives)
	g.await("the rules have recovered", func() bool { return g.isCurrent(g.a, since) && g.isCurrent(g.b, since) && g.partialIs(120, "firing") })
}

// told returns the statuses of an alert's notifications.
func (g *globalRules) told(alert string) (statuses []string) {
	for _, n := range g.hook.heard() {
		if n.Labels["alertname"] == alert {
			statuses = append(statuses, n.Status)
		}
	}
	return statuses
}

// samples returns those of a metric with one series, or nil.
func (g *globalRules) samples(addr, metric string) []model.SamplePair {
	var answer struct{ Data struct{ Result model.Matrix } }
	if !readJSON("http://"+addr+"/api/v1/query?query="+metric+"[1h]", &answer) || len(answer.Data.Result) != 1 {
		return nil
	}
	return answer.Data.Result[0].Values
}

// isCurrent reports whether the latest total of a region is complete, and from after a time.
func (g *globalRules) isCurrent(addr string, since time.Time) bool {
	all := g.samples(addr, "sessions:total")
	return len(all) > 0 && all[len(all)-1].Value == 120 && all[len(all)-1].Timestamp.Time().After(since)
}

// partialIs reports whether the rules with partial responses have last recorded this value and notified this status.
func (g *globalRules) partialIs(value model.SampleValue, status string) bool {
	all, told := g.samples(g.a, "sessions:partial"), g.told("AllSessions")
	return len(all) > 0 && all[len(all)-1].Value == value && len(told) > 0 && told[len(told)-1] == status
}

// failsWith reports whether all rules of the chain fail in a region, the first one with an error that contains the text. It
// also requires that their alert still fires.
func (g *globalRules) failsWith(addr, text string) bool {
	var answer struct {
		Data struct {
			Groups []struct {
				Name  string
				Rules []struct{ Name, Health, LastError, State string }
			}
		}
	}
	if !readJSON("http://"+addr+"/api/v1/rules", &answer) {
		return false
	}
	failing, named := 0, false
	for _, group := range answer.Data.Groups {
		for _, r := range group.Rules {
			if group.Name == "partial" || r.Health != "err" {
				continue
			}
			failing++
			named = named || group.Name == "regions" && strings.Contains(r.LastError, text)
			if r.Name == "TooManySessions" {
				require.Equal(g.t, "firing", r.State)
			}
		}
	}
	return failing == 3 && named
}

// cable forwards connections from a loopback address to another one. While it is cut, it accepts connections and discards what
// they send, so that clients wait as they would for a dead link.
type cable struct {
	addr string

	mu struct {
		sync.Mutex
		cut   bool
		conns context.Context // ends the connections that were accepted since the last change
		end   context.CancelFunc
	}
}

func newCable(t *testing.T, to string) *cable {
	l, err := net.Listen("tcp", loopback.Address())
	require.NoError(t, err)
	c := &cable{addr: l.Addr().String()}
	c.mu.conns, c.mu.end = context.WithCancel(context.Background())
	var accepting, copying sync.WaitGroup
	accepting.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			c.mu.Lock()
			ctx, cut := c.mu.conns, c.mu.cut
			c.mu.Unlock()
			copying.Go(func() { forwardConnection(ctx, near, to, cut) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		accepting.Wait()
		c.mu.end()
		copying.Wait()
	})
	return c
}

func (c *cable) cut()     { c.set(true) }
func (c *cable) restore() { c.set(false) }

func (c *cable) set(cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.end()
	c.mu.cut = cut
	c.mu.conns, c.mu.end = context.WithCancel(context.Background())
}

// forwardConnection copies in both directions until one side closes or ctx ends.
func forwardConnection(ctx context.Context, near net.Conn, to string, discard bool) {
	defer near.Close()
	defer context.AfterFunc(ctx, func() { near.Close() })()
	if discard {
		_, _ = io.Copy(io.Discard, near)
		return
	}
	far, err := (&net.Dialer{}).DialContext(ctx, "tcp", to)
	if err != nil {
		return
	}
	var back sync.WaitGroup
	back.Go(func() {
		_, _ = io.Copy(near, far)
		near.Close()
	})
	_, _ = io.Copy(far, near)
	far.Close()
	back.Wait()
}
