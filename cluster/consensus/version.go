package consensus

import (
	"maps"

	"github.com/barograph-db/barograph/cluster/protocol"
)

// addVersionState adds the state that every group has, unless the node acts as a release that lacks it.
func (g *Group) addVersionState() {
	if g.opts.Protocol < protocol.Recorded {
		return
	}
	states := map[string]State{protocol.StateName: &g.version}
	maps.Copy(states, g.opts.States)
	g.opts.States = states
}

// Version returns the protocol version that the group has recorded, or else the one that its states prove.
func (g *Group) Version() uint8 { return max(g.version.Version(), uint8(g.fsm.proven.Load())) }

// noteUsed records that a state has had a command.
func (f *fsm) noteUsed(state string) {
	f.proven.Store(max(f.proven.Load(), uint32(protocol.ProvenBy(state))))
}
