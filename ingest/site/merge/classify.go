package merge

import (
	"math"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// class says where the samples of a series may come from. The first source that is set counts.
type class struct {
	repeats grids // of a pushed series
	rule    *rule
	paired  bool

	// ownGroup says that a pushed group of this site has the series, and expires that a group of it has a TTL.
	ownGroup, expires bool

	// restores says that an import may bring back samples of the series that were deleted here.
	restores bool
}

func (c class) ordinary() bool { return c.repeats == nil && c.rule == nil && !c.paired }

// rule describes the rules with one name.
type rule struct {
	grids grids
	since int64 // when the winner began to evaluate one of them
}

// classifier finds the classes of series from the profiles and pushed groups of both sites.
type classifier struct {
	pushed          map[series.Fingerprint]class
	records, alerts map[string]*rule
	pairs           map[string]map[string]bool // by label name and value
}

// newClassifier returns a classifier for the series of some shards.
func (m *Merger) newClassifier(f Fork, shards *series.ShardSet) *classifier {
	c := &classifier{
		pushed: map[series.Fingerprint]class{}, records: map[string]*rule{}, alerts: map[string]*rule{}, pairs: map[string]map[string]bool{},
	}
	own := m.opts.Describe()
	c.addProfile(own, f.Wins)
	c.addProfile(f.Other, !f.Wins)

	intervals := []int64{own.PushInterval}
	if f.Other.known() {
		intervals = append(intervals, f.Other.PushInterval)
		slices.Sort(intervals) // Both sites must try the grids in the same order.
	}
	for key, list := range m.opts.Lists.All() {
		c.addGroup(knownGroup{catalog.PushedGroup{Key: string(key), List: list}, true, m.expires(key)}, intervals, shards)
	}
	for _, g := range f.Groups {
		c.addGroup(knownGroup{g, false, m.expires(grouping.Group(g.Key))}, intervals, shards)
	}
	return c
}

func (c *classifier) addProfile(p Profile, wins bool) {
	for _, g := range p.RuleGroups {
		if !wins || g.Since == 0 {
			g.Since = math.MaxInt64
		}
		addRules(c.records, g.Records, g)
		addRules(c.alerts, g.Alerts, g)
	}
	for _, pair := range p.Pairs {
		if c.pairs[p.PairLabel] == nil {
			c.pairs[p.PairLabel] = map[string]bool{}
		}
		c.pairs[p.PairLabel][pair] = true
	}
}

func addRules(rules map[string]*rule, names []string, g RuleGroup) {
	for _, name := range names {
		r := rules[name]
		if r == nil {
			r = &rule{since: g.Since}
			rules[name] = r
		}
		r.grids = append(r.grids, g.Grid)
		r.since = min(r.since, g.Since)
	}
}

// knownGroup is a pushed group of either site.
type knownGroup struct {
	catalog.PushedGroup
	own, expires bool
}

func (m *Merger) expires(key grouping.Group) bool {
	return m.opts.Expires != nil && m.opts.Expires(key.Job())
}

func (c *classifier) addGroup(g knownGroup, intervals []int64, shards *series.ShardSet) {
	list, err := grouping.DecodeList(g.List)
	if err != nil {
		return // No gateway repeats it.
	}
	for _, fp := range slices.Concat(list.Stay, list.Ends) {
		if !shards.Has(fp) {
			continue
		}
		member := c.pushed[fp]
		member.ownGroup, member.expires = member.ownGroup || g.own, member.expires || g.expires
		for _, interval := range intervals {
			if grid := (Grid{Interval: interval, Phase: grouping.Phase(grouping.Group(g.Key).Hash(), interval)}); !slices.Contains(member.repeats, grid) {
				member.repeats = append(member.repeats, grid)
			}
		}
		c.pushed[fp] = member
	}
}

func (c *classifier) classOf(s chunk.Series) class {
	result := c.pushed[s.Fingerprint]
	result.rule = c.records[string(s.Labels.Get(model.MetricNameLabel))]
	if isAlert(s.Labels) {
		result.rule = c.alerts[string(s.Labels.Get(model.AlertNameLabel))]
	}
	for label, values := range c.pairs {
		result.paired = result.paired || values[string(s.Labels.Get(label))]
	}
	return result
}
