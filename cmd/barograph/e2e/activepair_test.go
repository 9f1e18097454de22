//go:build !race

package e2e

import (
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	// activeInterval is that of scrapes and of rules.
	activeInterval      = 5 * time.Second
	activeFor           = 10 * time.Second
	activeGroupWait     = 5 * time.Second
	activeGroupInterval = 10 * time.Second
	// activePushInterval is longer than the time between two pushes of Flink. That is 10 s, but twice as long while a site is dead:
	// the reporters of a process share a thread, and each waits 10 s for a connection.
	activePushInterval = 30 * time.Second
)

// The sources of samples are the sites' own scrapes, Prometheus, and both processes of Flink. The sum has one series of each.
const (
	flinkRecords = `flink_taskmanager_job_task_numRecordsIn{task_name="Sink:_Writer"}`
	sumOfSources = `sum(up{job=~"node|relayed"}) + sum(flink_jobmanager_numRunningJobs) + sum(` + flinkRecords + `)`
	wantedSum    = 2 + 1 + flinkLines
)

// activeRules has alerts that fire on purpose, and three that would show a fault. Those of Flink and Prometheus, which begin at
// different times, wait for the flag "always".
func activeRules() string {
	return fmt.Sprintf(`
groups:
- name: recorded
  rules:
  - {record: "sources:sum", expr: '%[1]s'}
- name: alerts
  rules:
  - {alert: FlagRaised, expr: 'flag_raised{job="node"} == 1', for: %[3]s}
  - {alert: FlinkRuns, expr: 'flink_jobmanager_numRunningJobs == 1 and on () %[4]s', for: %[3]s}
  - {alert: RelayedTargetUp, expr: 'up{job="relayed"} == 1 and on () %[4]s', for: %[3]s}
  - {alert: SourceMissing, expr: 'absent(%[1]s) and on () %[4]s', for: %[3]s}
  - {alert: WrongSum, expr: '%[1]s != %[2]d and on () %[4]s'}
  - {alert: CounterReset, expr: 'resets(node_context_switches_total[5m]) > 0 or resets(flink_taskmanager_Status_JVM_CPU_Time[5m]) > 0'}
`, sumOfSources, wantedSum, activeFor, `last_over_time(flag_raised{job="node",flag="`+flagAlways+`"}[1h]) == 1`)
}

// activePair is two active sites, and a third data centre with all that they monitor and notify. Each has a link to both others.
type activePair struct {
	t                  *testing.T
	primary, secondary *activeSite

	outside *site
	dir     string
	hook    *webhook
	// These are addresses in outside. The observer is a node of another region.
	exporter, prometheus, observer string
}

// activeSite is a cluster in a data centre of its own.
type activeSite struct {
	*site
	role    string
	cluster *region
	nodes   []*regionNode
	// neighbours are the other data centres, and links lead to them.
	neighbours []*site
	links      []*siteLink
}

// startActivePair returns once both sites have samples of all sources. The data centres get three numbers from first on.
func startActivePair(t *testing.T, first int) *activePair {
	p := &activePair{
		t: t, dir: t.TempDir(), outside: newSite(t, first),
		primary:   &activeSite{site: newSite(t, first+1), role: "primary"},
		secondary: &activeSite{site: newSite(t, first+2), role: "secondary"},
	}
	p.exporter, p.prometheus, p.observer = p.outside.addr(1)+":9100", p.outside.addr(1)+":9090", p.outside.addr(1)+":11013"

	between := link(p.primary.site, p.secondary.site, "")
	for i, s := range p.sites() {
		s.neighbours = []*site{p.sites()[1-i].site, p.outside}
		s.links = []*siteLink{between, link(s.site, p.outside, "")}
	}

	p.startExporter()
	hookURL := p.startWebhook()
	p.startSite(p.primary, "start_as: primary, urls: "+p.secondary.urls(), hookURL)
	p.startSite(p.secondary, "urls: "+p.primary.urls(), hookURL)
	p.startPrometheus()
	p.startObserver()
	p.startFlink()

	for _, s := range p.sites() {
		a := newAPI(t, s.nodes[0].web)
		eventually(t, 5*time.Minute, "the "+s.role+" has all sources", func() bool {
			v, _, _, err := a.Query(t.Context(), fmt.Sprintf("sources:sum == %d", wantedSum), time.Now())
			return err == nil && len(v.(model.Vector)) == 1
		})
	}
	return p
}

func (p *activePair) sites() []*activeSite { return []*activeSite{p.primary, p.secondary} }

const activeSiteNodes = 3

// urls returns the URLs of the site's nodes as a list in YAML.
func (s *activeSite) urls() string {
	var urls []string
	for i := range activeSiteNodes {
		urls = append(urls, fmt.Sprintf("'http://%s:11013'", s.addr(i+1)))
	}
	return "[" + strings.Join(urls, ", ") + "]"
}

// startSite starts a cluster with further keys under barograph.follow.
func (p *activePair) startSite(s *activeSite, follow, hookURL string) {
	dir := writeFiles(p.t, map[string]string{
		"rules.yml": activeRules(),
		"barograph.yml": fmt.Sprintf(`
global: {scrape_interval: %[1]s, evaluation_interval: %[1]s}
rule_files: [rules.yml]
scrape_configs: [{job_name: node, static_configs: [{targets: [%q]}]}]
barograph:
  push: {interval: %s}
  follow: {mode: active, %s}
`, activeInterval, p.exporter, activePushInterval, follow),
		"alertmanager.yml": fmt.Sprintf(`
route: {receiver: hook, group_by: ['...'], group_wait: %s, group_interval: %s}
receivers: [{name: hook, webhook_configs: [{url: %q}]}]
`, activeGroupWait, activeGroupInterval, hookURL),
	})

	s.cluster = regionAt(s.site, activeSiteNodes, "--cluster.region=home",
		"--config.file="+filepath.Join(dir, "barograph.yml"), "--alertmanager.config.file="+filepath.Join(dir, "alertmanager.yml"))
	s.nodes = s.cluster.nodes
	s.cluster.start()
}

// die cuts the power of the data centre: its processes end, and no packet leaves it, so connections hang instead of being refused.
func (s *activeSite) die() {
	for _, other := range s.neighbours {
		s.ip(fmt.Sprintf("route replace blackhole 10.83.%d.0/24", other.number))
	}
	s.cluster.killAll()
	s.t.Logf("%s: the %s has died", time.Now().Format(time.TimeOnly), s.role)
}

func (s *activeSite) revive() {
	s.t.Logf("%s: the %s returns", time.Now().Format(time.TimeOnly), s.role)
	for _, l := range s.links {
		l.up()
	}
	s.cluster.start()
}

// awaitSettled waits until all nodes see the other site, have nothing to copy from it, and agree that the primary notifies.
func (p *activePair) awaitSettled() {
	p.t.Helper()
	var last string
	defer func() {
		if last != "" {
			p.t.Log(last)
		}
	}()

	eventually(p.t, 10*time.Minute, "the sites have settled", func() bool {
		for _, s := range p.sites() {
			for _, n := range s.nodes {
				status, err := s.cluster.status(n)
				r := status.Standby
				if err != nil || r == nil || r.Active == nil {
					last = fmt.Sprintf("%s of the %s reports no active site: %v", n.name, s.role, err)
					return false
				}
				a := r.Active
				if r.Error != "" || a.Unfilled || a.OtherDown != nil || len(a.Differences) > 0 || a.Notifies != (s == p.primary) {
					last = fmt.Sprintf("%s of the %s reports %+v, %+v", n.name, s.role, r, a)
					return false
				}
			}
		}
		last = ""
		return true
	})
}

// launchOutside starts a program in the third data centre, and waits until a URL responds.
func (p *activePair) launchOutside(url, program string, args ...string) {
	p.t.Helper()
	log := filepath.Join(p.dir, filepath.Base(program)+".log")
	launch(p.t, url, log, "ip", append([]string{"netns", "exec", p.outside.name, program}, args...)...)
}

func (p *activePair) startExporter() {
	p.setFlags()
	p.launchOutside("http://"+p.exporter+"/", testenv.Program(p.t, "prometheus-node-exporter"), "--web.listen-address="+p.exporter,
		"--collector.disable-defaults", "--collector.cpu", "--collector.meminfo", "--collector.stat", "--collector.time",
		"--collector.textfile", "--collector.textfile.directory="+p.dir)
}

// setFlags has node_exporter raise these flags, and lower all others.
func (p *activePair) setFlags(raised ...string) {
	var text strings.Builder
	for _, name := range []string{flagAlways, flagBefore, flagUntilOutage, flagFromOutage, flagAfter} {
		value := 0
		if slices.Contains(raised, name) {
			value = 1
		}
		fmt.Fprintf(&text, "flag_raised{flag=%q} %d\n", name, value)
	}

	file := filepath.Join(p.dir, "flags.prom")
	require.NoError(p.t, os.WriteFile(file+".tmp", []byte(text.String()), 0o600))
	require.NoError(p.t, os.Rename(file+".tmp", file))
}

// startWebhook returns the URL at which the sites reach the webhook.
func (p *activePair) startWebhook() string {
	p.hook = newWebhook(p.t)
	server := httptest.NewUnstartedServer(p.hook.Config.Handler)
	require.NoError(p.t, server.Listener.Close())
	require.NoError(p.t, p.outside.within(func() (err error) {
		server.Listener, err = net.Listen("tcp", p.outside.addr(1)+":0")
		return err
	}))
	server.Start()
	p.t.Cleanup(server.Close)
	return server.URL
}

// startPrometheus starts a Prometheus that scrapes node_exporter as the job "relayed", and has a queue for each site.
func (p *activePair) startPrometheus() {
	dir := writeFiles(p.t, map[string]string{"prometheus.yml": fmt.Sprintf(`
global: {scrape_interval: %s}
scrape_configs: [{job_name: relayed, static_configs: [{targets: [%q]}]}]
remote_write: [{url: "http://%s/api/v1/write"}, {url: "http://%s/api/v1/write"}]
`, activeInterval, p.exporter, p.primary.nodes[0].web, p.secondary.nodes[0].web)})

	p.launchOutside("http://"+p.prometheus+"/-/ready", testenv.Program(p.t, "prometheus"), "--web.listen-address="+p.prometheus,
		"--config.file="+filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(dir, "data"))
}

func (p *activePair) startObserver() {
	dir := writeFiles(p.t, map[string]string{"barograph.yml": fmt.Sprintf(`
barograph:
  self_scrape: {enabled: false}
  regions: [{name: home, urls: %s, copies: %s}]
`, p.primary.urls(), p.secondary.urls())})

	p.launchOutside("http://"+p.observer+"/-/ready", binary, "serve", "--web.listen-address="+p.observer, "--cluster.region=outside",
		"--config.file="+filepath.Join(dir, "barograph.yml"), "--storage.path="+filepath.Join(dir, "data"), "--web.open-access")
}

// startFlink starts a job with one reporter for each site. Both have the settings of the manual, so they push the same labels.
func (p *activePair) startFlink() {
	lines := []string{"metrics.reporters: primary,secondary"}
	for _, s := range p.sites() {
		settings := append(documentedSettings(p.t),
			"factory.class: org.apache.flink.metrics.prometheus.PrometheusPushGatewayReporterFactory", "hostUrl: http://"+s.nodes[1].web)
		for _, setting := range settings {
			lines = append(lines, "metrics.reporter."+s.role+"."+setting)
		}
	}

	require.NoError(p.t, p.outside.within(func() error {
		startFlinkWith(p.t, "", lines...)
		return nil
	}))
}
