package problems

import (
	"fmt"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
)

const (
	// A standby lags if it is more than maxLag behind its region, and more than maxLagIntervals times barograph.follow.every.
	maxLag          = 5 * time.Minute
	maxLagIntervals = 3
	// minSeriesShortfall keeps tiny installations from being reported for a handful of series.
	minSeriesShortfall = 100

	correctCredentials = "Make the credentials under barograph.follow those of a user with the role copy at the other site, and reload."
)

// onSite returns a find that does nothing without barograph.follow.
func onSite(find func(*list, *cluster.StandbyStatus)) func(*list) {
	return func(l *list) {
		if l.Status.Standby != nil {
			find(l, l.Status.Standby)
		}
	}
}

// isStandby reports whether a site follows another, and is neither promoted nor active. s may be nil.
func isStandby(s *cluster.StandbyStatus) bool {
	return s != nil && s.Promoted.IsZero() && s.Active == nil
}

// isPrimary reports whether a site that follows another has been promoted.
func isPrimary(s *cluster.StandbyStatus) bool { return !s.Promoted.IsZero() }

var primaryDown = &kind{
	id: "primary-down", severity: Critical,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		switch a := s.Active; {
		case a != nil && a.OtherDown != nil && !isPrimary(s):
			l.otherSiteDown(a.OtherDown, Problem{
				Text: fmt.Sprintf("The primary of the region %s %s. This site sends the notifications, but makes no backups, and sends nothing by remote write.",
					s.Region, a.OtherDown.Summary()),
				Mend:    "Check the primary, the link to it, and barograph.follow. If it will be down for long, promote this site:",
				Command: l.clusterCommand("promote"),
			})
		case a == nil && s.PrimaryDown != nil && !l.Archive:
			here, step := "This standby evaluates no rules.", "promote this standby:"
			if s.Drill {
				here, step = "This site is in a drill.", "enable the notifications of this site, and promote it again:"
			}
			l.otherSiteDown(s.PrimaryDown, Problem{
				Text:    fmt.Sprintf("The primary of the region %s %s. %s", s.Region, s.PrimaryDown.Summary(), here),
				Mend:    "Check the primary, the link to it, and barograph.follow. If the primary is lost, " + step,
				Command: l.clusterCommand("promote"),
			})
		}
	}),
}

var secondaryDown = &kind{
	id: "secondary-down", severity: Critical,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		if a := s.Active; a != nil && a.OtherDown != nil && isPrimary(s) {
			l.otherSiteDown(a.OtherDown, Problem{
				Text: fmt.Sprintf("The secondary site of the region %s %s. This site goes on alone.", s.Region, a.OtherDown.Summary()),
				Mend: "Check that site, the link to it, and barograph.follow. It fills its hole by itself when it returns.",
			})
		}
	}),
}

// otherSiteDown adds the problem of a failed site. The error comes last, since a banner has room only for the beginning.
func (l *list) otherSiteDown(f *sitestatus.PrimaryFailure, p Problem) {
	p.Since = f.Since
	if f.Error != "" {
		p.Text += " The error is: " + f.Error
	}
	if f.Rejects {
		p.Mend, p.Command = correctCredentials+" Do not promote this site.", ""
	}
	l.add(p)
}

var noPrimary = &kind{
	id: "no-primary", severity: Critical, wait: soon,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		switch {
		case !s.NoPrimary:
		case s.Active != nil && s.Active.OtherDown == nil:
			l.add(Problem{
				Text: "Neither active site is the primary, so there are no backups, nothing is sent by remote write, and the rule API is read-only.",
				Mend: "Promote one of them. For this one:", Command: l.clusterCommand("promote"),
			})
		case s.Active == nil && !l.Archive:
			l.add(Problem{
				Text:    "Neither this site nor any under barograph.follow is the primary, so none of them accepts writes or evaluates rules.",
				Mend:    "If the primary is another site, add its URLs. Otherwise promote the site that was the primary last. For this one:",
				Command: l.clusterCommand("promote"),
			})
		}
	}),
}

var twoPrimaries = &kind{
	id: "two-primaries", severity: Critical, wait: soon,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		for _, other := range s.Sites {
			switch {
			case !other.Primary || !isPrimary(s):
			case s.Active != nil && s.Phase == "":
				l.add(Problem{
					about: other.URL,
					Text: fmt.Sprintf("Both this site (term %d) and the one at %s (term %d) are primaries, so both make backups and send by remote write.",
						s.Term, other.URL, other.Term),
					Mend: "The site with the lower term yields once it reaches the other through barograph.follow.",
				})
			case s.Active == nil && !s.Drill && !other.Drill:
				l.add(Problem{
					about: other.URL,
					Text: fmt.Sprintf("Both this site (term %d) and the one at %s (term %d) are primaries. They store different samples, and both send alerts.",
						s.Term, other.URL, other.Term),
					Mend: "The site with the lower term yields once it reaches the other through barograph.follow. " +
						"If that does not happen, give the site that is to yield that section, and run barograph cluster demote there.",
				})
			}
		}
	}),
}

var siteDrill = &kind{
	id: "site-drill", severity: Warning,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		if s.Active != nil || !isPrimary(s) {
			return
		}
		if s.Drill {
			l.add(Problem{
				Text: "This site was promoted as a drill. It does not replicate the primary, and pages nobody while its notifications are disabled.",
				Mend: "When the drill is over, demote this site, and then enable its notifications again:", Command: l.clusterCommand("demote"),
			})
		}
		for _, other := range s.Sites {
			if other.Drill {
				l.add(Problem{
					about: other.URL, Text: fmt.Sprintf("The site at %s was promoted as a drill, and does not replicate this one.", other.URL),
					Mend: "When the drill is over, run barograph cluster demote there.",
				})
			}
		}
	}),
}

var sitesUnmerged = &kind{
	id: "sites-unmerged", severity: Warning, wait: 5 * time.Minute,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		if s.Active == nil && s.Unmerged {
			l.add(Problem{
				Text: "The primary has not yet fetched all writes of the former primary. Until then, that site mirrors only new groups and silences.",
				Mend: "Keep the data of the former primary. Check that the primary reaches it through barograph.follow; the log of the primary's Raft leader shows any error.",
			})
		}
	}),
}

var standbyDown = &kind{
	id: "standby-down", severity: Warning, wait: 2 * time.Minute,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		for _, silent := range s.SilentStandbys {
			p := Problem{
				about: silent.URL,
				Text:  fmt.Sprintf("The standby at %s does not respond, so it may be unable to take over. The error is: %s", silent.URL, silent.Error),
				Mend:  "Check that site and the link to it. If it is gone for good, remove its URLs from barograph.follow.",
			}
			if silent.Rejects {
				p.Text = fmt.Sprintf("The site at %s rejects the credentials of this one, which would not notice its promotion.", silent.URL)
				p.Mend = correctCredentials
			}
			l.add(p)
		}
	}),
}

var standbyLags = &kind{
	id: "standby-lags", severity: Warning, wait: later,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		// A primary reports the standbys that it names.
		for _, other := range s.Sites {
			lag := time.Duration(other.LagSeconds) * time.Second
			if isPrimary(s) && lags(lag, time.Duration(other.EverySeconds)*time.Second) {
				l.add(Problem{
					about: other.URL,
					Text:  fmt.Sprintf("The standby at %s lacks the samples of the last %s.", other.URL, model.Duration(lag.Truncate(time.Minute))),
					Mend:  "Run barograph cluster status there. The log of its Raft leader shows the error.",
				})
			}
		}

		// A standby reports itself.
		if !isStandby(s) || l.Now.IsZero() {
			return
		}
		until, text := s.Until, fmt.Sprintf("This standby has no samples of the region %s newer than %s. Later ones are only on the primary.", s.Region, timeText(s.Until))
		if until.IsZero() {
			until, text = l.Started, fmt.Sprintf("This standby has not received any samples from the region %s.", s.Region)
		}
		if lags(l.Now.Sub(until), l.FollowInterval) {
			l.add(Problem{
				Text: text,
				Mend: "Check the region's nodes, the link to them, and the URLs and credentials under barograph.follow. The log of the standby's Raft leader shows the error.",
			})
		}
	}),
}

func lags(lag, interval time.Duration) bool { return lag > max(maxLag, maxLagIntervals*interval) }

var primaryReplaced = &kind{
	id: "primary-replaced", severity: Warning,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		if !s.KeepsGroupsUntil.IsZero() {
			l.add(Problem{
				Text: "Another cluster has replaced the primary, as after the loss of its disks, or a Raft recovery has emptied one of its states. " +
					"This site will remove the groups and silences that it lacks at " + timeText(s.KeepsGroupsUntil) + ".",
				Mend: "Before then, restore what the primary lacks from a backup, or promote this site:", Command: l.clusterCommand("promote"),
			})
		}
	}),
}

var deletionsMissed = &kind{
	id: "deletions-missed", severity: Warning,
	find: onSite(func(l *list, s *cluster.StandbyStatus) {
		if s.MissedDeletions {
			l.add(Problem{
				Text:    "This site has missed deletions that the other one no longer remembers, and may keep their samples.",
				Mend:    l.throughAdmin("Rebuild it with empty data directories. If it accepts writes, you can repeat the deletions here instead, and then end this problem"),
				Command: l.clusterCommand("acknowledge-loss"),
			})
		}
	}),
}

// onActiveSite returns a find that does nothing unless this is one of two active sites.
func onActiveSite(find func(*list, *sitestatus.Active)) func(*list) {
	return onSite(func(l *list, s *cluster.StandbyStatus) {
		if s.Active != nil {
			find(l, s.Active)
		}
	})
}

// sitesDiffer is what would make two active sites disagree about alerts.
var sitesDiffer = &kind{
	id: "sites-differ", severity: Warning, wait: later,
	find: onActiveSite(func(l *list, a *sitestatus.Active) {
		for _, what := range a.Differences {
			l.add(Problem{
				about: what, Text: fmt.Sprintf("The two sites differ in %s. Notifications may be sent twice, or by only one site.", what),
				Mend: "Give both sites the same configuration. A change of barograph.follow.mode takes a restart, and any other a reload.",
			})
		}
	}),
}

var siteLacksSeries = &kind{
	id: "site-lacks-series", severity: Warning, wait: 5 * time.Minute,
	find: onActiveSite(func(l *list, a *sitestatus.Active) {
		// The count is 0 on a node without shards.
		counted := a.Series > 0 || l.Status.Cluster == ""
		if counted && a.Series < a.OtherSeries/2 && a.OtherSeries-a.Series >= minSeriesShortfall {
			l.add(Problem{
				Text: fmt.Sprintf("This site has about %d active series, and the other one about %d.", a.Series, a.OtherSeries),
				Mend: "Current samples are not copied between the sites. Check that every sender and pusher writes to both, and that this site reaches all scrape targets.",
			})
		}
	}),
}

// siteUnshared says why two active sites that respond do not share their state.
var siteUnshared = &kind{
	id: "site-unshared", severity: Warning, wait: 3 * time.Minute,
	find: onActiveSite(func(l *list, a *sitestatus.Active) {
		if s := l.Status.Standby; s.Error != "" && a.OtherDown == nil {
			l.add(Problem{
				Text: "This site cannot take over silences, rule groups, deletions or missing samples from the other one: " + s.Error,
				Mend: "Check the other site. The log of this site's Raft leader has the details.",
			})
		}
	}),
}
