package cluster

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// A node that starts empty is a newcomer until the cluster could lose another node. It may stand in for a predecessor whose
// volume is gone, and an orchestrator replaces the next volume as soon as the newcomer says that it has caught up.

const (
	// newcomerFile exists meanwhile, since the node may be restarted while it copies.
	newcomerFile = "newcomer"
	// replacesKey is published meanwhile, if the node has Options.ReplaceByName.
	replacesKey = "replaces"
)

func (c *Cluster) newcomerPath() string { return c.opts.FS.PathJoin(c.opts.Dir, newcomerFile) }

// openNewcomer finds out whether this node is a newcomer.
func (c *Cluster) openNewcomer() error {
	_, err := c.opts.FS.Stat(c.newcomerPath())
	switch {
	case !errors.Is(err, os.ErrNotExist):
		return c.actAsNewcomer()
	case c.isNew && !c.opts.HasSamples:
		return c.becomeNewcomer()
	}
	return nil
}

func (c *Cluster) becomeNewcomer() error {
	if err := durable.Replace(c.opts.FS, c.newcomerPath(), nil); err != nil {
		return fmt.Errorf("mark the data directory as new: %w", err)
	}
	return c.actAsNewcomer()
}

func (c *Cluster) actAsNewcomer() error {
	c.newcomer.Store(true)
	if !c.opts.ReplaceByName {
		return nil
	}
	return c.pool.Publish(replacesKey, []byte{1})
}

// noticeReturn makes this node a newcomer again if it runs on an old volume that had been replaced. That is as good as empty.
func (c *Cluster) noticeReturn() {
	p := c.Placement()
	if p == nil || c.newcomer.Load() {
		return
	}
	hasDeadNamesake := slices.ContainsFunc(p.Nodes, func(n placement.Node) bool {
		return n.ID != c.Self() && n.Name == c.opts.Node.Name && !c.Alive(n.ID)
	})
	if !hasDeadNamesake {
		return
	}
	if held, filling := p.Holding(c.Self()); filling == 0 || held > filling {
		return
	}
	if err := c.becomeNewcomer(); err != nil {
		c.opts.Logger.Warn("Could not record that this node has to copy all its shards; retrying", "err", err)
	}
}

// settleNewcomer makes a newcomer an ordinary member when it has nothing left to wait for.
func (c *Cluster) settleNewcomer() {
	if !c.newcomer.Load() || c.newcomerWaits() != "" {
		return
	}
	c.newcomer.Store(false)
	err := errors.Join(c.opts.FS.Remove(c.newcomerPath()), diskfull.SyncDir(c.opts.FS, c.opts.Dir))
	if c.opts.ReplaceByName {
		err = errors.Join(err, c.pool.Publish(replacesKey, nil))
	}
	if err != nil {
		c.opts.Logger.Warn("Could not record that this node has copied its shards; it checks that again at its next start", "err", err)
	}
}

// newcomerWaits says what a newcomer is waiting for. It is empty for any other node.
func (c *Cluster) newcomerWaits() string {
	if !c.newcomer.Load() {
		return ""
	}
	p := c.Placement()
	if p == nil {
		return notPlaced
	}
	o := c.outlook(p)
	_, led := c.Leader()
	return arrival{
		self: c.Self(), placement: p, moves: slices.Concat(o.moving, o.left), alive: c.Alive,
		voters: voters(c.group.Servers()), votersAppointed: c.votersAppointed(),
		informed: led && time.Since(c.started) >= downTimeout,
	}.waits()
}

const notPlaced = "this node has not been added to the cluster yet"

// arrival is the cluster as a newcomer sees it.
type arrival struct {
	self            placement.NodeID
	placement       *placement.Placement
	moves           []placement.Move // in progress or waiting
	alive           func(placement.NodeID) bool
	voters          []consensus.Server
	votersAppointed bool
	// informed is set if the nodes that seem dead are so. After a start or in a partition, they may just not have been heard.
	informed bool
}

func (a arrival) waits() string {
	self, placed := a.placement.Node(a.self)
	if !placed {
		return notPlaced
	}

	// Until the predecessor is given up, its shards are not among the moves.
	for _, n := range a.placement.Nodes {
		votes := slices.ContainsFunc(a.voters, func(s consensus.Server) bool { return s.ID == n.ID })
		if n.Name == self.Name && !a.alive(n.ID) && (n.State != placement.Lost || votes) {
			return fmt.Sprintf("a dead node with the same name still has its shards or its vote. It loses them after --cluster.hold-time, "+
				"or with barograph cluster remove %s", n.ID)
		}
	}

	copies := 0
	for _, m := range a.moves {
		if a.awaits(m) {
			copies++
		}
	}
	if copies > 0 {
		return fmt.Sprintf("%d replicas are still to be copied", copies)
	}

	if !a.votersAppointed {
		return waitingForVoters
	}
	return ""
}

// awaits reports whether the newcomer waits for a move. The replicas of a predecessor may be restored on other nodes, too.
func (a arrival) awaits(m placement.Move) bool {
	complete, _ := a.placement.Replicas(m.Shard)
	living := 0
	for _, r := range complete {
		if a.alive(r.Node) {
			living++
		}
	}
	if !a.informed {
		return m.To == a.self || living < a.placement.Factor
	}
	return living > 0 && (m.To == a.self || a.alive(m.To) && living < a.placement.Factor)
}
