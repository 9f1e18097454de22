package push

import "github.com/barograph-db/barograph/ingest/push/internal/group"

// The intervals of a PortTarget.
const (
	TargetInterval = targetInterval
	TargetExpiry   = targetExpiry
)

// NeverPack keeps groups open from now on.
func (g *Gateway) NeverPack() { g.groupOpts.NeverPack = true }

// PackedGroups returns the number of packed groups. No request may be in progress.
func (g *Gateway) PackedGroups() (n int) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, one := range g.mu.groups {
		if one.turn.try() {
			if one.State() == group.Packed {
				n++
			}
			one.turn.end()
		}
	}
	return n
}
