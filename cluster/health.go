package cluster

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/fields"
)

// NodeHealth describes the health of a node for people. Zero values are unknown.
type NodeHealth struct {
	// Web is its address for browsers, with its route prefix.
	Web    string
	Disk   Disk
	Memory Memory
	// MoveTime is about how long it takes until the shards that move to the node are copied.
	MoveTime time.Duration
	Repair   Repair
	// Hints is what the node has buffered for nodes that could not store it.
	Hints []PendingHints
	// Conditions are the problems of the node.
	Conditions []HealthCondition
	// Retention says how long the node keeps samples, as --storage.retention does.
	Retention string
	// DataBytes is about how much its samples take.
	DataBytes int64
	// AccessControl is set if its HTTP ports check users and roles, and ClusterTLS if it uses TLS with other nodes.
	AccessControl, ClusterTLS bool
	// ExternalLabels is a text that is equal on nodes with the same external labels.
	ExternalLabels string
}

// Disk is the disk with the data directory, in bytes.
type Disk struct {
	Free  int64 `json:"free"`
	Total int64 `json:"total"`
}

// Memory of the process, in bytes.
type Memory struct {
	// Used does not include garbage.
	Used int64 `json:"used"`
	// Limit is the memory limit of the process.
	Limit int64 `json:"limit"`
}

// Repair is the remaining repair work of a node.
type Repair struct {
	// Gaps is the number of gaps to compare with the other replicas, and Days their total length.
	Gaps int     `json:"gaps"`
	Days float64 `json:"days"`
	// Bytes is what other nodes have buffered for it.
	Bytes int64 `json:"bytes"`
	// SecondsLeft is about how long the repair takes at the present speed. It is missing if that is unknown.
	SecondsLeft int64 `json:"secondsLeft,omitempty"`
}

// PendingHints describes the writes that a node has buffered for another one (hinted handoff).
type PendingHints struct {
	Node  placement.NodeID
	Bytes int64
	Time  time.Duration // until it is delivered; 0 if unknown
}

// HealthCondition is a problem that a node has found on itself.
type HealthCondition struct {
	// ID is the kind of the problem, and Since its start.
	ID    string
	Since time.Time
	// Count is a quantity in the unit of the kind.
	Count int64
	// Text is a name or an error.
	Text string
}

const (
	healthKey        = "vitals"
	healthVersion    = 1
	maxWeb           = 1 << 10 // bytes
	maxPendingHints  = 16
	maxConditions    = 32
	maxConditionID   = 64  // bytes
	maxConditionText = 200 // bytes
)

// The bits of the flags in the encoding.
const (
	flagAccessControl = 1 << iota
	flagClusterTLS
)

var errHealth = errors.New("decode node health")

// trim removes what exceeds the limits.
func (v *NodeHealth) trim() {
	if len(v.Web) > maxWeb {
		v.Web = ""
	}
	v.ExternalLabels = cut(v.ExternalLabels, maxConditionText)
	v.Hints = slices.Clone(v.Hints)
	slices.SortFunc(v.Hints, func(a, b PendingHints) int { return cmp.Compare(b.Bytes, a.Bytes) })
	v.Hints = v.Hints[:min(len(v.Hints), maxPendingHints)]
	slices.SortFunc(v.Hints, func(a, b PendingHints) int { return a.Node.Compare(b.Node) })
	v.Conditions = slices.Clone(v.Conditions[:min(len(v.Conditions), maxConditions)])
	for i := range v.Conditions {
		s := &v.Conditions[i]
		s.ID, s.Text = cut(s.ID, maxConditionID), cut(s.Text, maxConditionText)
	}
}

// cut returns a text as valid UTF-8, or its beginning and an ellipsis if it is too long.
func cut(s string, maxBytes int) string {
	return strings.ToValidUTF8(excerpt.Within(s, maxBytes, "…"), "")
}

// append encodes the health; docs/internals/formats/gossip.md describes the format.
func (v *NodeHealth) append(b []byte) []byte {
	b = fields.AppendText(append(b, healthVersion), v.Web)
	for _, n := range []int64{
		v.Disk.Free, v.Disk.Total, v.Memory.Used, v.Memory.Limit, seconds(v.MoveTime),
		int64(v.Repair.Gaps), int64(math.Round(v.Repair.Days * 100)), v.Repair.SecondsLeft, int64(len(v.Hints)),
	} {
		b = binary.AppendUvarint(b, uint64(max(n, 0)))
	}
	for _, k := range v.Hints {
		b = append(b, k.Node[:]...)
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(max(k.Bytes, 0))), uint64(seconds(k.Time)))
	}
	b = binary.AppendUvarint(b, uint64(len(v.Conditions)))
	for _, s := range v.Conditions {
		b = fields.AppendText(b, s.ID)
		b = binary.AppendUvarint(b, uint64(max(s.Since.Unix(), 0)))
		b = fields.AppendText(binary.AppendUvarint(b, uint64(max(s.Count, 0))), s.Text)
	}
	b = binary.AppendUvarint(fields.AppendText(b, v.Retention), uint64(max(v.DataBytes, 0)))
	var flags byte
	if v.AccessControl {
		flags |= flagAccessControl
	}
	if v.ClusterTLS {
		flags |= flagClusterTLS
	}
	return fields.AppendText(append(b, flags), v.ExternalLabels)
}

// seconds rounds up, so that remaining time is never 0.
func seconds(d time.Duration) int64 { return int64((max(d, 0) + time.Second - 1) / time.Second) }

// maxSeconds is the longest time that can be published, a hundred years.
const maxSeconds = 100 * 365 * 24 * 3600

func decodeHealth(b []byte) (v NodeHealth, err error) {
	r := fields.Of(b, errHealth)
	r.Version(healthVersion)
	text := func(most int) string {
		s := r.Bytes(r.UpTo(uint64(most)))
		return string(s)
	}
	size := func() int64 { return int64(r.UpTo(math.MaxInt64)) }
	duration := func() time.Duration { return time.Duration(r.UpTo(maxSeconds)) * time.Second }
	v.Web = text(maxWeb)
	v.Disk = Disk{Free: size(), Total: size()}
	v.Memory = Memory{Used: size(), Limit: size()}
	v.MoveTime = duration()
	v.Repair = Repair{Gaps: int(r.UpTo(math.MaxInt32)), Days: float64(r.UpTo(100*maxDays)) / 100, SecondsLeft: int64(r.UpTo(maxSeconds))}
	for range r.UpTo(maxPendingHints) {
		k := PendingHints{}
		copy(k.Node[:], r.Bytes(uint64(len(k.Node))))
		k.Bytes, k.Time = size(), duration()
		v.Hints = append(v.Hints, k)
	}
	for range r.UpTo(maxConditions) {
		s := HealthCondition{ID: text(maxConditionID), Since: time.Unix(int64(r.UpTo(math.MaxInt32*100)), 0).UTC()}
		s.Count, s.Text = size(), text(maxConditionText)
		v.Conditions = append(v.Conditions, s)
	}
	if r.Err() == nil && len(r.Rest) > 0 { // Earlier releases end here.
		v.Retention = text(maxConditionText)
	}
	if r.Err() == nil && len(r.Rest) > 0 { // Or here.
		v.DataBytes = size()
		flags := r.Byte()
		v.AccessControl, v.ClusterTLS = flags&flagAccessControl != 0, flags&flagClusterTLS != 0
	}
	if r.Err() == nil && len(r.Rest) > 0 { // Or here.
		v.ExternalLabels = text(maxConditionText)
	}
	if err := r.Err(); err != nil { // Later versions may add fields.
		return NodeHealth{}, err
	}
	return v, nil
}

// differ reports whether the health differs enough from the published one to matter to people. Numbers always change a
// little.
func (v *NodeHealth) differ(told *NodeHealth) bool {
	const (
		diskShare   = 200 // of the whole disk
		memoryShare = 20  // of the limit
		share       = 16  // of any other number, and of the free space of a nearly full disk
		dataStep    = 64 << 10
	)
	other := func(now, then, atLeast int64) bool {
		return (now == 0) != (then == 0) || max(now-then, then-now) > atLeast
	}
	return v.Web != told.Web || v.Retention != told.Retention || v.Disk.Total != told.Disk.Total || v.Memory.Limit != told.Memory.Limit ||
		v.AccessControl != told.AccessControl || v.ClusterTLS != told.ClusterTLS || v.ExternalLabels != told.ExternalLabels ||
		other(v.Disk.Free, told.Disk.Free, min(v.Disk.Total/diskShare, told.Disk.Free/share)) ||
		other(v.Memory.Used, told.Memory.Used, v.Memory.Limit/memoryShare) ||
		other(v.DataBytes, told.DataBytes, max(told.DataBytes/share, dataStep)) ||
		other(int64(v.MoveTime), int64(told.MoveTime), int64(told.MoveTime)/share) ||
		v.Repair.Gaps != told.Repair.Gaps || other(int64(v.Repair.Days*100), int64(told.Repair.Days*100), int64(told.Repair.Days*100)/share) ||
		other(v.Repair.SecondsLeft, told.Repair.SecondsLeft, told.Repair.SecondsLeft/share) ||
		!slices.EqualFunc(v.Hints, told.Hints, func(a, b PendingHints) bool {
			return a.Node == b.Node && !other(a.Bytes, b.Bytes, b.Bytes/share) && !other(int64(a.Time), int64(b.Time), int64(b.Time)/share)
		}) ||
		!slices.EqualFunc(v.Conditions, told.Conditions, func(a, b HealthCondition) bool {
			return a.ID == b.ID && a.Text == b.Text && a.Since.Unix() == b.Since.Unix() && !other(a.Count, b.Count, b.Count/share)
		})
}

// PublishHealth publishes the health of this node if it has changed. It must not be called concurrently.
func (c *Cluster) PublishHealth(v NodeHealth) error {
	v.trim()
	if told := c.health.Load(); told != nil && !v.differ(told) {
		return nil
	}
	if err := c.pool.Publish(healthKey, v.append(nil)); err != nil {
		return fmt.Errorf("publish node health: %w", err)
	}
	c.health.Store(&v)
	return nil
}

// ToFill returns how many shards this node still has to copy. A shard in progress counts for the share of its days that
// is left.
func (c *Cluster) ToFill() float64 {
	p := c.Placement()
	if p == nil {
		return 0
	}
	_, filling := p.Holding(c.Self())
	left := float64(filling)
	for _, f := range c.pool.Entries(fillingKey) {
		if f.Node != c.Self() {
			continue
		}
		if f, err := decodeFilling(f.Value); err == nil && f.DaysDone+f.DaysLeft > 0 {
			left *= float64(f.DaysLeft) / float64(f.DaysDone+f.DaysLeft)
		}
	}
	for _, m := range c.outlook(p).left {
		if m.To == c.Self() {
			left++
		}
	}
	return left
}

// allHealth returns the health that each node has published.
func (c *Cluster) allHealth() map[placement.NodeID]NodeHealth {
	all := map[placement.NodeID]NodeHealth{}
	for _, f := range c.pool.Entries(healthKey) {
		if v, err := decodeHealth(f.Value); err != nil {
			c.opts.Logger.Debug("Could not decode the health that a node has published", "node", f.Node, "err", err)
		} else {
			all[f.Node] = v
		}
	}
	return all
}

// addHealth adds the health that the nodes have published, and what others have buffered for them.
func (c *Cluster) addHealth(nodes map[placement.NodeID]*NodeStatus) {
	all := c.allHealth()
	for id, v := range all {
		if n := nodes[id]; n != nil {
			n.SetHealth(v)
		} else {
			delete(all, id)
		}
	}
	for id, v := range all {
		for _, k := range v.Hints {
			if n := nodes[k.Node]; n != nil && c.Alive(id) {
				n.addHints(k)
			}
		}
	}
	ahead, agree := c.clocks()
	own := ahead[c.Self()]
	for id, a := range ahead {
		if n := nodes[id]; n != nil {
			n.Clock = &Clock{Offset: (a - own).Seconds(), Wrong: agree && a.Abs() > wrongClock}
		}
	}
}

// SetHealth sets the fields that come from the node's health.
func (n *NodeStatus) SetHealth(v NodeHealth) {
	n.Web, n.SecondsLeft, n.Repair, n.Conditions, n.Retention = v.Web, seconds(v.MoveTime), &v.Repair, v.Conditions, v.Retention
	n.ExternalLabels = v.ExternalLabels
	n.AccessControl, n.ClusterTLS = v.AccessControl, v.ClusterTLS
	if v.Disk.Total > 0 {
		n.Disk = &v.Disk
	}
	if v.Memory.Used > 0 {
		n.Memory = &v.Memory
	}
}

// addHints adds what another node has buffered for this one. All of them deliver at the same time.
func (n *NodeStatus) addHints(k PendingHints) {
	if n.Repair == nil {
		n.Repair = &Repair{}
	}
	n.Repair.Bytes += k.Bytes
	n.Repair.SecondsLeft = max(n.Repair.SecondsLeft, seconds(k.Time))
}
