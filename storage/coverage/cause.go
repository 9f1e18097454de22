package coverage

// Cause is the reason why samples are missing. Its values are part of the HTTP API.
type Cause string

const (
	// Unreachable means that too few replicas of some shards can be read.
	Unreachable Cause = "unreachable"
	// Isolated means that the node can't reach most voters, which may have accepted writes without it.
	Isolated Cause = "isolated"
	// Lost means that the last copy of some samples may have been lost.
	Lost Cause = "lost"
	// Dropped means that the replicas of some shards have deleted days that other shards still have.
	Dropped Cause = "dropped"
	// OnDownNode means that only a node that is down may have some samples. The reachable replicas have dropped them, or have
	// restarted and can't confirm that they have them.
	OnDownNode Cause = "on_down_node"
	// Copying means that an active site has yet to copy samples from the other one.
	Copying Cause = "copying"
	// RegionDown means that a region is left out, or that its standby has responded in its place.
	RegionDown Cause = "region_down"
	// ClockDisputed means that nothing tells which node has the right time, so current samples may have other timestamps.
	ClockDisputed Cause = "clock_disputed"
)

// causes are the columns of the table of policies. Their positions are stored, so a new cause goes at the end.
var causes = [...]Cause{Unreachable, Isolated, Lost, Dropped, OnDownNode, Copying, RegionDown, ClockDisputed}

// Causes returns all causes that this release knows.
func Causes() []Cause {
	all := causes
	return all[:]
}

// Permanent reports whether waiting for the samples would be in vain.
func (c Cause) Permanent() bool { return c == Lost || c == Dropped }
