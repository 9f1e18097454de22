package group

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/series"
)

// isNewToList reports whether a member of a push is not among the series that continue in the group.
func (g *Group) isNewToList(m *member) bool { return (!m.joined || !g.stays(m)) && !m.family.own() }

// AddsSeries reports whether a push that was read has series that another group may have instead.
func (g *Group) AddsSeries(p *Push) bool {
	if p.covers != nil {
		return p.covers.grows
	}
	return slices.ContainsFunc(p.shape.members, g.isNewToList)
}

// CheckRivals refuses a push that would add a series which another group has, as a Pushgateway does. Its errors are like those of Read.
func (g *Group) CheckRivals(p *Push) error {
	rivals := grouping.NewRivals(g.opts.Lists, g.Key)
	if rivals == nil {
		return nil
	}
	for _, m := range p.shape.members {
		if !g.isNewToList(m) {
			continue
		}
		other, found := rivals.Find(m.pushed.Labels(), m.id())
		if !found {
			continue
		}
		g.discard(p)

		// If the keys differ only in empty labels, recording the failure would overwrite the times of the other group.
		err := fmt.Errorf("%.200s is in the group %.200s, and a series can be in only one: delete that group first", m.pushed.Labels(), other)
		if ownSeries(g.opts.Hasher, check.PushTime, other).Key == ownSeries(g.opts.Hasher, check.PushTime, g.Key).Key {
			return err
		}
		return check.Contradiction{Err: err}
	}
	return nil
}

// Contest has the series of a group that another group has too. That takes two pushes at the same moment, an import, or a
// release that did not refuse them.
type Contest struct {
	Series []series.Fingerprint
	// Example has the labels of one of them.
	Example series.Labels
}

// Contests returns the series of a loaded group that continue in other groups too, by these groups.
func (g *Group) Contests(rivals *grouping.Rivals) map[grouping.Group]Contest {
	contests := map[grouping.Group]Contest{}
	for _, m := range g.allMembers() {
		if !g.stays(m) {
			continue
		}
		if other, found := rivals.Find(m.pushed.Labels(), m.id()); found {
			contests[other] = Contest{Series: append(contests[other].Series, m.id()), Example: m.series.Labels()}
		}
	}
	return contests
}

// Settle decides which group repeats the series of contests. pushed has the time of the last push to each of the other groups.
// This group does not yield to those that it lacks.
func (g *Group) Settle(contests map[grouping.Group]Contest, pushed map[grouping.Group]int64) {
	g.contested = nil
	for other, contest := range contests {
		if g.contested == nil {
			g.contested = map[series.Fingerprint]bool{}
		}
		last, known := pushed[other]
		yields := known && (last > g.pushed || last == g.pushed && other > g.Key)
		for _, fp := range contest.Series {
			g.contested[fp] = g.contested[fp] || yields
		}
	}
}

// endMarker returns a function that adds the stale marker of a member to a batch, unless another group continues its series.
func (g *Group) endMarker(b *exposition.Batch) func(m *member, t int64) {
	var rivals *grouping.Rivals
	if len(g.contested) > 0 {
		rivals = grouping.NewRivals(g.opts.Lists, g.Key)
	}
	var twins Twins
	if g.opts.Twins != nil {
		twins = g.opts.Twins(g.Key)
	}
	return func(m *member, t int64) {
		if twins != nil {
			if _, found := twins(m.id()); found {
				return
			}
		}
		if rivals != nil {
			if _, found := rivals.Find(m.pushed.Labels(), m.id()); found {
				return
			}
		}
		if !g.opts.Overlaps.heldByOthers(g, m) {
			b.AddEnd(m.series, t)
		}
	}
}
