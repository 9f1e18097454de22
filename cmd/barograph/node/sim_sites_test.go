package node

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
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

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var siteSteps = flag.String("sites.steps", "", "run these `steps` of TestTwoSites, separated by spaces, instead of those of the seed")

// siteSizes are the numbers of nodes of the first primary and of its standby, by seed. A single node is standalone.
var siteSizes = [][2]int{{3, 3}, {1, 1}, {3, 1}, {1, 3}}

// TestTwoSites has an operator switch between two sites under load, while sites crash and their link fails. Once all is well
// again, there is one primary, both sites have everything that was acknowledged, and no notification was false.
func TestTwoSites(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed == 0 && *siteSteps == "" {
		simulate(t, "TestTwoSites", uint64(len(siteSizes)), monthLimit)
		return
	}

	seed, steps := cmp.Or(*simSeed, 1), strings.Fields(*siteSteps)
	if len(steps) == 0 {
		steps = drawSiteSteps(seed)
	}
	bubble.Test(t, func(t *testing.T) { newTwoSites(t, seed).run(steps) })
}

// twoSites is the simulation of operations with a second site. The fleet has the nodes of both.
type twoSites struct {
	*month
	// primary and standby are as of the last check. Only the operator's goroutine uses them.
	primary, standby *simSite
	clients          siteClients
	objects          siteObjects
	every            time.Duration // between the polls of the standby
	power            sync.Mutex    // held to start, stop or crash nodes
}

// simSite is a cluster or a standalone node.
type simSite struct {
	name  string
	nodes []*simNode
	other *simSite
	first bool // It has start_as: primary.
	// refusesClients is set while the senders and pushers of activeLoad are cut off from it.
	refusesClients atomic.Bool
}

func newTwoSites(t *testing.T, seed uint64) *twoSites {
	m := &twoSites{month: newMonth(t, seed)}
	m.clients.mu.pushes = map[int64]time.Time{}
	m.every = []time.Duration{10 * time.Second, time.Minute}[m.faults.IntN(2)]
	sizes := siteSizes[seed%uint64(len(siteSizes))]
	m.note("the sites have %v nodes, and poll every %s", sizes, m.every)

	m.primary, m.standby = m.newSite("a", sizes[0]), m.newSite("b", sizes[1])
	m.primary.first = true
	m.primary.other, m.standby.other = m.standby, m.primary
	m.configure(m.primary, notificationsOn)
	m.configure(m.standby, notificationsOn)
	return m
}

// newSite adds the machines of a site. Its rule file has a path of its own, so the sites evaluate it at different timestamps.
func (m *twoSites) newSite(name string, size int) *simSite {
	s, dir := &simSite{name: name}, m.t.TempDir()
	m.must("write the rules", os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(siteRules), 0o600))

	var join []string
	for i := range size {
		n := newSimNode(m.t, fmt.Sprint(name, i), filepath.Join(dir, "barograph.yml"))
		n.restart = func(p *process) { m.restartFor(n, p) }
		s.nodes = append(s.nodes, n)
		join = append(join, net.JoinHostPort(m.net.Host(n.name).IP().String(), "11015"))
	}
	if size > 1 {
		for _, n := range s.nodes {
			n.cfg.Cluster = config.ClusterFlags{
				Name: name, Shards: monthShards, Join: join, BootstrapExpect: size, AdvertiseHost: m.net.Host(n.name).IP().String(),
			}
		}
	}

	m.webhook.configure(s.nodes...)
	m.nodes = append(m.nodes, s.nodes...)
	return s
}

const notificationsOn, notificationsOff = true, false

// configure writes the configuration of a site, and reloads it on the nodes that run.
func (m *twoSites) configure(s *simSite, notifications bool) {
	var urls []string
	for _, n := range s.other.nodes {
		urls = append(urls, fmt.Sprintf("'http://%s:11013'", m.net.Host(n.name).IP()))
	}
	follow := fmt.Sprintf("every: %s, urls: [%s]", m.every, strings.Join(urls, ", "))
	if s.first {
		follow += ", start_as: primary"
	}

	text := fmt.Sprintf(`
rule_files: [rules.yml]
barograph:
  self_scrape: {enabled: false}
  retention: {time: 90d}
  push: {interval: %s}
  ha: {enabled: true}
  notifications: {enabled: %t}
  follow: {%s}
%s`, sitePushInterval, notifications, follow, m.sending.config())
	m.must("write the configuration", os.WriteFile(s.nodes[0].cfg.ConfigFile, []byte(text), 0o600))

	for _, n := range s.nodes {
		if p := n.running(); p != nil {
			m.must("reload", p.node.Reload())
		}
	}
}

func (m *twoSites) shutDown() {
	m.stopClients()
	m.stopSite(m.primary)
	m.stopSite(m.standby)
	m.end()
	m.webhook.close()
	m.sending.receiver.close()
	m.report()
}

func (m *twoSites) run(steps []string) {
	defer m.shutDown()
	m.note("schedule: %s", strings.Join(steps, " "))

	m.startSite(m.primary)
	m.startSite(m.standby)
	m.awaitRoles()
	m.startClients()
	m.installObjects()
	m.checkSites()

	procedures := siteProcedures()
	for i, step := range steps {
		if procedures[step] == nil {
			m.must(step, errors.New("there is no such step"))
		}
		m.note("STEP %d: %s, while %s is the primary", i+1, step, m.primary.name)
		m.faults = rand.New(rand.NewPCG(m.seed, uint64(i)))
		m.model.crashes++ // Any change of roles may repeat a notification.
		procedures[step](m)
		m.checkSites()
	}

	// A false all-clear would come when alerts are no longer held.
	time.Sleep(pageTimeout)
	m.checkSites()
}

// restartFor starts a node again whose process has asked for that, as the command does. Opening the storage takes a while.
func (m *twoSites) restartFor(n *simNode, p *process) {
	time.Sleep(time.Duration(1+m.seed%5) * time.Second)

	m.power.Lock()
	defer m.power.Unlock()
	if n.runs(p) {
		n.take().cancel()
		m.net.Kill(n.name)
		m.start(n)
	}
}

func (m *twoSites) startSite(s *simSite) {
	m.power.Lock()
	defer m.power.Unlock()
	m.startAll(s.nodes)
}

func (m *twoSites) crashSite(s *simSite) {
	m.power.Lock()
	defer m.power.Unlock()
	m.crash(m.faults.IntN(101), s.nodes)
}

// stopSite stops all nodes of a site at once.
func (m *twoSites) stopSite(s *simSite) {
	stopping := map[*simNode]*process{}
	m.power.Lock()
	for _, n := range s.nodes {
		if p := n.take(); p != nil {
			stopping[n] = p
			p.cancel()
		}
	}
	m.power.Unlock()

	for n, p := range stopping {
		if err := <-p.done; err != nil && !errors.Is(err, ErrRestart) {
			m.fail("%s did not stop cleanly: %v", n.name, err)
		}
		m.net.Kill(n.name)
	}
}

// post repeats a request to random nodes of a site until one accepts it.
func (m *twoSites) post(s *simSite, path, body string) { m.send(s, http.MethodPost, path, body) }

func (m *twoSites) send(s *simSite, method, path, body string) {
	rng := m.forkRandom()
	m.await(fmt.Sprintf("%s %s at %s", method, path, s.name), serviceTimeout, func() error {
		return s.nodes[rng.IntN(len(s.nodes))].request(method, path, body, nil)
	})
	m.note("%s %s at %s", method, path, s.name)
}

// has reports whether any node knows the site to be in a state.
func (s *simSite) has(state func(standby.Site) bool) bool {
	return slices.ContainsFunc(s.nodes, func(n *simNode) bool {
		p := n.running()
		return p != nil && p.node.standby.Load() != nil && state(p.node.standby.Load().Cursor().Site)
	})
}

// primaries returns the nodes to which a load balancer sends writes.
func primaries(nodes []*simNode) []*simNode {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *simNode) bool { return n.request(http.MethodGet, "/-/primary", "", nil) != nil })
}
