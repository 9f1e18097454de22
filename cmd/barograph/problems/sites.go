package problems

import (
	"fmt"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
)

const (
	primaryDown     = "primary-down"
	noPrimary       = "no-primary"
	twoPrimaries    = "two-primaries"
	sitesUnmerged   = "sites-unmerged"
	siteDrill       = "site-drill"
	newPrimary      = "primary-replaced"
	missedDeletions = "deletions-missed"
	standbyDown     = "standby-down"
	standbyLags     = "standby-lags"
)

// sites adds what is wrong with the roles of the region's sites.
func (l *list) sites(s *cluster.StandbyStatus) {
	if s.PrimaryDown != nil && !l.Archive {
		here, step := "This standby evaluates no rules.", "promote this standby:"
		if s.Drill {
			here, step = "This site is in a drill.", "enable the notifications of this site, and promote it again:"
		}
		l.otherSiteDown(s.PrimaryDown, Problem{
			ID:      primaryDown,
			Text:    fmt.Sprintf("The primary of the region %s %s. %s", s.Region, s.PrimaryDown.Summary(), here),
			Mend:    "Check the primary, the link to it, and barograph.follow. If the primary is lost, " + step,
			Command: l.clusterCommand("promote"),
		})
	}
	if s.NoPrimary && !l.Archive {
		l.add(Problem{
			ID: noPrimary, Text: "Neither this site nor any under barograph.follow is the primary, so none of them accepts writes or evaluates rules.",
			Mend:    "If the primary is another site, add its URLs. Otherwise promote the site that was the primary last. For this one:",
			Command: l.clusterCommand("promote"),
		})
	}
	if s.Unmerged {
		l.add(Problem{
			ID: sitesUnmerged, Text: "The primary has not yet fetched all writes of the former primary. Until then, that site mirrors only new groups and silences.",
			Mend: "Keep the data of the former primary. Check that the primary reaches it through barograph.follow; the log of the primary's Raft leader shows any error.",
		})
	}
	if !s.Promoted.IsZero() {
		l.rivals(s)
	}
}

const correctCredentials = "Make the credentials under barograph.follow those of a user with the role copy at the other site, and reload."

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

// namedStandbys adds the problems of a primary whose standbys could not take over.
func (l *list) namedStandbys(s *cluster.StandbyStatus) {
	for _, silent := range s.SilentStandbys {
		p := Problem{
			ID: standbyDown, about: silent.URL,
			Text: fmt.Sprintf("The standby at %s does not respond, so it may be unable to take over. The error is: %s", silent.URL, silent.Error),
			Mend: "Check that site and the link to it. If it is gone for good, remove its URLs from barograph.follow.",
		}
		if silent.Rejects {
			p.Text = fmt.Sprintf("The site at %s rejects the credentials of this one, which would not notice its promotion.", silent.URL)
			p.Mend = correctCredentials
		}
		l.add(p)
	}

	for _, other := range s.Sites {
		lag := time.Duration(other.LagSeconds) * time.Second
		if !s.Promoted.IsZero() && lags(lag, time.Duration(other.EverySeconds)*time.Second) {
			l.add(Problem{
				ID: standbyLags, about: other.URL,
				Text: fmt.Sprintf("The standby at %s lacks the samples of the last %s.", other.URL, model.Duration(lag.Truncate(time.Minute))),
				Mend: "Run barograph cluster status there. The log of its Raft leader shows the error.",
			})
		}
	}
}

// rivals adds the problems of a primary that is not the only one.
func (l *list) rivals(s *cluster.StandbyStatus) {
	if s.Drill {
		l.add(Problem{
			ID: siteDrill, Text: "This site was promoted as a drill. It does not replicate the primary, and pages nobody while its notifications are disabled.",
			Mend: "When the drill is over, demote this site, and then enable its notifications again:", Command: l.clusterCommand("demote"),
		})
	}

	for _, other := range s.Sites {
		switch {
		case other.Drill:
			l.add(Problem{
				ID: siteDrill, about: other.URL, Text: fmt.Sprintf("The site at %s was promoted as a drill, and does not replicate this one.", other.URL),
				Mend: "When the drill is over, run barograph cluster demote there.",
			})
		case other.Primary && !s.Drill:
			l.add(Problem{
				ID: twoPrimaries, about: other.URL,
				Text: fmt.Sprintf("Both this site (term %d) and the one at %s (term %d) are primaries. They store different samples, and both send alerts.",
					s.Term, other.URL, other.Term),
				Mend: "The site with the lower term yields once it reaches the other through barograph.follow. " +
					"If that does not happen, give the site that is to yield that section, and run barograph cluster demote there.",
			})
		}
	}
}

// primaryLosses adds what the primary of this site has lost or forgotten.
func (l *list) primaryLosses(s *cluster.StandbyStatus) {
	if !s.KeepsGroupsUntil.IsZero() {
		l.add(Problem{
			ID: newPrimary,
			Text: "Another cluster has replaced the primary, as after the loss of its disks, or a Raft recovery has emptied one of its states. " +
				"This site will remove the groups and silences that it lacks at " + timeText(s.KeepsGroupsUntil) + ".",
			Mend: "Before then, restore what the primary lacks from a backup, or promote this site:", Command: l.clusterCommand("promote"),
		})
	}

	if s.MissedDeletions {
		l.add(Problem{
			ID:      missedDeletions,
			Text:    "This site has missed deletions that the other one no longer remembers, and may keep their samples.",
			Mend:    l.throughAdmin("Rebuild it with empty data directories. If it accepts writes, you can repeat the deletions here instead, and then end this problem"),
			Command: l.clusterCommand("acknowledge-loss"),
		})
	}

	// A standby follows the acknowledgement of its primary, which reports the loss itself.
	if !s.LostUntil.IsZero() && !isStandby(s) {
		cause, cure := "The other site may have lost samples", "Restore a backup, or accept the loss."
		if s.Active == nil {
			cause = "Samples of the former primary may have been lost or become unavailable"
			cure = "If it still has them, start it with this site's URLs under barograph.follow. Otherwise restore a backup, or accept the loss."
		}
		l.add(Problem{
			ID: samplesLost, about: "primary",
			Text: cause + " before this site could copy them. Queries for some times before " + timeText(s.LostUntil) + " have a warning.",
			Mend: l.throughAdmin(cure + " Then end the warnings"), Command: l.clusterCommand("acknowledge-loss"),
		})
	}
}

// isStandby reports whether a site follows another, and is neither promoted nor active. s may be nil.
func isStandby(s *cluster.StandbyStatus) bool {
	return s != nil && s.Promoted.IsZero() && s.Active == nil
}
