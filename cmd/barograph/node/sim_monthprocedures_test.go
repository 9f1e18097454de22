package node

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/series"
)

const finalizePath = "/api/v1/cluster/finalize"

// bootstrap starts a new cluster.
func (m *month) bootstrap() {
	for range minMembers {
		m.newMachine("").cfg.Cluster.BootstrapExpect = minMembers
	}
	for _, n := range m.nodes {
		m.boot(n, m.settings)
	}
	m.awaitRest()
}

// deploy restarts all running nodes in turn, with the current settings.
func (m *month) deploy() { m.restartInTurn(m.byRole(), m.settings) }

func (m *month) upgradeAll() {
	m.settings.protocol = 0
	nodes := m.byRole()
	m.restartInTurn(nodes[:1], m.settings)
	m.finalizeTooEarly(nodes[0])
	m.check()
	m.restartInTurn(nodes[1:], m.settings)
}

func (m *month) rollBack() {
	m.settings.protocol = protocol.Oldest
	m.deploy()
}

func (m *month) finalize() {
	switch {
	case m.absent == nil:
		m.command(finalizePath, "")
	case m.step.before.phase == onTrial:
		m.finalizeTooEarly(m.byRole()[0])
	}
}

func (m *month) addNode() {
	m.backfillAtRandom()
	n := m.newMachine("")
	m.joinEmpty(n)
	m.awaitWhole(n)
}

func (m *month) bootEmpty(n *simNode) {
	m.model.applyRetention(m.settings.retention) // It has no data for whose sake it would wait.
	m.boot(n, m.settings)
}

// joinEmpty starts a node with an empty disk, and waits for its startup probe.
func (m *month) joinEmpty(n *simNode) {
	m.bootEmpty(n)
	m.interrupt(n)
	m.awaitProbe(n, startupProbe)
}

func (m *month) drainNode() {
	// The manual asks for three zones or none, so the last node of a zone stays.
	n := slices.DeleteFunc(m.byRole(), func(n *simNode) bool { return m.zoneSize(n.cfg.Cluster.Zone) == 1 })[0]
	m.backfillAtRandom()
	m.command("/api/v1/cluster/drain?node="+n.cfg.Name, "")
	m.interrupt(n)
	m.await("the drain of "+n.name, procedureTimeout, func() error {
		s, err := n.running().status()
		if i := slices.IndexFunc(s.Nodes, func(o cluster.NodeStatus) bool { return o.ID == s.Self }); i >= 0 && s.Nodes[i].Replicas > 0 {
			return fmt.Errorf("it has %d replicas", s.Nodes[i].Replicas)
		}
		return err
	})
	m.awaitHints(n)

	m.delist(n)
	m.stop(n)
	m.command("/api/v1/cluster/remove?node="+n.cfg.Name, "")
}

// replaceVolumes does what Kubernetes does to a StatefulSet whose volumes are deleted in turn. Each pod returns with its name and
// flags, an empty disk and a new address, and the next follows as soon as the startup probe passes. Nobody runs a command.
func (m *month) replaceVolumes() {
	for _, old := range m.byRole() {
		m.backfillAtRandom()
		m.delist(old)
		m.halt(old)
		n := m.newMachine(old.cfg.Name)
		n.cfg.Cluster.Zone = old.cfg.Cluster.Zone
		n.cfg.Cluster.BootstrapExpect = minMembers
		m.joinEmpty(n)
	}
	m.awaitRest()
}

// loseMember leaves a node down until a later step returns or replaces it.
func (m *month) loseMember() {
	m.backfillAtRandom()
	m.absent = m.byRole()[0]
	m.delist(m.absent)
	m.noteFailure()
	m.halt(m.absent)
	if m.faults.IntN(2) == 0 {
		time.Sleep(overHoldTime)
	}
	m.linger()
}

func (m *month) returnMember() {
	n := m.absent
	m.enlist(n)
	m.boot(n, m.settings)
	m.absent = nil
	m.interrupt(n)
	m.awaitRest()
	m.stranded.Store(nil)
}

// replaceMember gives up the node that is down. Its successor either has its name, or the operator removes it.
func (m *month) replaceMember() {
	m.backfillAtRandom()
	name := m.absent.cfg.Name
	if m.step.before.upgraded() && m.faults.IntN(2) == 0 {
		n := m.newMachine(name)
		n.cfg.Cluster.Zone = m.absent.cfg.Cluster.Zone
		m.joinEmpty(n)
	} else {
		n := m.newMachine("")
		m.bootEmpty(n)
		m.awaitProbe(n, "/-/ready")
		m.command("/api/v1/cluster/remove?node="+name, "")
		m.interrupt(n)
	}
	m.absent = nil
	m.awaitRest()
	m.stranded.Store(nil)
}

// changeRetention sets a longer or a shorter retention, and sometimes confirms it.
func (m *month) changeRetention() {
	choices := slices.DeleteFunc(slices.Clone(monthRetentions), func(d time.Duration) bool { return d+m.extraRetention == m.settings.retention })
	m.settings.retention = choices[m.faults.IntN(len(choices))] + m.extraRetention
	s := m.settings
	s.confirmed = m.faults.IntN(2) == 0
	m.note("the retention becomes %d days; confirmed: %t", s.retention/oneDay, s.confirmed)

	if s.confirmed || s.retention > m.model.retention {
		m.model.applyRetention(s.retention)
	}
	if s.confirmed && m.absent == nil || s.retention > m.model.longestRetention {
		m.model.longestRetention = s.retention
	}

	m.restartInTurn(m.byRole(), s)
	m.enforceRetention()
	m.checkExpired()
}

// limitSize gives one node room for only two thirds of its data, which needs no confirmation. The model is not told, since the
// other replicas have everything.
func (m *month) limitSize() {
	n := m.byRole()[0]
	m.flushAll()
	var size int64
	for _, part := range storageOf(n).Stats(0).Parts {
		size += part.Bytes
	}

	m.small = n
	m.sizeLimit = fmt.Sprint(size*2/3, "B")
	m.restartInTurn([]*simNode{n}, m.settings)
	m.await("the size limit of "+n.name, procedureTimeout, func() error {
		if n.running().metric("barograph_storage_retained_parts_total") == 0 {
			return errors.New("it has deleted nothing")
		}
		return nil
	})
}

func (m *month) liftLimit() {
	m.sizeLimit = "0"
	m.deploy()
}

// deleteSeries deletes a series that has nothing to do with the backfill just before, over all time.
func (m *month) deleteSeries() {
	name := uniqueName("doomed")
	var samples strings.Builder
	for age := maxLateness; age > 0; age -= oneDay / 2 {
		fmt.Fprintf(&samples, "%s 1 %d\n", name, time.Now().Add(-age).UnixMilli())
	}
	m.command("/api/v1/import/prometheus", samples.String())

	m.backfillAtRandom()
	m.command("/api/v1/admin/tsdb/delete_series?match[]="+name, "")
	if m.aged != nil {
		m.deleteAgedSeries()
	}
}

// restoreCluster loses all machines after a backup, and restores that into a new cluster.
func (m *month) restoreCluster() {
	m.unblockBackups()

	// The backlog of remote write is not part of a backup.
	m.stopOrderlyClients()
	m.checkSent()

	backedUp := time.Now()
	backup := m.backUp()
	m.stopLoad()
	m.crash(0, m.nodes)
	m.model.crashes++
	m.model.loseWritesSince(backedUp)
	m.model.applyRetention(m.settings.retention)

	m.nodes, m.absent = nil, nil
	m.stranded.Store(nil)
	m.bootstrap()
	m.restoreAll(backup)
	if m.step.twice {
		m.restoreAll(backup)
	}
	plan, err := backup.Plan(m.t.Context(), restore.Selection{Span: series.Always()}, math.MinInt64)
	m.must("plan the restore", err)
	m.command(catalog.Path, string(plan.Catalog.Encode()))

	m.backups.restored = time.Now()
	m.model.noteShutdown(backedUp)
	m.startLoad()
}
