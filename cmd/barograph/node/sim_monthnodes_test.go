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
	onlyUsers bool // The file has nothing but the users, without their scopes.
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

	n.cfg.clock = func() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) }
	n.cfg.backupDisk = m.backups.disk
	n.cfg.Cluster = config.ClusterFlags{Name: "sim", Shards: monthShards, AdvertiseHost: m.net.Host(host).IP().String()}
	if m.step.before.manualFinalize {
		n.cfg.Cluster.Finalize = config.FinalizeManually
	}
	if m.aged != nil {
		n.cfg.Cluster.Zone = slices.MinFunc([]string{"a", "b", "c"}, func(x, y string) int { return m.zoneSize(x) - m.zoneSize(y) })
	}
	m.webhook.configure(n)
	m.enlist(n)
	return n
}

// zoneSize returns the number of nodes that are meant to run in a zone.
func (m *month) zoneSize(zone string) (size int) {
	for _, n := range m.nodes {
		if n.cfg.Cluster.Zone == zone {
			size++
		}
	}
	return size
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
	n.cfg.Cluster.ReplaceByName = true
	n.cfg.Cluster.Join = nil
	for _, other := range m.nodes {
		n.cfg.Cluster.Join = append(n.cfg.Cluster.Join, net.JoinHostPort(other.cfg.Cluster.AdvertiseHost, "11015"))
	}

	m.writeConfig(n, s)
	m.noteStart()
	m.start(n)
	if n.running() == nil {
		m.abortIfWrong()
	}
}

func (m *month) writeConfig(n *simNode, s nodeSettings) {
	access := ""
	if m.aged != nil {
		access = monthAccess()
	}
	text := fmt.Sprintf("barograph: {self_scrape: {enabled: false}, backup: {url: 'file://%s'}, retention: {%s}, %s}",
		monthBackupDir, m.setRetention(n, s), access)
	text += "\n" + m.sending.config() + "\n" + m.canaries.config()
	switch {
	case s.emptyFile:
		text = ""
	case s.onlyUsers:
		text = "barograph: {" + accessWithScopes("", "") + "}"
	}
	m.must("write the configuration", os.WriteFile(n.cfg.ConfigFile, []byte(text), 0o600))
}

// setRetention sets the flags of a node's retention, and returns the keys for its file.
func (m *month) setRetention(n *simNode, s nodeSettings) string {
	retention := model.Duration(s.retention).String()
	inFile := "time: " + retention
	if m.aged != nil && s.retention > agedRawRetention { // A mistyped one is taken for the raw retention.
		raw := model.Duration(agedRawRetention)
		inFile = fmt.Sprintf("time: %s, tiers: {5m: %s}", raw, retention)
		retention = fmt.Sprintf("%s,5m:%s", raw, retention)
	}

	var keys []string
	n.cfg.Storage.Retention = config.RetentionTimes{}
	switch {
	case s.retention == 0:
	case m.inFlag:
		m.must("set the retention", n.cfg.Storage.Retention.Set(retention))
	default:
		keys = append(keys, inFile)
	}
	n.cfg.Storage.RetentionConfirm = config.RetentionConfirmation{}
	if s.confirmed {
		m.must("confirm the retention", n.cfg.Storage.RetentionConfirm.Set(retention))
	}
	if n == m.small {
		keys = append(keys, "size: "+m.sizeLimit)
	}
	return strings.Join(keys, ", ")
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
