package consensus

import (
	"maps"

	"github.com/barograph-db/barograph/cluster/protocol"
)

// addVersionState adds the state that every group has.
func (g *Group) addVersionState() {
	states := map[string]State{protocol.StateName: &g.version}
	maps.Copy(states, g.opts.States)
	g.opts.States = states
}

// Version returns the protocol version that the group has recorded, or 0.
func (g *Group) Version() uint8 { return g.version.Version() }
