package group

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

// Relabeling that changes the labels of a key can merge the series of any groups. If these have different owners, they can't settle
// a Contest, since their check.PushTime is usually merged too. So none of them yields. Each takes over the newest stored sample
// before a repeat instead, as a load would, and the first whose repeat is due stores it again.

// Merges returns a function that reports whether the view may store the series of a group without the labels of its key, or give
// these to others. It returns nil if that is false for all groups. received are the configurations of the view's rules.
func (v *View) Merges(received []*relabel.Config) func(grouping.Group) bool {
	if v.target == nil && len(received) == 0 {
		return nil
	}
	rules := received
	if v.target != nil {
		rules = slices.Concat(v.target.Config.MetricRelabelConfigs, received)
	}

	merges := func(name, value string) bool {
		switch {
		case v.target == nil || !v.target.Public.Has(name):
		case !v.target.Config.HonorLabels:
			name = model.ExportedLabelPrefix + name
		case name != model.JobLabel && name != model.InstanceLabel && (value == "" || value == v.target.Public.Get(name)):
			return true // Series without this label get it from the target.
		}
		return slices.ContainsFunc(rules, func(c *relabel.Config) bool { return mayChange(c, name) })
	}
	return func(key grouping.Group) bool {
		for name, value := range key.Labels {
			if merges(name, value) {
				return true
			}
		}
		return false
	}
}

// mayChange reports whether a rule may change or remove a label of a series that it keeps.
func mayChange(c *relabel.Config, name string) bool {
	mayExpandToName := func(template string) bool {
		prefix, _, expands := strings.Cut(template, "$")
		return template == name || expands && strings.HasPrefix(name, prefix)
	}
	switch c.Action {
	case relabel.Keep, relabel.Drop, relabel.KeepEqual, relabel.DropEqual:
		return false
	case relabel.LabelDrop:
		return c.Regex.MatchString(name)
	case relabel.LabelKeep:
		return !c.Regex.MatchString(name)
	case relabel.LabelMap:
		return mayExpandToName(c.Replacement)
	}
	return mayExpandToName(c.TargetLabel)
}

// Twins finds a group of another node that has a series too, because relabeling has merged them.
type Twins func(series.Fingerprint) (other grouping.Group, found bool)

// AddTwins adds the series of a loaded group that twins finds to contests.
func (g *Group) AddTwins(contests map[grouping.Group]Contest, twins Twins) {
	g.register()
	anyFound := slices.ContainsFunc(g.holds, func(fp series.Fingerprint) bool {
		_, found := twins(fp)
		return found
	})
	if !anyFound { // A packed group is not decoded for that.
		return
	}
	for _, m := range g.allMembers() {
		if other, found := twins(m.id()); found && g.stays(m) {
			contests[other] = Contest{Series: append(contests[other].Series, m.id()), Example: m.series.Labels()}
		}
	}
}

// Selectors returns sets of labels that select some of the group's series, and the oldest of their newest timestamps. The group's
// own series are selected by name, since the common labels of merged groups may select all series of a job.
func (g *Group) Selectors(some map[series.Fingerprint]bool) (selectors []series.Labels, oldest int64) {
	var pushed []*member
	oldest = g.newest
	for _, m := range g.allMembers() {
		if !some[m.id()] || m.ends != 0 {
			continue
		}
		oldest = min(oldest, m.stored)
		if m.family.own() {
			selectors = append(selectors, m.series.Labels())
		} else {
			pushed = append(pushed, m)
		}
	}
	if len(pushed) > 0 {
		selectors = append(selectors, new(commonLabels).of(pushed))
	}
	return selectors, oldest
}

// TakeOver gives series the values that other groups have stored since this one last did.
func (g *Group) TakeOver(newest map[series.Fingerprint]Sample) {
	if len(newest) == 0 {
		return
	}
	g.open()
	newer := func(m *member) (Sample, bool) {
		s, found := newest[m.id()]
		return s, found && m.ends == 0 && s.T > m.stored && !s.Stale()
	}

	// A repeat may have overtaken a push that was not visible yet. It then has an older push time, and this group's values stand.
	for _, m := range g.members {
		if s, ok := newer(m); ok && m.family == successes && s.V < m.value {
			return
		}
	}
	for _, m := range g.members {
		s, ok := newer(m)
		if !ok {
			continue
		}
		m.value, m.native, m.stored = s.V, nil, s.T
		if s.H != nil || s.FH != nil {
			m.native = &native{s.H, s.FH}
		}
	}
}
