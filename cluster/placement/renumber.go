package placement

// Renumber returns the same placement with the next epoch.
func (p *Placement) Renumber() *Placement { return p.step() }
