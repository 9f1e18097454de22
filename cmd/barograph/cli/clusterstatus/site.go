package clusterstatus

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/ingest/standby"
)

// PrintSite prints the role of a site with barograph.follow, and what it knows of the others.
func PrintSite(w io.Writer, s *cluster.Status, now time.Time) {
	c := s.Standby
	printRole(w, s, now)
	for _, other := range c.Sites {
		fmt.Fprintf(w, "The site at %s is %s.\n", cli.Escape(other.URL), roleText(other))
	}
	if line := PhaseText(c); line != "" {
		fmt.Fprintln(w, line)
	} else if c.Error != "" && c.PrimaryDown == nil && (c.Active == nil || c.Active.OtherDown == nil) {
		fmt.Fprintf(w, "The other site cannot be read: %s\n", cli.Escape(c.Error))
	}
	if c.Abandoned != "" {
		fmt.Fprintf(w, "The last switch was abandoned, because %s.\n", cli.Escape(c.Abandoned))
	}
	for _, advice := range c.Advice {
		fmt.Fprintln(w, cli.Escape(advice))
	}
}

func roleText(other sitestatus.OtherSite) string {
	switch {
	case other.Drill:
		return "in a drill"
	case other.Primary && other.Active:
		return "the active primary" + termText(other.Term)
	case other.Active:
		return "an active secondary"
	case other.Primary:
		return "a primary" + termText(other.Term)
	}
	return "a standby"
}

func termText(term uint64) string {
	if term == 0 {
		return ""
	}
	return fmt.Sprintf(" (term %d)", term)
}

func printRole(w io.Writer, s *cluster.Status, now time.Time) {
	c := s.Standby
	what, region := "cluster", cli.Escape(cmp.Or(c.Region, s.Region))
	if s.Cluster == "" {
		what = "node"
	}
	if c.Active != nil {
		printActiveRole(w, c, what, region)
		return
	}
	if down := c.PrimaryDown; down != nil && down.Rejects {
		fmt.Fprintf(w, "The primary %s.\n", cli.Escape(down.Describe()))
	} else if down != nil {
		fmt.Fprintf(w, "The primary %s. If it is lost, run `barograph cluster promote` with the same --url.\n", cli.Escape(c.PrimaryDown.Describe()))
	}
	if !c.Promoted.IsZero() {
		fmt.Fprintf(w, "This %s has been a primary of region %s since %s%s.\n", what, region, c.Promoted.Format(time.RFC3339), termText(c.Term))
		return
	}
	from := ""
	if len(c.Follows) > 0 {
		from = " (" + cli.Escape(strings.Join(c.Follows, ", ")) + ")"
	}
	if c.Until.IsZero() && (c.Unmerged || c.Phase == string(standby.HandingOver)) {
		fmt.Fprintf(w, "This %s was a primary of region %s%s, and keeps all of its samples.\n", what, region, from)
		return
	}
	if c.Until.IsZero() {
		fmt.Fprintf(w, "This %s is a standby of region %s%s, and has not replicated any samples yet. If this persists, see its log for the reason.\n", what, region, from)
		return
	}
	older := ""
	if c.BacklogSeconds > 0 {
		older = fmt.Sprintf(", and has yet to copy or compare %s of history", cli.BacklogText(float64(c.BacklogSeconds)))
	}
	fmt.Fprintf(w, "This %s is a standby of region %s%s. It has its samples up to %s (%s ago)%s.\n",
		what, region, from, c.Until.Format(time.RFC3339), since(c.Until, now), older)
}

// printActiveRole prints the role of one of two active sites.
func printActiveRole(w io.Writer, c *cluster.StandbyStatus, what, region string) {
	if c.Promoted.IsZero() {
		fmt.Fprintf(w, "This %s is the active secondary of region %s.\n", what, region)
	} else {
		fmt.Fprintf(w, "This %s has been the active primary of region %s since %s%s.\n", what, region, c.Promoted.Format(time.RFC3339), termText(c.Term))
	}

	a := c.Active
	if a.OtherDown != nil {
		fmt.Fprintf(w, "The other site %s.\n", cli.Escape(a.OtherDown.Describe()))
	}
	if a.Notifies {
		fmt.Fprintln(w, "This site sends the notifications.")
	}
	switch {
	case c.BacklogSeconds > 0:
		fmt.Fprintf(w, "It has yet to copy or compare %s of history from the other site.\n", cli.BacklogText(float64(c.BacklogSeconds)))
	case a.Unfilled:
		fmt.Fprintln(w, "It has yet to copy what it has missed from the other site.")
	}
}

// PhaseText describes the step of a switch, or returns "".
func PhaseText(role *cluster.StandbyStatus) string {
	switch standby.Phase(role.Phase) {
	case standby.CatchingUp:
		if len(role.Sites) == 0 {
			return "Catching up, but the primary does not respond. If it is lost, run the command again with --now."
		}
		text := "Catching up, while the primary still accepts writes."
		if role.BacklogSeconds > 0 {
			text += fmt.Sprintf(" Left to copy or compare: %s of history.", cli.BacklogText(float64(role.BacklogSeconds)))
		}
		if role.Unmerged {
			text += " The primary is still fetching this site's writes from the last switch."
		}
		if role.Error != "" {
			text += " The last attempt failed: " + cli.Escape(role.Error)
		}
		return text
	case standby.TakingOver:
		if role.Active != nil {
			return "Taking over: the other site is about to become the secondary."
		}
		return "Taking over: the primary stops accepting writes, and is read for the last time."
	case standby.HandingOver:
		return "Handing over: this site accepts no writes, and waits for the other one to take over."
	case sitestatus.Restarting:
		return "The nodes are restarting in their new role."
	}
	return ""
}
