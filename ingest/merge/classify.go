package merge

import (
	"math"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// class says where the samples of a series may come from. The first source that is set counts.
type class struct {
	repeats grids // of a pushed series
	rule    *rule
	paired  bool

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
	pushed          map[series.Fingerprint]grids
	records, alerts map[string]*rule
	pairs           map[string]map[string]bool // by label name and value
}

// newClassifier returns a classifier for the series of some shards.
func (m *Merger) newClassifier(f Fork, shards *series.ShardSet) *classifier {
	c := &classifier{
		pushed: map[series.Fingerprint]grids{}, records: map[string]*rule{}, alerts: map[string]*rule{}, pairs: map[string]map[string]bool{},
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
		c.addGroup(key, list, intervals, shards)
	}
	for _, g := range f.Groups {
		c.addGroup(g.Key, g.List, intervals, shards)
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

func (c *classifier) addGroup(key groups.Group, encoded []byte, intervals []int64, shards *series.ShardSet) {
	list, err := groups.DecodeList(encoded)
	if err != nil {
		return // No gateway repeats it.
	}
	members := slices.Concat(list.Stay, list.Ends)
	for _, interval := range intervals {
		grid := Grid{Interval: interval, Phase: groups.Phase(key.Hash(), interval)}
		for _, fp := range members {
			if shards.Has(fp) && !slices.Contains(c.pushed[fp], grid) {
				c.pushed[fp] = append(c.pushed[fp], grid)
			}
		}
	}
}

func (c *classifier) classOf(s chunk.Series) class {
	name := s.Labels.Get(model.MetricNameLabel)
	result := class{repeats: c.pushed[s.Fingerprint], rule: c.records[string(name)]}
	if string(name) == "ALERTS" || string(name) == "ALERTS_FOR_STATE" {
		result.rule = c.alerts[string(s.Labels.Get(model.AlertNameLabel))]
	}
	for label, values := range c.pairs {
		result.paired = result.paired || values[string(s.Labels.Get(label))]
	}
	return result
}
