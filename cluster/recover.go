package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/durable"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/diskfull"
)

// When most Raft voters are lost for good, an operator can let one of the remaining nodes continue alone. Recover saves
// the request in a file, and the node replaces the Raft group at its next start, before it does anything else. It is
// the only voter of the new group, and as its leader it adds the other nodes.

const (
	recoverFile = "recover"
	maxRecover  = 1 << 10
	// recoverWithin is how long the request is valid. Later it would be a surprise.
	recoverWithin = time.Hour
)

// Errors of Recover.
var (
	ErrQuorum      = errors.New("nothing to recover: most voters are alive")
	ErrNotFurthest = errors.New("another live node has newer Raft state: run the recovery there")
	ErrUnconfirmed = errors.New("recovery is only for voters that are lost for good, and you have not confirmed that")
)

// Recover makes this node replace the Raft group at its next start within an hour. The new group starts with the
// placement, the rules and the alerts that this node knows. Recover returns an error if most voters are alive, or if
// another living node has newer state.
func (c *Cluster) Recover(ctx context.Context, confirmed bool) error {
	if c.latest().placement == nil {
		return ErrNoCluster
	}
	voters, alive := 0, 0
	var lost []string
	for _, s := range c.group.Servers() {
		if !s.Voter {
			continue
		}
		if voters++; c.Alive(s.ID) {
			alive++
		} else {
			lost = append(lost, c.name(s.ID))
		}
	}
	if _, led := c.group.Leader(); led || alive > voters/2 {
		return ErrQuorum
	}
	furthest, err := c.group.Furthest(ctx)
	if err != nil {
		return err
	}
	if furthest.ID != c.Self() {
		return fmt.Errorf("%w: %s", ErrNotFurthest, c.name(furthest.ID))
	}
	if !confirmed {
		return fmt.Errorf("%w. If you can, start one of these again: %s. The cluster then continues without data loss. "+
			"If you can't, and none of them runs anywhere, confirm it (--lost-for-good, or confirm=true). Changes that they committed without this node are lost", ErrUnconfirmed, strings.Join(lost, ", "))
	}
	addr, _ := c.address(c.Self())
	note := time.Now().UTC().Format(time.RFC3339) + " " + addr
	if err := durable.Replace(c.opts.FS, c.recoverPath(), []byte(note)); err != nil {
		return fmt.Errorf("save the request to replace the Raft group: %w", err)
	}
	c.recovers.Store(true)
	c.opts.Logger.Warn("This node will replace the Raft group at its next start; restart it within an hour", "lost", lost)
	return nil
}

func (c *Cluster) recoverPath() string { return c.opts.FS.PathJoin(c.opts.Dir, recoverFile) }

// name returns the name of a node, or its ID if the name is unknown.
func (c *Cluster) name(id placement.NodeID) string {
	if m, ok := c.member(id); ok {
		return m.Name
	}
	if p := c.Placement(); p != nil {
		if n, ok := p.Node(id); ok {
			return n.Name
		}
	}
	return id.String()
}

// rebootstrap replaces the Raft group if Recover has requested it.
func (c *Cluster) rebootstrap() error {
	note, err := durable.Read(c.opts.FS, c.recoverPath(), maxRecover)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the request to replace the Raft group: %w", err)
	}
	at, addr, _ := strings.Cut(string(note), " ")
	noted, err := time.Parse(time.RFC3339, at)
	if err != nil {
		return fmt.Errorf("%s: %w", c.recoverPath(), err)
	}
	if time.Since(noted) > recoverWithin {
		c.opts.Logger.Error("Not replacing the Raft group: `cluster recover` ran more than an hour ago. Run it again", "at", noted)
		return c.forgetRecover()
	}
	self := consensus.Server{ID: c.Self(), Addr: addr, Voter: true}
	if err := c.group.Rebootstrap(self, func() error {
		now := c.register.get()
		if now.placement == nil {
			return ErrNoCluster
		}
		c.register.set(agreed{now.clusterID, now.placement.Rebootstrap()})
		return nil
	}); err != nil {
		return err
	}
	c.opts.Logger.Warn("Replaced the Raft group: this node is its only member, and adds the remaining nodes")
	return c.forgetRecover()
}

func (c *Cluster) forgetRecover() error {
	c.recovers.Store(false)
	if err := c.opts.FS.Remove(c.recoverPath()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("delete the request to replace the Raft group: %w", err)
	}
	return diskfull.SyncDir(c.opts.FS, c.opts.Dir)
}

// reconsider cancels the request of Recover when there is a leader.
func (c *Cluster) reconsider() {
	if _, led := c.group.Leader(); !led || !c.recovers.Load() {
		return
	}
	c.opts.Logger.Info("The Raft group has a quorum again; cancelled its replacement")
	if err := c.forgetRecover(); err != nil {
		c.opts.Logger.Error("Could not cancel the replacement of the Raft group; it would happen at the next start", "err", err)
	}
}
