package gossip

import (
	"time"

	"github.com/hashicorp/memberlist"
)

// delegate has the callbacks for memberlist. Most are called under its lock, so they must not call memberlist.
type delegate struct{ p *Pool }

var (
	_ memberlist.Delegate         = delegate{}
	_ memberlist.EventDelegate    = delegate{}
	_ memberlist.AliveDelegate    = delegate{}
	_ memberlist.MergeDelegate    = delegate{}
	_ memberlist.ConflictDelegate = delegate{}
	_ memberlist.PingDelegate     = delegate{}
)

// NodeMeta returns the metadata of this node.
func (d delegate) NodeMeta(int) []byte { return d.p.encodedMetadata() }

// NotifyMsg receives entries in a packet.
func (d delegate) NotifyMsg(b []byte) { d.p.receiveEntries(b) }

// GetBroadcasts returns entries for a packet. memberlist calls it at least every gossipInterval.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	d.p.extension.tick(time.Now())
	return d.p.queue.GetBroadcasts(overhead, limit)
}

// LocalState returns all entries.
func (d delegate) LocalState(bool) []byte { return d.p.encodeEntries() }

// MergeRemoteState receives all entries of another node.
func (d delegate) MergeRemoteState(b []byte, _ bool) { d.p.receiveEntries(b) }

// NotifyAlive returns an error for a node that can't be a member.
func (d delegate) NotifyAlive(n *memberlist.Node) error { return d.p.admit(n) }

// NotifyJoin adds a living member.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.p.setMember(n, false) }

// NotifyUpdate replaces the metadata of a member.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.p.setMember(n, false) }

// NotifyLeave marks a member as left or dead.
func (d delegate) NotifyLeave(n *memberlist.Node) { d.p.setMember(n, true) }

// NotifyMerge refuses to join another cluster. It also notes if the other node knows this one at another address. Whether that
// belongs to another node, or was an earlier one of this node, is checked later.
func (d delegate) NotifyMerge(nodes []*memberlist.Node) error {
	if err := d.p.checkJoin(nodes); err != nil {
		return err
	}
	for _, n := range nodes {
		if n.State == memberlist.StateAlive || n.State == memberlist.StateSuspect {
			d.p.noteRival(n)
		}
	}
	return nil
}

// NotifyConflict is called when a node is announced at another address than the one where it is alive.
func (d delegate) NotifyConflict(_, other *memberlist.Node) {
	d.p.metrics.conflicts.Inc()
	d.p.noteRival(other)
}
