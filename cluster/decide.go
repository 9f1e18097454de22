package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// member is what this node knows about a node, which may be itself.
type member struct {
	placement.Node
	addr   string // of its RPC; empty if unknown
	region string // --cluster.region
	alive  bool
	// since is when alive has changed.
	since time.Time
	// published is set if the node has published its cluster ID. A node without it may still belong to a cluster.
	published bool
	// foreign has its protocol versions if this node supports none of them.
	foreign string
	// clusterID is the published cluster ID; zero if the node belongs to none.
	clusterID placement.NodeID
	// brings is set if the node belongs to no cluster and has samples. If it were added to a cluster, queries would
	// find its samples for some shards only, and it would delete those of all others.
	brings bool
	// protocol is the highest version that the node supports; 0 if unknown.
	protocol uint8
	// handedOff is the latest placement.Former.Since for which the node has no hints left.
	handedOff uint64
	// replacesByName is set if the node has started empty, and takes the place of a dead one with its name at any address.
	replacesByName bool
	// lacks is set if the node has a gap that hints or repair can close.
	lacks bool
	// mayServe is set for a dead node that may only be cut off, and not be isolated yet.
	mayServe bool
}

// mayBeOf reports whether the node belongs to the cluster, or may be added to it.
func (m *member) mayBeOf(clusterID placement.NodeID) bool {
	return m.published && m.foreign == "" && (m.clusterID == clusterID || m.clusterID == placement.NodeID{} && !m.brings)
}

// replaced reports whether a living node has the name of a dead one, and either has its address too, or replaces nodes by name.
// Then the data directory of the dead one was lost or emptied, and it will not come back.
func replaced(gone *member, clusterID placement.NodeID, members []member) bool {
	return !gone.alive && slices.ContainsFunc(members, func(m member) bool {
		sameAddress := gone.addr != "" && m.addr == gone.addr
		return m.alive && m.mayBeOf(clusterID) && m.Name == gone.Name && (sameAddress || m.replacesByName && !gone.mayServe)
	})
}

// bootstrapNodes reports whether this node must create the cluster now, and with which nodes. That needs expect nodes; with 0,
// another node must do it. If one node has samples, it creates the cluster alone, so that the others receive copies. If
// several have samples, none does.
func bootstrapNodes(self placement.NodeID, members []member, expect int) ([]placement.Node, bool) {
	var with, brings []placement.Node
	for _, m := range members {
		if m.clusterID != (placement.NodeID{}) {
			return nil, false // There is a cluster already, and its leader adds the others.
		}
		if m.alive && m.foreign == "" {
			if !m.published {
				return nil, false
			}
			with = append(with, m.Node)
			if m.brings {
				brings = append(brings, m.Node)
			}
		}
	}
	if expect == 0 || len(with) < expect || len(brings) > 1 {
		return nil, false
	}
	if len(brings) == 1 {
		with = brings
	}
	first := slices.MinFunc(with, func(a, b placement.Node) int { return a.ID.Compare(b.ID) })
	return with, first.ID == self
}

// outside returns the names of nodes that can't be added because they have samples. p is the present placement, if any;
// its nodes are members, even if they have not published their cluster ID yet.
func outside(p *placement.Placement, members []member) (names []string) {
	founded := false
	for _, m := range members {
		founded = founded || m.clusterID != placement.NodeID{}
		placed := false
		if p != nil {
			_, placed = p.Node(m.ID)
		}
		if m.alive && m.brings && !placed {
			names = append(names, m.Name)
		}
	}
	if !founded && len(names) == 1 {
		return nil
	}
	slices.Sort(names)
	return names
}

// wanted has the settings for the placement.
type wanted struct {
	// factor is the number of replicas per shard; zero does not change it.
	factor int
	// hold is how long a node must be dead before its replicas are replaced.
	hold time.Duration
	// moves is how many moves a node may take part in at the same time.
	moves int
	// sound is set if no node lacks acknowledged samples.
	sound bool
}

// decisionInput is what the result of decide depends on.
type decisionInput struct {
	placement *placement.Placement
	clusterID placement.NodeID
	members   []member
	want      wanted
	overdue   int // members that have been unreachable for the hold time
}

func newDecisionInput(now time.Time, p *placement.Placement, clusterID placement.NodeID, members []member, want wanted) decisionInput {
	q := decisionInput{placement: p, clusterID: clusterID, members: members, want: want}
	for i := range members {
		if !members[i].alive && now.Sub(members[i].since) >= want.hold {
			q.overdue++
		}
	}
	return q
}

func (q decisionInput) equal(o decisionInput) bool {
	return q.placement == o.placement && q.clusterID == o.clusterID && q.want == o.want && q.overdue == o.overdue && slices.Equal(q.members, o.members)
}

// step is the next placement, and the reason for it.
type step struct {
	next *placement.Placement
	why  string
}

// decide returns the next step for the present placement, and false if nothing has to change. It ignores nodes of other
// clusters.
func decide(now time.Time, p *placement.Placement, clusterID placement.NodeID, members []member, want wanted) (step, bool) {
	try := func(next *placement.Placement, err error, format string, args ...any) (step, bool) {
		if err != nil || next == p { // An impossible step is tried again when something changes.
			return step{}, false
		}
		return step{next: next, why: fmt.Sprintf(format, args...)}, true
	}
	for i := range members {
		m := &members[i]
		known, here := p.Node(m.ID)
		switch {
		case here && replaced(m, clusterID, members):
			next, err := p.Remove(m.ID, false)
			if errors.Is(err, placement.ErrLastReplica) { // Its disk may still be found.
				next, err = p.Lose(m.ID)
			}
			if s, ok := try(next, err, "node %s has lost its data directory: a new node takes its place", m.Name); ok {
				return s, true
			}
		case m.alive && m.mayBeOf(clusterID) && (!here || known.State != placement.Draining):
			next, err := p.Join(m.Node)
			if s, ok := try(next, err, "node %s has joined, is back, or has changed its name, zone or weight", m.Name); ok {
				if !here {
					s = joinOthers(s, clusterID, members[i+1:])
				}
				return s, true
			}
		case !m.alive && here && known.State != placement.Lost && now.Sub(m.since) >= want.hold:
			next, err := p.Lose(m.ID)
			if s, ok := try(next, err, "node %s was unreachable for %s", m.Name, now.Sub(m.since).Round(time.Second)); ok {
				return s, true
			}
		}
	}
	if s, ok := try(p.StartForwarding(), nil, "the cluster is from release 0.2.0 or earlier: from now on only replicas coordinate writes"); ok {
		return s, true
	}
	if s, ok := try(p.Release(handedOff(members)), nil, "former replicas have delivered their hints"); ok {
		return s, true
	}
	if s, ok := try(p.GroupIfFree(), nil, "the replicas are grouped already, and stay so from now on"); ok {
		return s, true
	}
	if want.factor > 0 {
		next, err := p.SetFactor(want.factor)
		if s, ok := try(next, err, "the replication factor changes to %d", want.factor); ok {
			return s, true
		}
	}
	if want.sound {
		if s, ok := try(p.Sound(), nil, "no node lacks samples any more"); ok {
			return s, true
		}
	}
	var down, lacking []placement.NodeID
	for _, m := range members {
		if !m.alive {
			down = append(down, m.ID)
		}
		if m.lacks {
			lacking = append(lacking, m.ID)
		}
	}
	return try(p.NextWithGaps(want.moves*max(1, len(p.Shards)/defaultShards), down, lacking), nil, "shard moves start or are cancelled")
}

// joinOthers extends a step that adds a node, so that it adds all other new members in the same epoch. That is safe
// because a new node has no replicas yet, so adding it does not move the fence.
func joinOthers(s step, clusterID placement.NodeID, members []member) step {
	epoch, others := s.next.Epoch, 0
	for i := range members {
		m := &members[i]
		if _, here := s.next.Node(m.ID); here || !m.alive || !m.mayBeOf(clusterID) {
			continue
		}
		if next, err := s.next.Join(m.Node); err == nil {
			next.Epoch = epoch
			s.next = next
			others++
		}
	}
	if others > 0 {
		s.why += fmt.Sprintf(", and %d more nodes have joined", others)
	}
	return s
}
