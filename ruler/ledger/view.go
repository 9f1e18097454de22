package ledger

import (
	"slices"
	"sort"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
)

// Origin says where a group comes from.
type Origin string

// The origins.
const (
	FromFile Origin = "file"
	FromAPI  Origin = "api"
)

// Group is the replicated state of one group. It is immutable: a change makes a new one.
type Group struct {
	Key    rules.Key
	Origin Origin
	YAML   string
	Mode   rules.Mode
	// Edit is a number that changes with the text and the mode.
	Edit uint64

	// Node is the node that evaluates the group, "" if there is none, and Lease the number of the assignment.
	Node  string
	Lease uint64
	// Since is when the group was first assigned, in Unix milliseconds. Its timestamps begin then, even if that node never
	// evaluated any.
	Since int64
	// Restored is the time of the backup from which the group was restored, in Unix milliseconds. Its first evaluation
	// continues the alerts of that time, and resets it to 0.
	Restored int64
	// Paused is set if the last timestamp was skipped, because the owner may not run rules.
	Paused bool
	// Deferred is the first timestamp that the recording rules lack, because the alerting rules went ahead of them while a backlog
	// arrived. They lack all timestamps from there to At. It is 0 if they lack none.
	Deferred int64
	// Backfilled is the time up to which the recording rules have backfilled the timestamps that an active site has skipped.
	Backfilled int64

	// At is the last evaluated timestamp, in Unix milliseconds, 0 for none.
	At      int64
	Began   int64   // start of that evaluation, by the node's clock
	Seconds float64 // its duration
	// Cost is a moving average of the node's time that an evaluation uses, in seconds.
	Cost   float64
	Rules  []Report
	Alerts map[rules.ID][]*alert.Alert // sorted by labels; rules without alerts may be missing

	bytes int // result of size when the group was stored
}

// Source returns the definition of the group.
func (g *Group) Source() Source {
	return Source{Owner: g.Key.Owner, Namespace: g.Key.Namespace, Name: g.Key.Name, YAML: g.YAML, Mode: g.Mode}
}

// Begun returns the time after which the next timestamp of the group comes, 0 if it was never assigned.
func (g *Group) Begun() int64 { return max(g.At, g.Since) }

// Recorded is Begun for the recording rules of the group.
func (g *Group) Recorded() int64 {
	if g.Deferred != 0 {
		return g.Deferred - 1
	}
	return g.Begun()
}

// View is an immutable snapshot of the ledger.
type View struct {
	// Version is the newest version committed. Groups that leave are kept from version 2 on.
	Version int
	Groups  []*Group // sorted by key
	// Lease is the number of the last assignment.
	Lease uint64
	// Digests has the digest of the files that each node proposed last.
	Digests map[string]string
	// Alive is the last heartbeat, zero if there was none.
	Alive Alive
	// Outages are the most recent outages, in order.
	Outages []Outage
	// Removed has the former versions of removed and changed groups, oldest first.
	Removed []*RemovedGroup
}

// Group returns the group with that key, nil if there is none.
func (v *View) Group(k rules.Key) *Group {
	i, ok := slices.BinarySearchFunc(v.Groups, k, func(g *Group, k rules.Key) int { return g.Key.Compare(k) })
	if !ok {
		return nil
	}
	return v.Groups[i]
}

// Owned returns the groups of an owner, sorted by key. They are read-only.
func (v *View) Owned(owner string) []*Group {
	from := sort.Search(len(v.Groups), func(i int) bool { return v.Groups[i].Key.Owner >= owner })
	to := sort.Search(len(v.Groups), func(i int) bool { return v.Groups[i].Key.Owner > owner })
	return v.Groups[from:to:to]
}

func sortAlerts(alerts []*alert.Alert) {
	slices.SortStableFunc(alerts, func(a, b *alert.Alert) int { return labels.Compare(a.Labels, b.Labels) })
}
