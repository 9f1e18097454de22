package merge

import (
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/series"
)

// Profile is what a site publishes so that the other one decides alike. Times are in milliseconds.
type Profile struct {
	// Revision rises when the site, as a primary, has changed samples of its own.
	Revision uint64 `json:"revision,omitempty"`
	// PushInterval is the time between the repeats of a pushed group.
	PushInterval int64 `json:"pushInterval,omitempty"`
	// MarksPuts says that groups.MarksPut holds for the pushes to all nodes of the site.
	MarksPuts  bool        `json:"marksPuts,omitempty"`
	RuleGroups []RuleGroup `json:"ruleGroups,omitempty"`
	// Outages are the times in which the site evaluated no rules.
	Outages []series.Span `json:"outages,omitempty"`
	// Pairs are the values of the label PairLabel that name HA pairs.
	PairLabel string   `json:"pairLabel,omitempty"`
	Pairs     []string `json:"pairs,omitempty"`
}

// known reports whether a site has published the profile.
func (p *Profile) known() bool { return p.PushInterval > 0 }

// RuleGroup describes the results of a rule group.
type RuleGroup struct {
	Grid
	// Since is when the site began to evaluate the group; 0 if it has not.
	Since int64 `json:"since,omitempty"`
	// Records and Alerts are the names of its rules.
	Records []string `json:"records,omitempty"`
	Alerts  []string `json:"alerts,omitempty"`
}

// Grid is the set of timestamps that differ from Phase by a multiple of Interval.
type Grid struct {
	Interval int64 `json:"interval"`
	Phase    int64 `json:"phase"`
}

func (g Grid) contains(t int64) bool { return g.Interval > 0 && (t-g.Phase)%g.Interval == 0 }

// grids are those of a series, which may be in several groups, with other intervals at each site.
type grids []Grid

// intervalAt returns the interval of a grid that contains t, or 0 if none does.
func (gs grids) intervalAt(t int64) int64 {
	for _, g := range gs {
		if g.contains(t) {
			return g.Interval
		}
	}
	return 0
}

func (gs grids) longestInterval() (longest int64) {
	for _, g := range gs {
		longest = max(longest, g.Interval)
	}
	return longest
}

// Fork describes two histories from the side of this site.
type Fork struct {
	// Since is about when the histories began to differ, in milliseconds; 0 means that they always may have.
	Since int64
	// Wins says that this site stays primary.
	Wins bool
	// KeepsDeletions says that the winner has yet to apply the deletions of this site, so the merge must not undo them.
	KeepsDeletions bool
	// Other is zero if the other site publishes no profile.
	Other Profile
	// Groups are the pushed groups of the other site, if they are known.
	Groups []catalog.PushedGroup

	imported bool // The other history is an import.
}
