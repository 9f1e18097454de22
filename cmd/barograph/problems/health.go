package problems

import (
	"context"
	"net"
	"net/url"
	"os"
	gometrics "runtime/metrics"
	"time"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
)

// publishInterval is the time between two checks of the node's health. It is published when it has changed, and at once when a
// condition begins or ends.
const publishInterval = 5 * time.Second

// health returns the part of this node's health that needs no cluster: address, memory, disk and conditions.
func (m *Monitor) health() cluster.NodeHealth {
	o := &m.opts
	h := cluster.NodeHealth{
		Web: m.webURL(), Memory: cluster.Memory{Used: memoryInUse(), Limit: int64(o.Memory)}, Conditions: m.ownConditions(),
		AccessControl: o.File().Users() != nil, ClusterTLS: o.Flags.Cluster.KeyFile != "" || o.Flags.Cluster.TLSCertFile != "",
		ExternalLabels: describeLabels(o.File().ExternalLabels()),
	}
	if r := o.Retention.Status(); !r.Joining {
		h.Retention = r.InForce.Times().String()
	}
	if usage, err := o.FS.GetDiskUsage(o.Flags.Storage.Path); err == nil {
		// As in df's percentage, reserved blocks are neither used nor free.
		h.Disk = cluster.Disk{Free: int64(usage.AvailBytes), Total: int64(usage.UsedBytes + usage.AvailBytes)}
	}
	return h
}

// webURL returns the target of links to this node. Its name need not be that of a host.
func (m *Monitor) webURL() string {
	flags, own := m.opts.Flags, m.sources.Load().Cluster
	u, err := url.Parse(m.opts.ExternalURL)
	if err != nil || flags.Web.ExternalURL != "" || own == nil || u.Scheme == "https" { // A certificate needs the name.
		return m.opts.ExternalURL
	}

	host, _, _ := net.SplitHostPort(flags.Web.ListenAddresses[0])
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = own.AdvertisedHost()
	}
	if machine, _ := os.Hostname(); flags.Name != machine && host != "" {
		u.Host = net.JoinHostPort(host, u.Port())
	}
	return u.String()
}

// memoryInUse is the memory of the process without garbage and memory returned to the operating system.
func memoryInUse() int64 {
	s := [...]gometrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
	}
	gometrics.Read(s[:])
	used := int64(s[0].Value.Uint64())
	for _, gone := range s[1:4] {
		used -= int64(gone.Value.Uint64())
	}
	objects, live := int64(s[4].Value.Uint64()), int64(s[5].Value.Uint64())
	if live > 0 { // It is 0 before the first garbage collection.
		used -= max(objects-live, 0)
	}
	return used
}

// PublishHealth publishes the health of this node to the cluster until ctx ends. The Sources must have their Member.
func (m *Monitor) PublishHealth(ctx context.Context) error {
	member, p := &m.sources.Load().Member, progress{hints: map[placement.NodeID]*cluster.Pace{}}
	tick := time.NewTicker(publishInterval)
	defer tick.Stop()
	for {
		h := m.health()
		p.addTo(&h, member, time.Now())
		if err := member.Cluster.PublishHealth(h); err != nil {
			m.opts.Logger.Warn("Could not publish the state of this node to the cluster; retrying", "err", err)
		}
		select {
		case <-tick.C:
		case <-m.conditionsChanged:
		case <-ctx.Done():
			return nil
		}
	}
}

// progress measures the speeds of moves and repairs to this node, and of hinted handoff to the others.
type progress struct {
	moves, repair cluster.Pace
	hints         map[placement.NodeID]*cluster.Pace
}

// addTo adds the remaining moves, repairs and hints to the health of the node.
func (p *progress) addTo(h *cluster.NodeHealth, m *Member, now time.Time) {
	h.DataBytes = m.DB.DataBytes()
	h.MoveTime = p.moves.Takes(now, m.Cluster.ToFill())
	left := m.Repairer.Backlog()
	h.Repair = cluster.Repair{Gaps: left.Gaps, Days: left.Days, SecondsLeft: int64(p.repair.Takes(now, left.Days).Seconds())}
	waiting := m.Outbox.Waiting()
	for _, id := range waiting {
		if p.hints[id] == nil {
			p.hints[id] = &cluster.Pace{}
		}
		bytes := m.Outbox.Bytes(id)
		h.Hints = append(h.Hints, cluster.PendingHints{Node: id, Bytes: bytes, Time: p.hints[id].Takes(now, float64(bytes))})
	}
	if len(waiting) == 0 {
		clear(p.hints)
	}
}

// status returns the status of all nodes as this node sees them, also while it starts. A standalone node is the only one in it.
func (m *Monitor) status() cluster.Status {
	if own := m.sources.Load().Cluster; own != nil {
		return own.Status()
	}
	o := &m.opts
	own := cluster.NodeStatus{
		ID: o.Flags.Name, Name: o.Flags.Name, Software: version.Version, Health: "alive", Since: o.Started, Started: o.Started, State: "active",
	}
	own.SetHealth(m.health())
	s := cluster.Status{Cluster: o.Flags.Cluster.Name, Self: own.ID, Nodes: []cluster.NodeStatus{own}, Standby: o.Standby(), Upgrade: o.Upgrade()}
	if m.Phase() == Starting {
		s.Waits = "reading its log"
	}
	return s
}
