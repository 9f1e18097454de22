package node

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/config"
)

const (
	// previousProtocol makes a node act as release 0.4.0.
	previousProtocol = 8
	// monthShards move in two batches.
	monthShards    = 64
	monthBackupDir = "/backup"

	startupProbe = "/-/ready?caught_up=true"
	wholeProbe   = "/-/ready?whole=true"
	// procedureTimeout is how long the operator waits for what the manual says will happen.
	procedureTimeout = 10 * time.Minute
)

// nodeSettings are what differs between the starts of a node.
type nodeSettings struct {
	protocol  uint8         // 0 is this release
	retention time.Duration // 0 leaves it out
	confirmed bool          // A flag confirms the retention.
	emptyFile bool
}

// newMachine returns a member with an empty disk and a new address. An empty name gives it a new name, too.
func (m *month) newMachine(name string) *simNode {
	host := fmt.Sprint("n", m.machines)
	m.machines++
	n := newSimNode(m.t, host, filepath.Join(m.t.TempDir(), "barograph.yml"))
	if name != "" {
		m.note("%s is the new machine of the node named %s", host, name)
		n.cfg.Name = name
	}

	n.cfg.backupDisk = m.backups.disk
	n.cfg.Cluster = config.ClusterFlags{Name: "sim", Shards: monthShards, AdvertiseHost: m.net.Host(host).IP().String()}
	if m.step.before.manualFinalize {
		n.cfg.Cluster.Finalize = config.FinalizeManually
	}
	m.webhook.configure(n)
	m.enlist(n)
	return n
}

// enlist makes a node one of those that are meant to run, and that clients use.
func (m *month) enlist(n *simNode) {
	m.nodes = append(m.nodes, n)
	m.load.setTargets(m.nodes)
}

// delist undoes enlist.
func (m *month) delist(n *simNode) {
	m.nodes = slices.DeleteFunc(slices.Clone(m.nodes), func(other *simNode) bool { return other == n })
	m.load.setTargets(m.nodes)
}

// boot starts a node with the given settings.
func (m *month) boot(n *simNode, s nodeSettings) {
	n.cfg.protocol = s.protocol
	n.cfg.Cluster.ReplaceByName = s.protocol != previousProtocol
	n.cfg.Cluster.Join = nil
	for _, other := range m.nodes {
		n.cfg.Cluster.Join = append(n.cfg.Cluster.Join, net.JoinHostPort(other.cfg.Cluster.AdvertiseHost, "11015"))
	}

	var retentionKeys []string
	retention := model.Duration(s.retention).String()
	n.cfg.Storage.Retention = config.RetentionTimes{}
	switch {
	case s.retention == 0:
	case m.inFlag:
		m.must("set the retention", n.cfg.Storage.Retention.Set(retention))
	default:
		retentionKeys = append(retentionKeys, "time: "+retention)
	}
	n.cfg.Storage.RetentionConfirm = config.RetentionConfirmation{}
	if s.confirmed {
		m.must("confirm the retention", n.cfg.Storage.RetentionConfirm.Set(retention))
	}
	if n == m.small {
		retentionKeys = append(retentionKeys, "size: "+m.sizeLimit)
	}

	text := fmt.Sprintf("barograph: {self_scrape: {enabled: false}, backup: {url: 'file://%s'}, retention: {%s}}",
		monthBackupDir, strings.Join(retentionKeys, ", "))
	text += "\n" + m.sending.config()
	if s.emptyFile {
		text = ""
	}
	m.must("write the configuration", os.WriteFile(n.cfg.ConfigFile, []byte(text), 0o600))
	m.start(n)
	if n.running() == nil {
		m.abortIfWrong()
	}
}

// halt stops a node, or cuts its power if the step says so.
func (m *month) halt(n *simNode) {
	if !m.step.crash {
		m.note("stop %s", n.name)
		m.stop(n)
		return
	}
	m.model.crashes++
	m.crash(m.faults.IntN(100), []*simNode{n})
}

// bounce halts a node, starts it again, and waits for its startup probe.
func (m *month) bounce(n *simNode, s nodeSettings) {
	m.backfillAtRandom()
	if m.absent != nil { // Two nodes are down then, which a cluster need not tolerate.
		m.model.beginOutage()
		defer m.model.endOutage()
	}
	m.halt(n)
	time.Sleep(m.between(time.Second, 5*time.Second))
	m.boot(n, s)
	m.awaitProbe(n, startupProbe)
}

// restartInTurn is the rolling restart of the manual.
func (m *month) restartInTurn(nodes []*simNode, s nodeSettings) {
	for _, n := range nodes {
		m.bounce(n, s)
		m.awaitWhole(n)
	}
}

// interrupt crashes a node whose shards have just begun to move, if the step says so.
func (m *month) interrupt(n *simNode) {
	if m.step.crash {
		time.Sleep(m.between(time.Second, 25*time.Second))
		m.bounce(n, m.settings)
	}
}

func (m *month) awaitProbe(n *simNode, probe string) {
	m.await(probe+" of "+n.name, procedureTimeout, func() error { return n.request(http.MethodGet, probe, "", nil) })
	m.note("%s passes %s", n.name, probe)
}

// awaitWhole waits until the manual allows stopping the next node. While a member is down, only the startup probe can pass.
func (m *month) awaitWhole(n *simNode) {
	if m.absent != nil {
		m.awaitProbe(n, startupProbe)
		return
	}
	m.awaitProbe(n, wholeProbe)
	for _, other := range m.nodes {
		m.awaitHints(other)
	}
}

// awaitHints waits until a node has delivered its hints, except those for a member that is down.
func (m *month) awaitHints(n *simNode) {
	down := 0
	if m.absent != nil {
		down = 1
	}
	m.await("the hints of "+n.name, procedureTimeout, func() error {
		if peers := n.running().metric("barograph_outbox_peers"); peers > down {
			return fmt.Errorf("it has hints for %d nodes", peers)
		}
		return nil
	})
}

// awaitRest waits until all shards and votes are where they belong. No member may be down.
func (m *month) awaitRest() {
	m.await("the cluster to be at rest", procedureTimeout, func() error {
		if why := m.settled(); why != "" {
			return errors.New(why)
		}
		return nil
	})
}

// byRole returns the running nodes, beginning with one that has the role at which the step is aimed.
func (m *month) byRole() []*simNode {
	nodes := m.some(len(m.nodes))
	leader := -1
	m.await("a leader", serviceTimeout, func() error {
		leader = slices.IndexFunc(nodes, func(n *simNode) bool {
			s, err := n.running().status()
			return err == nil && s.Leader != "" && s.Leader == s.Self
		})
		if leader < 0 {
			return errors.New("no node leads")
		}
		return nil
	})

	place := 0
	if m.step.role == aFollower {
		place = 1 + m.faults.IntN(len(nodes)-1)
	}
	nodes[place], nodes[leader] = nodes[leader], nodes[place]
	return nodes
}

// command posts to a random node until that succeeds. If the operator repeats it, it may be refused, but must do no harm.
func (m *month) command(path, body string) {
	n := m.some(1)[0]
	m.await("POST "+path, serviceTimeout, func() error { return n.request(http.MethodPost, path, body, nil) })
	m.note("POST %s to %s", path, n.name)
	if m.step.twice {
		m.note("POST %s again: %v", path, m.some(1)[0].request(http.MethodPost, path, body, nil))
	}
}
