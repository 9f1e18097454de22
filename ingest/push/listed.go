package push

import (
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/series"
)

// listed is the list of a group's members; nil if there are none.
func (g *group) listed() []byte {
	if len(g.members) == 0 {
		return nil
	}
	sets := make([]series.Labels, len(g.members))
	l := groups.List{Scope: groups.EncodeScope(g.scope)}
	for i, m := range g.members {
		sets[i] = m.series.Labels
		if m.ends != 0 && !m.shared {
			l.Ends = append(l.Ends, sets[i].Fingerprint())
		} else {
			l.Stay = append(l.Stay, sets[i].Fingerprint())
		}
	}
	l.Common = common(sets)
	return l.Append(nil)
}

// listBytes is about how long the list is going to be, with what it is found by, if there are new series.
func (g *group) listBytes() int {
	fresh := 0
	for _, m := range g.members {
		if m.stored == 0 {
			fresh++
		}
	}
	if fresh == 0 {
		return 0
	}
	return 8*len(g.members) + 2*len(g.key) + len(groups.EncodeScope(g.scope)) + 16
}
