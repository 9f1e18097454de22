package push

// The intervals of a PortTarget.
const (
	TargetInterval = targetInterval
	TargetExpiry   = targetExpiry
)

// NeverPack keeps the groups open that the gateway creates from now on.
func (g *Gateway) NeverPack() { g.plain = true }

// PackedGroups returns the number of packed groups. No request may be in progress.
func (g *Gateway) PackedGroups() (n int) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, one := range g.mu.groups {
		if one.turn.try() {
			if one.packed != nil {
				n++
			}
			one.turn.end()
		}
	}
	return n
}
