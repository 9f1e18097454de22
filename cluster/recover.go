package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/recovery"
)

// haltedKey is the gossip key under which a node publishes the name of the state that has failed on it.
const haltedKey = "halted"

// Errors of Recover.
var (
	ErrQuorum      = errors.New("nothing to recover: most voters are alive")
	ErrNotFurthest = errors.New("another live node has newer Raft state: run the recovery there")
	ErrUnconfirmed = errors.New("recovery is only for voters or states that are lost for good, and you have not confirmed that")
)

// RecoverOptions are the parameters of a recovery.
type RecoverOptions struct {
	// Reset is the name of a state that has failed, and is to be emptied.
	Reset string
	// Confirmed must be set for anything to change.
	Confirmed bool
}

// Recover makes this node replace the Raft group at its next start within an hour, and returns what will be lost. The new group
// starts with the states that this node knows. Recover returns an error if most voters work, or if another living node has
// newer state.
func (c *Cluster) Recover(ctx context.Context, o RecoverOptions) (losses []string, err error) {
	p := c.Placement()
	if p == nil {
		return nil, ErrNoCluster
	}
	halted := c.haltedNodes()
	down, quorum := c.checkVoters(ctx, halted)
	if quorum {
		return nil, ErrQuorum
	}
	if err := checkReset(o.Reset, slices.Sorted(maps.Values(halted))); err != nil {
		return nil, err
	}
	if err := c.checkFurthest(ctx, p); err != nil {
		return nil, err
	}

	losses = recovery.Losses(recovery.LostStates(c.group, o.Reset))
	if c.group.Empty() { // A node that is down may still have its log.
		down = c.downNodes(p)
	}
	if !o.Confirmed {
		return nil, unconfirmed(down, losses)
	}

	request := recovery.Request{At: time.Now(), Reset: o.Reset}
	request.Addr, _ = c.address(c.Self())
	if len(losses) > 0 {
		for _, number := range c.Deleted() {
			request.Deleted = max(request.Deleted, number)
		}
	}
	if err := request.Save(c.opts.FS, c.opts.Dir); err != nil {
		return nil, err
	}
	c.recovers.Store(true)
	c.opts.Logger.Warn("This node will replace the Raft group at its next start; restart it within an hour", "lost", down, "reset", o.Reset)
	return losses, nil
}

// RecoverStandalone is Recover for the group and the data directory of a standalone node.
func RecoverStandalone(g *consensus.Group, fs vfs.FS, dir string, o RecoverOptions) (losses []string, err error) {
	failure, servers := g.Halted(), g.Servers()
	if failure == nil || len(servers) == 0 {
		return nil, Refusal(errors.New("nothing to recover: this node is not in a cluster, and none of its states has failed"))
	}
	if err := checkReset(o.Reset, []string{failure.State}); err != nil {
		return nil, err
	}
	losses = recovery.Losses([]string{o.Reset})
	if !o.Confirmed {
		return nil, unconfirmed(nil, losses)
	}
	return losses, recovery.Request{At: time.Now(), Addr: servers[0].Addr, Reset: o.Reset}.Save(fs, dir)
}

// checkVoters returns the names of the voters that are down, and whether the group can go on without them, the halted ones,
// and those that have lost their logs.
func (c *Cluster) checkVoters(ctx context.Context, halted map[placement.NodeID]string) (down []string, quorum bool) {
	all, working := voters(c.group.Servers()), 0
	withoutLog := c.group.WithoutLog(ctx, all)
	for _, s := range all {
		switch {
		case !c.Alive(s.ID):
			down = append(down, c.name(s.ID))
		case halted[s.ID] == "" && !withoutLog[s.ID]:
			working++
		}
	}
	_, led := c.group.Leader()
	return down, led || working > len(all)/2
}

func (c *Cluster) downNodes(p *placement.Placement) (names []string) {
	for _, n := range p.Nodes {
		if !c.Alive(n.ID) {
			names = append(names, n.Name)
		}
	}
	return names
}

// checkReset makes sure that a recovery resets a state if one has failed, and no other.
func checkReset(reset string, failed []string) error {
	switch {
	case reset == placementName || slices.Contains(failed, placementName):
		return Refusal(errors.New("the placement can't be reset. If it has failed, stop all nodes, move raft/ out of their data directories, " +
			"start them, and run the recovery without --reset-state"))
	case len(failed) == 0 && reset != "":
		return Refusal(fmt.Errorf("no state has failed, so %.80q is not reset: run the recovery without --reset-state", reset))
	case len(failed) > 0 && !slices.Contains(failed, reset):
		return Refusal(fmt.Errorf("the state %q has failed, and would fail again: run the recovery with --reset-state=%[1]s", failed[0]))
	}
	return nil
}

// checkFurthest makes sure that no living node has a longer log than this one.
func (c *Cluster) checkFurthest(ctx context.Context, p *placement.Placement) error {
	servers := c.group.Servers()
	if len(servers) == 0 { // They were lost with the log.
		for _, n := range p.Nodes {
			servers = append(servers, consensus.Server{ID: n.ID})
		}
	}
	furthest, err := c.group.Furthest(ctx, servers)
	if err == nil && furthest.ID != c.Self() {
		err = fmt.Errorf("%w: %s", ErrNotFurthest, c.name(furthest.ID))
	}
	return err
}

// unconfirmed returns the error that describes a recovery.
func unconfirmed(down, losses []string) error {
	const confirm = "confirm it (--lost-for-good, or confirm=true)"
	if len(losses) == 0 && len(down) > 0 {
		return fmt.Errorf("%w. If you can, start one of these again: %s. The cluster then continues without data loss. If you can't, "+
			"and none of them runs anywhere, %s. Changes that they committed without this node are lost", ErrUnconfirmed, strings.Join(down, ", "), confirm)
	}
	sentences := append([]string{"It would keep all samples."}, losses...)
	if len(losses) == 0 {
		sentences = append(sentences, "Changes that the other voters committed without this node are lost.")
	}
	if len(down) > 0 {
		sentences = append(sentences, "If you can, first start the nodes that are down, which may have newer state: "+strings.Join(down, ", ")+".")
	}
	return fmt.Errorf("%w. %s To go ahead, %s", ErrUnconfirmed, strings.Join(sentences, " "), confirm)
}

// haltedNodes returns the state that has failed on each living node that has one.
func (c *Cluster) haltedNodes() map[placement.NodeID]string {
	halted := map[placement.NodeID]string{}
	for _, entry := range c.pool.Entries(haltedKey) {
		if len(entry.Value) > 0 && c.Alive(entry.Node) {
			halted[entry.Node] = string(entry.Value)
		}
	}
	return halted
}

// publishHalt tells the other nodes if a state has failed on this one.
func (c *Cluster) publishHalt() {
	failure := c.group.Halted()
	if failure == nil || c.haltedNodes()[c.Self()] != "" {
		return
	}
	if err := c.pool.Publish(haltedKey, []byte(failure.State)); err != nil {
		c.opts.Logger.Error("Could not publish that a replicated state has failed; retrying", "err", err)
	}
}

// name returns the name of a node, or its ID if the name is unknown.
func (c *Cluster) name(id placement.NodeID) string {
	if m, ok := c.member(id); ok {
		return m.Name
	}
	return peers.Name(c, id)
}

// rebootstrap replaces the Raft group if Recover has requested it.
func (c *Cluster) rebootstrap() error {
	prepare := func() error {
		now := c.latest() // The cached placement may be the only one left.
		if now.placement == nil {
			return ErrNoCluster
		}
		c.register.set(agreed{now.clusterID, now.placement.Rebootstrap()})
		return nil
	}
	return recovery.Perform(recovery.Options{
		Self: c.Self(), Group: c.group, Prepare: prepare, Reseed: c.opts.Reseed, Dir: c.opts.Dir, FS: c.opts.FS, Logger: c.opts.Logger,
	})
}

// reconsider cancels the request of Recover when there is a leader.
func (c *Cluster) reconsider() {
	if _, led := c.group.Leader(); !led || !c.recovers.Swap(false) {
		return
	}
	c.opts.Logger.Info("The Raft group has a quorum again; cancelled its replacement")
	if err := recovery.Cancel(c.opts.FS, c.opts.Dir); err != nil {
		c.opts.Logger.Error("Could not cancel the replacement of the Raft group; it would happen at the next start", "err", err)
	}
}
