package problems

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
)

// peerTooOld is the condition of a node that refuses a site or a region because of its release. Text: its description.
const peerTooOld = "peer-too-old"

// maxOldPeers limits how many a node reports, since they choose their own names.
const maxOldPeers = 8

// oldPeers has the time of the last refusal of each peer.
type oldPeers struct {
	mu      sync.Mutex
	refused map[string]time.Time
}

// NoteOldPeer reports a site or a region that has just been refused because of its release.
func (m *Monitor) NoteOldPeer(peer string) {
	o := &m.oldPeers
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.refused == nil {
		o.refused = map[string]time.Time{}
	}
	if _, known := o.refused[peer]; known || len(o.refused) < maxOldPeers {
		o.refused[peer] = time.Now()
	}
}

// recent returns the peers that have been refused lately, and forgets the others.
func (o *oldPeers) recent() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.refused, func(_ string, at time.Time) bool { return time.Since(at) > lately })
	return slices.Sorted(maps.Keys(o.refused))
}

func describePeerTooOld(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		about: s.Text,
		Text:  fmt.Sprintf("%s refuses to work with %s, whose release is too old. They exchange no samples.", n.Name, s.Text),
		Mend:  fmt.Sprintf("Upgrade it to %s or later, and finalize that upgrade.", protocol.Release(protocol.Oldest)),
	}
}
