package gaps

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
)

// silence tracks which nodes have stopped sending heartbeats.
type silence struct {
	placement *placement.Placement
	heard     []placement.NodeID // this node's peers, sorted
	silent    []placement.NodeID // those whose heartbeats it is missing, sorted; replaced, never modified
	// reported are the nodes that are silent according to their own peers.
	reported map[placement.NodeID]bool
}

// listen finds the silent peers, and reports whether they have changed.
func (s *silence) listen(o observation) (changed bool) {
	beating := make(map[placement.NodeID]bool, len(s.heard))
	for _, h := range o.heartbeats {
		if o.now.Sub(h.At) < silentAfter && !h.Goodbye {
			beating[h.Node] = true
		}
	}
	var silent []placement.NodeID
	for _, id := range s.heard {
		if !beating[id] {
			silent = append(silent, id)
		}
	}
	changed = !slices.Equal(silent, s.silent)
	s.silent = silent
	return changed
}

// reportedSilent returns the live nodes that most of their live peers report as silent. A single report may come from a
// node that is cut off itself.
func reportedSilent(p *placement.Placement, reports map[placement.NodeID][]placement.NodeID, alive func(placement.NodeID) bool) map[placement.NodeID]bool {
	silent := map[placement.NodeID]bool{}
	for _, report := range reports {
		for _, id := range report {
			if _, judged := silent[id]; judged || !alive(id) {
				continue
			}
			peers, missing := 0, 0
			for _, peer := range p.Peers(id) {
				if alive(peer) {
					peers++
					if slices.Contains(reports[peer], id) {
						missing++
					}
				}
			}
			silent[id] = 2*missing > peers
		}
	}
	return silent
}

// SilentPeers returns the peers whose last heartbeat is older than a second, sorted. The result is read-only.
func (t *Tracker) SilentPeers() []placement.NodeID {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.silent
}

// SetReports takes the SilentPeers of other nodes.
func (t *Tracker) SetReports(reports map[placement.NodeID][]placement.NodeID, alive func(placement.NodeID) bool) {
	p := t.opts.Placement()
	if p == nil {
		return
	}
	reported := reportedSilent(p, reports, alive)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.reported = reported
}

// Silent reports whether another node has stopped sending heartbeats: to this node if the two are peers, and otherwise to
// its own peers.
func (t *Tracker) Silent(id placement.NodeID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, peer := slices.BinarySearchFunc(t.mu.heard, id, placement.NodeID.Compare); peer {
		return slices.Contains(t.mu.silent, id)
	}
	return id != t.opts.Self && t.mu.reported[id]
}
