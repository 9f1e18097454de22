package cluster

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/series"
)

// reconciler has what runReconciler remembers from one call of act to the next.
type reconciler struct {
	published []byte                    // last value of clusterIDKey
	strangers map[placement.NodeID]bool // nodes that are not added and were logged
	outside   string                    // names of those that bring samples
	differs   bool                      // this node's clock differs from most others
	sound     lasting                   // no node lacks samples
	settled   lasting                   // and no node uses another placement for its writes than that of epoch
	epoch     uint64
	spread    string // saved list of the shards that are spread; only keepFiles uses it
	// agreedHold is the hold time in force, in nanoseconds; 0 until a leader has decided on one.
	agreedHold uint64
	regions    string // logged nodes with another --cluster.region
	// rest is the last input for which decide had nothing to do. It looks at all shards to find that out. Only the
	// goroutine of lead uses it.
	rest decisionInput
}

// changeTime is the time limit for a change, before the members are checked again.
const changeTime = 10 * time.Second

// Both the number of gossip changes and the cost of reacting to one grow with the number of members. So changes are
// coalesced for coalescePerMember times that number, up to maxCoalesce.
const (
	coalescePerMember = 5 * time.Millisecond
	maxCoalesce       = 250 * time.Millisecond
	// delayedCoalesceFactor multiplies that time while nodes are short of CPU. Each late heartbeat then opens and closes a gap,
	// which is gossiped to all nodes. If they reacted as often as usual, that work would make further heartbeats late.
	delayedCoalesceFactor = 4
)

// coalesceInterval returns the shortest time between two reactions to gossip.
func coalesceInterval(members int, isDelayed bool) time.Duration {
	interval := min(coalescePerMember*time.Duration(members-1), maxCoalesce)
	if isDelayed {
		interval *= delayedCoalesceFactor
	}
	return interval
}

// runReconciler acts whenever something has changed, and every second, until ctx is done. It acts on a new placement or leader at
// once, and on gossip too unless it has only just acted.
func (c *Cluster) runReconciler(ctx context.Context) error {
	tick := time.NewTicker(reconcileInterval)
	defer tick.Stop()
	latest := make(chan observation, 1)
	var leading sync.WaitGroup
	defer leading.Wait()
	leading.Go(func() { c.lead(ctx, latest) })
	leading.Go(func() { c.reachMajority(ctx) })
	leading.Go(func() { c.keepFiles(ctx) })
	leading.Go(func() { c.keepTime(ctx) })
	leading.Go(func() { c.watchLeader(ctx) })
	for {
		members := c.refresh()
		o := c.act(members)
		select {
		case <-latest: // It is outdated.
		default:
		}
		latest <- o
		notBefore := time.Now().Add(coalesceInterval(len(members), c.pool.IsDelayed()))
		var coalesced <-chan time.Time
		for due := false; !due; {
			due = true
			select {
			case <-ctx.Done():
				return nil
			case <-c.pool.Wake():
				if wait := time.Until(notBefore); wait > 0 {
					coalesced, due = time.After(wait), false
				}
			case <-coalesced:
			case <-tick.C:
			case <-c.group.Wake():
			case <-c.register.changed:
			case <-c.cache.changed:
			}
		}
	}
}

// keepFiles updates the files of the cluster after each change, until ctx is done. It has its own goroutine, since a node whose
// disk has stalled must still follow the members to hand over its work.
func (c *Cluster) keepFiles(ctx context.Context) {
	for {
		changed := c.Changed()
		c.reconsider()
		c.keepSpread()
		if c.register.get().placement != nil {
			c.noticeReturn()
			c.settleNewcomer()
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// observation is the state of the cluster on which the leader decides.
type observation struct {
	agreed  agreed
	members []member
	sound   bool
	factor  int // that the placement should have
}

// act does what every node does after a change. It waits neither for other nodes nor for the disk.
func (c *Cluster) act(list []gossip.Member) observation {
	c.publishHalt()
	c.watchClock()
	tally := c.settings.Tally()
	c.followHold(tally)
	if _, led := c.Leader(); led {
		c.isolated.Store(new(time.Now().Add(min(c.Hold(), isolationTimeout))))
	}
	now := c.register.get()
	members := c.seen(list, now.placement)
	c.publishState()
	c.warnOfStrangers(now.clusterID, members)
	c.warnOfSamples(now.placement, members)
	c.warnOfRegions(members)
	if now.placement == nil {
		return observation{agreed: now, members: members}
	}
	sound, settled := c.sound(time.Now(), now.placement)
	if settled {
		c.spread(now)
	}

	lacking := c.Completeness().Lacking(completeness.Shrink, series.Always())
	for i := range members {
		members[i].lacks = slices.Contains(lacking, members[i].ID)
	}
	return observation{agreed: now, members: members, sound: sound, factor: decideFactor(now.placement.Factor, tally.Ballots(FactorSetting))}
}

// lead changes the cluster according to the latest observation, until ctx is done. That can wait for other nodes for
// seconds, so it has its own goroutine: the leader must notice deaths and follow placements like any other node.
func (c *Cluster) lead(ctx context.Context, latest <-chan observation) {
	for {
		select {
		case <-ctx.Done():
			return
		case o := <-latest:
			if o.agreed.placement == c.register.get().placement { // Otherwise a newer observation follows.
				c.reconcile(ctx, o)
			}
		}
	}
}

// reconcile bootstraps the cluster if this node must. On the leader, it updates the Raft group and proposes the next
// placement.
func (c *Cluster) reconcile(ctx context.Context, o observation) {
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	now, members, sound := o.agreed, o.members, o.sound
	if now.placement == nil {
		c.bootstrap(ctx, members)
		return
	}
	if !c.group.Leading() {
		return
	}
	c.verifyNewcomers(ctx, now, members)
	c.appoint(ctx, now, members)
	want := wanted{factor: o.factor, hold: c.Hold(), moves: c.opts.Moves, sound: sound}
	q := newDecisionInput(time.Now(), now.placement, now.clusterID, members, want)
	if q.equal(c.reconciler.rest) {
		return
	}
	s, ok := decide(time.Now(), now.placement, now.clusterID, members, want)
	if !ok {
		c.reconciler.rest = q
		return
	}
	taken, err := c.propose(ctx, agreed{now.clusterID, s.next})
	switch {
	case err != nil && ctx.Err() == nil:
		c.opts.Logger.Warn("Could not commit a new placement; retrying", "epoch", s.next.Epoch, "err", err)
	case taken:
		c.opts.Logger.Info("Committed a new placement", "epoch", s.next.Epoch, "why", s.why)
	}
}

// soundAfter is how long there must have been no gaps. It is longer than it takes until all nodes know of one.
const soundAfter = 15 * time.Second

// lasting has the time since which a condition is true; zero if it is false.
type lasting struct{ since time.Time }

// long updates the condition, and reports whether it has been true for soundAfter.
func (l *lasting) long(now time.Time, is bool) bool {
	switch {
	case !is:
		l.since = time.Time{}
	case l.since.IsZero():
		l.since = now
	}
	return is && now.Sub(l.since) >= soundAfter
}

// sound reports whether for some time all nodes have been alive, have followed the fence of the placement, and no gap
// was known. settled reports whether they also all used this placement for their writes.
func (c *Cluster) sound(now time.Time, p *placement.Placement) (sound, settled bool) {
	known := len(p.Short) == 0 && p.Spread != nil && !slices.Contains(p.Spread, false)
	sound = !known && c.Completeness().Complete(completeness.Settle)
	settled = sound && p.Epoch == c.reconciler.epoch
	c.reconciler.epoch = p.Epoch
	if sound {
		follows := c.follows()
		for i := range p.Nodes {
			id := p.Nodes[i].ID
			sound = sound && c.Alive(id) && follows[id] >= p.Fence
			settled = settled && sound && follows[id] >= p.Epoch
		}
	}
	return c.reconciler.sound.long(now, sound), c.reconciler.settled.long(now, settled)
}

// seen returns the members that gossip knows. Nodes of the placement that it does not know count as dead since this
// node started.
func (c *Cluster) seen(list []gossip.Member, p *placement.Placement) []member {
	words := map[placement.NodeID]nodeState{}
	for _, f := range c.pool.Entries(clusterIDKey) {
		if w, ok := decodeNodeState(f.Value); ok {
			words[f.Node] = w
		}
	}
	handedOff, replaces := c.numbers(handedOffKey), c.numbers(replacesKey)
	members := make([]member, len(list))
	for i, m := range list {
		members[i] = member{
			ID: m.ID, Name: m.Name, Zone: m.Zone, Weight: m.Weight,
			addr: m.RPCAddr, region: m.Region, alive: m.State == gossip.Alive, since: m.Since,
			mayServe: m.State == gossip.Dead && time.Since(m.Since) < removalSilence,
			protocol: m.Protocol, handedOff: handedOff[m.ID], replacesByName: replaces[m.ID] != 0,
		}
		if v := supportedVersions(&m); c.required().Common(v) == 0 {
			members[i].foreign = v.String() + ", software " + m.Software
		}
		w, ok := words[m.ID]
		members[i].clusterID, members[i].brings, members[i].published = w.clusterID, w.brings, ok
	}
	if p == nil {
		return members
	}
	servers := c.group.Servers()
	for _, n := range p.Nodes {
		if !slices.ContainsFunc(list, func(m gossip.Member) bool { return m.ID == n.ID }) {
			unheard := member{Node: n, since: c.started, mayServe: time.Since(c.started) < removalSilence}
			if i := slices.IndexFunc(servers, func(s consensus.Server) bool { return s.ID == n.ID }); i >= 0 {
				unheard.addr = servers[i].Addr
			}
			members = append(members, unheard)
		}
	}
	return members
}

const defaultFactor = 3

// bootstrap creates the cluster if this node must.
func (c *Cluster) bootstrap(ctx context.Context, members []member) {
	with, ok := bootstrapNodes(c.Self(), members, c.opts.BootstrapExpect)
	bootstrapped := len(c.group.Servers()) > 0
	if !ok || bootstrapped && !c.group.Leading() {
		return
	}
	ids := make([]placement.NodeID, len(with))
	for i, n := range with {
		ids[i] = n.ID
	}
	if len(c.unverified(ctx, ids, placement.NodeID{})) > 0 {
		return
	}
	if !bootstrapped {
		addr, _ := c.address(c.Self())
		if err := c.group.Bootstrap([]consensus.Server{{ID: c.Self(), Addr: addr, Voter: true}}); err != nil {
			c.opts.Logger.Error("Could not bootstrap the cluster; retrying", "err", err)
		}
		return // The cluster is created when this node is the leader.
	}
	c.addInitialNodes(ctx, with)
	bits, _ := placement.BitsFor(c.opts.Shards) // Options.Validate has checked it.
	create := placement.BootstrapGrouped
	if c.opts.Scattered {
		create = placement.Bootstrap
	}
	first, err := create(bits, c.firstFactor(with), with)
	if err == nil {
		err = c.recordFirstVersion(ctx, members)
	}
	if err == nil {
		_, err = c.propose(ctx, agreed{newClusterID(members), first})
	}
	if err != nil {
		c.opts.Logger.Error("Could not bootstrap the cluster; retrying", "err", err)
		return
	}
	c.opts.Logger.Info("Bootstrapped the cluster", "nodes", len(with), "shards", c.opts.Shards)
}

// addInitialNodes adds the nodes of the first placement to the Raft group as non-voters, so that all receive that placement at
// the same time. Otherwise the first ones would buffer writes and publish gaps for the rest, which slows down the leader
// while it adds them. If it fails, appoint adds the remaining nodes later.
func (c *Cluster) addInitialNodes(ctx context.Context, founders []placement.Node) {
	ctx, cancel := context.WithTimeout(ctx, changeTime/2)
	defer cancel()
	want := c.group.Servers()
	for _, n := range founders {
		addr, ok := c.address(n.ID)
		if ok && !slices.ContainsFunc(want, func(s consensus.Server) bool { return s.ID == n.ID }) {
			want = append(want, consensus.Server{ID: n.ID, Addr: addr})
		}
	}
	if err := c.group.SetServers(ctx, want); err != nil && ctx.Err() == nil {
		c.opts.Logger.Warn("Could not add all initial nodes to the Raft group; retrying later", "err", err)
	}
}

// verifyNewcomers asks the members that are to be added to the placement or to the Raft group for their cluster ID. Those
// that do not confirm it are treated as if they had not published one, so they are skipped and hold up no others.
func (c *Cluster) verifyNewcomers(ctx context.Context, a agreed, members []member) {
	servers := c.group.Servers()
	var newcomers []placement.NodeID
	for i := range members {
		m := &members[i]
		_, placed := a.placement.Node(m.ID)
		serves := slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.ID == m.ID })
		if m.alive && m.mayBeOf(a.clusterID) && (!placed || !serves) {
			newcomers = append(newcomers, m.ID)
		}
	}
	failed := c.unverified(ctx, newcomers, a.clusterID)
	for i := range members {
		if slices.Contains(failed, members[i].ID) {
			members[i].published = false
		}
	}
}

// maxVerifying is how many nodes are asked for their cluster ID at the same time.
const maxVerifying = 64

// unverified calls mayTakeIn for the nodes concurrently, and returns those that must not be added.
func (c *Cluster) unverified(ctx context.Context, ids []placement.NodeID, clusterID placement.NodeID) (failed []placement.NodeID) {
	verified := make([]bool, len(ids))
	var g errgroup.Group
	g.SetLimit(maxVerifying)
	for i, id := range ids {
		g.Go(func() error {
			verified[i] = c.mayTakeIn(ctx, id, clusterID)
			return nil
		})
	}
	_ = g.Wait() // No function fails.
	for i, id := range ids {
		if !verified[i] {
			failed = append(failed, id)
		}
	}
	return failed
}

// mayTakeIn asks a new node whether it belongs to another cluster or brings samples. What gossip knows may be from
// before a restart. The leader may be such a node too: it was removed, and was elected before it lost its vote.
func (c *Cluster) mayTakeIn(ctx context.Context, id, clusterID placement.NodeID) bool {
	if id == c.Self() {
		return true
	}
	to, ok := c.peer(id)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	var invitation []byte
	if p := c.Placement(); p != nil && c.hasPredecessor(p, id) {
		invitation = clusterID[:]
	}
	answer, err := c.rpc.Call(ctx, to, clusterIDMethod, invitation)
	if err != nil || len(answer) != len(clusterID) {
		level := slog.LevelWarn
		if rpc.CodeOf(err) == rpc.Refused { // Usually, its gossip has yet to arrive.
			level = slog.LevelInfo
		}
		c.opts.Logger.Log(ctx, level, "Could not get the cluster ID of a new node; retrying", "node", id, "err", err)
		return false
	}
	own := placement.NodeID(answer)
	return own == clusterID || own == placement.NodeID{}
}

// askTime is the time limit for that question.
const askTime = 2 * time.Second

// serveClusterID answers another node's mayTakeIn.
func (c *Cluster) serveClusterID(_ context.Context, from rpc.Identity, invitation []byte) ([]byte, error) {
	if len(invitation) == len(placement.NodeID{}) {
		c.pool.Expect(placement.NodeID(invitation))
	}
	if !slices.ContainsFunc(c.pool.Members(), func(m gossip.Member) bool { return m.ID == from.Node }) {
		return nil, &rpc.Error{Code: rpc.Refused, Text: "its join addresses have not led it to this cluster"}
	}
	if c.brings() {
		return nil, &rpc.Error{Code: rpc.Invalid, Text: "it has samples from before it joined a cluster"}
	}
	clusterID := c.latest().clusterID
	return clusterID[:], nil
}

// warnOfStrangers logs each node once that can't be added because it belongs to another cluster with the same name, or
// has no protocol version in common with this node.
func (c *Cluster) warnOfStrangers(clusterID placement.NodeID, members []member) {
	known := func(id placement.NodeID) bool {
		if c.reconciler.strangers == nil {
			c.reconciler.strangers = map[placement.NodeID]bool{}
		}
		before := c.reconciler.strangers[id]
		c.reconciler.strangers[id] = true
		return before
	}
	for _, m := range members {
		switch {
		case m.foreign != "" && m.alive && !known(m.ID):
			c.opts.Logger.Error("A node supports no protocol version in common with this one; upgrade the older of the two",
				"node", m.Name, "id", m.ID, "supports", m.foreign, "own", c.required().String())
		case clusterID != placement.NodeID{} && m.clusterID != clusterID && m.clusterID != placement.NodeID{} && !known(m.ID):
			c.opts.Logger.Error("Not adding a node: it has the same --cluster.name, but belongs to another cluster that was bootstrapped separately. "+
				"To add it, empty its data directory", "node", m.Name, "id", m.ID, "cluster_id", m.clusterID, "own_cluster_id", clusterID)
		}
	}
}

// warnOfSamples logs the nodes that are not added because they have samples, once per set of nodes.
func (c *Cluster) warnOfSamples(p *placement.Placement, members []member) {
	names := strings.Join(outside(p, members), ", ")
	if names == "" && c.brings() && c.opts.BootstrapExpect == 0 {
		names = c.opts.Node.Name // Other nodes should create the cluster, but they wait for this one.
	}
	if names != c.reconciler.outside && names != "" {
		c.opts.Logger.Error("Not adding nodes that have samples from before they joined this cluster, so that none are lost. One such node can bootstrap "+
			"the cluster (--cluster.bootstrap-expect). To add the others, move their data directories away and restart them; "+
			"then import the old data: barograph import DIRECTORY", "nodes", names)
	}
	c.reconciler.outside = names
}
