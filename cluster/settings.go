package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/vote"
)

// The names under which a Cluster publishes its own settings.
const (
	FactorSetting = "--cluster.replication-factor"
	HoldSetting   = "--cluster.hold-time"
	// holdInForce is the hold time that a node has last heard from a leader. Unlike the factor, it is not in the placement.
	holdInForce = "the hold time in force"
)

// openSettings publishes the factor and the hold time as they were given, before the node joins.
func (c *Cluster) openSettings(givenHold time.Duration) error {
	c.settings = vote.NewBoard(c)
	return c.settings.Publish(map[string]uint64{FactorSetting: uint64(c.opts.Factor), HoldSetting: uint64(givenHold)})
}

// Settings returns the Board on which the nodes publish the settings that they should share.
func (c *Cluster) Settings() *vote.Board { return c.settings }

// Hold returns the hold time in force, or Options.Hold until the node knows that.
func (c *Cluster) Hold() time.Duration { return cmp.Or(time.Duration(c.hold.Load()), c.opts.Hold) }

// followHold updates the hold time in force. Only the goroutine of the reconciler calls it.
func (c *Cluster) followHold(tally vote.Tally) {
	leader, led := c.Leader()
	if !led {
		return
	}

	heard := tally.Ballots(holdInForce)
	inForce := c.reconciler.agreedHold
	applied := inForce
	if leader == c.Self() {
		inForce, applied = decideHold(cmp.Or(inForce, heard.Commonest()), tally.Ballots(HoldSetting))
	} else if i := slices.IndexFunc(heard, func(b vote.Ballot) bool { return b.ID == leader }); i >= 0 && heard[i].Value != 0 {
		inForce, applied = heard[i].Value, heard[i].Value
	}

	c.reconciler.agreedHold = inForce
	c.hold.Store(int64(applied))
	if err := c.settings.Publish(map[string]uint64{holdInForce: inForce}); err != nil {
		c.opts.Logger.Error("Could not publish the hold time by gossip", "err", err)
	}
}

// decideHold returns the hold time that is in force after a vote, and the one to apply now, in nanoseconds.
//
// None is in force after a start of all nodes, or while the first ones are upgraded. Nor can one take effect as long as some
// votes are unknown, since those nodes may have the default, or the value of the others. The longer of the two does no harm.
func decideHold(inForce uint64, ballots vote.Ballots) (next, applied uint64) {
	const byDefault = uint64(DefaultHold)
	if known := ballots.Known(); inForce == 0 && len(known) < len(ballots) {
		return 0, max(ballots.Winner(byDefault), known.Winner(byDefault))
	}
	next = ballots.Winner(cmp.Or(inForce, byDefault))
	return next, next
}

// firstFactor returns the replication factor of a new cluster.
func (c *Cluster) firstFactor(nodes []placement.Node) int {
	return int(c.settings.TallyOf(nodes).Ballots(FactorSetting).Known().Winner(defaultFactor))
}

// decideFactor returns the replication factor that the placement should have. A lower one gives replicas up, so it waits until all
// nodes are alive.
func decideFactor(inForce int, ballots vote.Ballots) int {
	winner := int(ballots.Winner(uint64(inForce)))
	if winner < inForce && slices.ContainsFunc(ballots, func(b vote.Ballot) bool { return !b.Alive }) {
		return inForce
	}
	return winner
}
