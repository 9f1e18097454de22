package ruler

import (
	"maps"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// memory is the state that one evaluation of a group passes to the next.
type memory struct {
	alerts map[rules.ID][]*alert.Alert
	// series has the series that each rule wrote: those that end are marked stale.
	series map[rules.ID]seriesSet
	// unwritten are rules whose last samples could not be written despite retries, in groups with alerts.
	unwritten map[rules.ID]bool
	// continues has ledger.Report.Continues, where it is set.
	continues map[rules.ID]int64
}

// remember returns the memory for the first evaluation by a new runner. before is the runner of the group's previous text,
// if it ran on this node.
func (r *Ruler) remember(g *ledger.Group, before *runner) memory {
	m := memory{alerts: maps.Clone(g.Alerts), series: map[rules.ID]seriesSet{}, continues: continuing(g)}
	if before != nil {
		m.series, m.unwritten = before.memory.series, before.memory.unwritten
	}
	return m
}

// continuing returns memory.continues as the ledger has it.
func continuing(g *ledger.Group) map[rules.ID]int64 {
	all := map[rules.ID]int64{}
	for i := range g.Rules {
		if r := &g.Rules[i]; r.Continues != 0 {
			all[r.ID] = r.Continues
		}
	}
	return all
}
