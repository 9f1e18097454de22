package problems

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster"
)

const (
	secondaryDown = "secondary-down"
	sitesDiffer   = "sites-differ"
	siteStarved   = "site-lacks-series"
	siteUnshared  = "site-unshared"
)

// minSeriesShortfall keeps tiny installations from being reported for a handful of series.
const minSeriesShortfall = 100

// activeSite adds the problems of one of two active sites.
func (l *list) activeSite(s *cluster.StandbyStatus) {
	a, primary := s.Active, !s.Promoted.IsZero()
	switch {
	case a.OtherDown != nil && primary:
		l.otherSiteDown(a.OtherDown, Problem{
			ID:   secondaryDown,
			Text: fmt.Sprintf("The secondary site of the region %s %s. This site goes on alone.", s.Region, a.OtherDown.Summary()),
			Mend: "Check that site, the link to it, and barograph.follow. It fills its hole by itself when it returns.",
		})
	case a.OtherDown != nil:
		l.otherSiteDown(a.OtherDown, Problem{
			ID: primaryDown,
			Text: fmt.Sprintf("The primary of the region %s %s. This site sends the notifications, but makes no backups, and sends nothing by remote write.",
				s.Region, a.OtherDown.Summary()),
			Mend:    "Check the primary, the link to it, and barograph.follow. If it will be down for long, promote this site:",
			Command: l.clusterCommand("promote"),
		})
	case s.NoPrimary:
		l.add(Problem{
			ID: noPrimary, Text: "Neither active site is the primary, so there are no backups, nothing is sent by remote write, and the rule API is read-only.",
			Mend: "Promote one of them. For this one:", Command: l.clusterCommand("promote"),
		})
	}

	l.activeDifferences(s)
	l.activeLink(s)
}

// activeDifferences adds what would make the sites disagree about alerts.
func (l *list) activeDifferences(s *cluster.StandbyStatus) {
	a := s.Active
	for _, what := range a.Differences {
		l.add(Problem{
			ID: sitesDiffer, about: what, Text: fmt.Sprintf("The two sites differ in %s. Notifications may be sent twice, or by only one site.", what),
			Mend: "Give both sites the same configuration. A change of barograph.follow.mode takes a restart, and any other a reload.",
		})
	}

	// The count is 0 on a node without shards.
	counted := a.Series > 0 || l.Status.Cluster == ""
	if counted && a.Series < a.OtherSeries/2 && a.OtherSeries-a.Series >= minSeriesShortfall {
		l.add(Problem{
			ID: siteStarved, Text: fmt.Sprintf("This site has about %d active series, and the other one about %d.", a.Series, a.OtherSeries),
			Mend: "Current samples are not copied between the sites. Check that every sender and pusher writes to both, and that this site reaches all scrape targets.",
		})
	}
}

// activeLink adds why two sites that respond do not share their state.
func (l *list) activeLink(s *cluster.StandbyStatus) {
	if s.Error != "" && s.Active.OtherDown == nil {
		l.add(Problem{
			ID: siteUnshared, Text: "This site cannot take over silences, rule groups, deletions or missing samples from the other one: " + s.Error,
			Mend: "Check the other site. The log of this site's Raft leader has the details.",
		})
	}

	for _, other := range s.Sites {
		if other.Primary && !s.Promoted.IsZero() && s.Phase == "" {
			l.add(Problem{
				ID: twoPrimaries, about: other.URL,
				Text: fmt.Sprintf("Both this site (term %d) and the one at %s (term %d) are primaries, so both make backups and send by remote write.",
					s.Term, other.URL, other.Term),
				Mend: "The site with the lower term yields once it reaches the other through barograph.follow.",
			})
		}
	}
}
