package cluster

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/cluster/upgrade"
)

// Status is what a node knows about its cluster. Other nodes may know something else.
type Status struct {
	Cluster string `json:"cluster"`
	Region  string `json:"region"`
	// ClusterID is empty before the cluster is created.
	ClusterID string `json:"regionId"`
	// Waits says what the node is waiting for before it has a place in the cluster.
	Waits string `json:"waits,omitempty"`
	// Self is the ID of the node that has created this Status.
	Self   string `json:"self"`
	Leader string `json:"leader"`
	Epoch  uint64 `json:"epoch"`
	Shards int    `json:"shards"`
	// ReplicationFactor is how many replicas a shard should have; there may be fewer nodes.
	ReplicationFactor int          `json:"replicationFactor"`
	Nodes             []NodeStatus `json:"nodes"`
	// Moving is the number of moves in progress, and Waiting of those that have not started.
	Moving  int `json:"moving"`
	Waiting int `json:"waiting"`
	// Thin is the number of shards with fewer living replicas than they should have. Unwritable ones lack a quorum or
	// its second zone. Unreadable ones have so few living replicas that these may lack acknowledged samples, so queries
	// fail.
	Thin       int `json:"thin"`
	Unwritable int `json:"unwritable"`
	Unreadable int `json:"unreadable"`
	// Layout is scattered, grouped, or paused while regrouping is.
	Layout string `json:"layout,omitempty"`
	// RegroupRecommended is set if regrouping is possible, and would leave fewer pairs of nodes that share a shard.
	RegroupRecommended bool `json:"regroupRecommended,omitempty"`
	// Zones are the failure domains, if there are several.
	Zones []ZoneStatus `json:"zones,omitempty"`
	// Standby is nil unless the cluster has barograph.follow.
	Standby *StandbyStatus `json:"copy,omitempty"`
	// Upgrade is nil until the node has joined its cluster.
	Upgrade *upgrade.Status `json:"upgrade,omitempty"`
}

// StandbyStatus describes the role of a site with barograph.follow.
type StandbyStatus = sitestatus.Report

// ZoneStatus describes a failure domain, and what would fail without it.
type ZoneStatus struct {
	Name string `json:"name"`
	Needs
}

// Needs says what would fail for some shards if a node or a zone were lost now.
type Needs struct {
	NeededToWrite bool `json:"neededToWrite,omitempty"`
	NeededToRead  bool `json:"neededToRead,omitempty"`
}

// NodeStatus is one node.
type NodeStatus struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"`
	Zone     string    `json:"zone"`
	Region   string    `json:"region,omitempty"` // --cluster.region; all nodes should have the same
	Address  string    `json:"address"`          // of its RPC
	Software string    `json:"software"`
	Health   string    `json:"health"` // alive, suspect, dead, left; unknown to gossip
	Since    time.Time `json:"since"`  // of its health
	State    string    `json:"state"`  // active, draining or lost in the placement; outside if it is not in it
	Voter    bool      `json:"voter"`
	Weight   uint32    `json:"weight"`
	// Protocol is the highest version of the protocol between nodes that it supports, and LowestProtocol the lowest.
	// Incompatible is set if the node that created this Status supports none of them.
	Protocol       uint8 `json:"protocol"`
	LowestProtocol uint8 `json:"lowestProtocol"`
	Incompatible   bool  `json:"incompatible,omitempty"`
	// BringsSamples is set if the node has samples from before it belonged to a cluster. It is not added, but may
	// create a cluster.
	BringsSamples bool `json:"bringsSamples,omitempty"`
	// Replicas is the number of its replicas. Filling is how many of them still receive a copy.
	Replicas int `json:"replicas"`
	Filling  int `json:"filling"`
	// Waiting is the number of moves to it that have not started, and Leaving of its replicas that will move to other
	// nodes.
	Waiting int `json:"waiting"`
	Leaving int `json:"leaving"`
	// Copy is the progress of the replicas that it is copying, or nil if there are none.
	Copy *Filling `json:"copy,omitempty"`
	// Gaps has the times for which it lacks acknowledged samples, or may lack some. Queries read other replicas for
	// them.
	Gaps []GapStatus `json:"gaps,omitempty"`
	// Needs says what would fail without this node.
	Needs
	// Started is when its process started, by its own clock.
	Started time.Time `json:"started,omitzero"`
	// Web is its address for browsers. This field and the following ones are missing if they are unknown, as with older
	// versions.
	Web    string  `json:"web,omitempty"`
	Disk   *Disk   `json:"disk,omitempty"`
	Memory *Memory `json:"memory,omitempty"`
	Clock  *Clock  `json:"clock,omitempty"`
	// SecondsLeft is about how long it takes until the shards that move to it are copied, at the present speed.
	SecondsLeft int64   `json:"secondsLeft,omitempty"`
	Repair      *Repair `json:"repair,omitempty"`
	// ExternalLabels are those of its configuration, possibly shortened.
	ExternalLabels string `json:"externalLabels,omitempty"`
	// Retention says how long the node keeps samples, as --storage.retention does.
	Retention  string            `json:"retention,omitempty"`
	Conditions []HealthCondition `json:"-"` // Package problems explains them.
	// AccessControl and ClusterTLS are those of NodeHealth. Package problems compares them.
	AccessControl bool `json:"-"`
	ClusterTLS    bool `json:"-"`
}

// Clock of a node that is alive.
type Clock struct {
	// Offset is how many seconds it is ahead of the clock of the node that has created this Status.
	Offset float64 `json:"offset"`
	// Wrong is set if most nodes agree on another time.
	Wrong bool `json:"wrong,omitempty"`
}

// GapStatus is a time range. From is null if it has no start, and To if it has no end yet.
type GapStatus struct {
	From *time.Time `json:"from"`
	To   *time.Time `json:"to"`
}

// addGaps adds the gaps that nodes have published. It joins adjacent ones.
func addGaps(gaps []PublishedGap, nodes map[placement.NodeID]*NodeStatus) {
	gaps = slices.Clone(gaps)
	slices.SortFunc(gaps, func(a, b PublishedGap) int { return cmp.Or(a.Node.Compare(b.Node), cmp.Compare(a.Mint, b.Mint)) })
	at := func(t, never int64) *time.Time {
		if t == never {
			return nil
		}
		u := time.UnixMilli(t).UTC()
		return &u
	}
	for len(gaps) > 0 {
		g, n := gaps[0], 1
		for ; n < len(gaps) && gaps[n].Node == g.Node && gaps[n].Mint <= g.Maxt; n++ {
			g.Maxt = max(g.Maxt, gaps[n].Maxt)
		}
		if node := nodes[g.Node]; node != nil {
			node.Gaps = append(node.Gaps, GapStatus{at(g.Mint, math.MinInt64), at(g.Maxt, math.MaxInt64)})
		}
		gaps = gaps[n:]
	}
}

// addCopies adds the progress of copies.
func (c *Cluster) addCopies(nodes map[placement.NodeID]*NodeStatus) {
	for _, f := range c.pool.Entries(fillingKey) {
		n := nodes[f.Node]
		if n == nil || n.Filling == 0 || len(f.Value) == 0 {
			continue
		}
		if filling, err := decodeFilling(f.Value); err == nil {
			n.Copy = &filling
		}
	}
}
