package standby

import (
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
)

// taskMethod takes a task and returns its result, both in JSON. See docs/internals/formats/follow-tasks.md.
const taskMethod = "follow.task"

type taskKind string

const (
	// pollTask reads the newest samples, as fast as the link allows.
	pollTask taskKind = "poll"
	// compareTask finds the partitions of an older time range that have to be read.
	compareTask taskKind = "compare"
	// findEmptyTask finds only those in which the standby has nothing, which costs the primary nothing.
	findEmptyTask taskKind = "find-empty"
	// copyTask reads older raw samples, and importTask series as the primary has stored them.
	copyTask   taskKind = "copy"
	importTask taskKind = "import"
	// drainTask waits for the node's other tasks.
	drainTask taskKind = "drain"
)

// task is what the leader asks of a node. For older samples, the node does only as many partitions as take a short time.
type task struct {
	Kind taskKind `json:"kind"`
	// Ranges has one element, except in a poll or a drain.
	Ranges []feed.TimeRange `json:"ranges,omitempty"`
	// URLs of the primary begin with the one that this node should use.
	URLs     []string `json:"urls,omitempty"`
	Takeover bool     `json:"takeover,omitempty"`
	// Rate is the task's share of Settings.Rate.
	Rate int64 `json:"rate,omitempty"`
	// Paged and From are those of the Page that an import reads.
	Paged bool        `json:"paged,omitempty"`
	From  feed.Prefix `json:"from,omitempty"`
}

// result is the outcome of a task. Its progress counts even if it has an error.
type result struct {
	// Done is what a quorum of the standby now has, and Postponed what the primary can't read at the moment.
	Done      []feed.TimeRange `json:"done,omitempty"`
	Postponed []feed.TimeRange `json:"postponed,omitempty"`
	// Next is where an import has ended within a partition. A quorum has that partition's series before it.
	Next feed.Prefix `json:"next,omitempty"`
	// Bytes were received for older samples.
	Bytes int64 `json:"bytes,omitempty"`

	// Of the partitions that a comparison has examined, Differing have to be read, and Occupied have samples in the standby.
	Differing feed.Partitions `json:"differing,omitzero"`
	Occupied  feed.Partitions `json:"occupied,omitzero"`
	// PrimaryTime is how long the primary took for its digests.
	PrimaryTime time.Duration `json:"primaryTime,omitempty"`

	Error string `json:"error,omitempty"`
}

// appendRange adds a time range to a list, joining it with the last one if their times are equal.
func appendRange(list []feed.TimeRange, r feed.TimeRange) []feed.TimeRange {
	if r.Partitions.Empty() {
		return list
	}
	if n := len(list); n > 0 && list[n-1].Span == r.Span {
		list[n-1].Partitions = list[n-1].Partitions.With(r.Partitions)
		return list
	}
	return append(list, r)
}
