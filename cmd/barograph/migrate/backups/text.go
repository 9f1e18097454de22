package backups

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// MaxListed is the number of backups, deletions or time ranges that are printed unless the user asks for all.
const MaxListed = 10

func clusterText(c *restore.Cluster) string {
	text := "cluster " + cli.Escape(c.ID)
	if c.Name != "" {
		text = fmt.Sprintf("cluster %s (%s)", cli.Escape(c.Name), cli.Escape(c.ID))
	}
	if c.Branch != "" {
		return "branch " + c.Branch + " of " + text
	}
	return text
}

// backupTime prints the time of a backup exactly, so that --as-of selects that backup.
func backupTime(t int64) string { return time.UnixMilli(t).UTC().Format("2006-01-02T15:04:05.000Z") }

func secondText(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339) }

// bounds reports which ends of a span are real times. The others stand for no limit.
func bounds(s series.Span) (start, end bool) {
	const year0, year10000 = -62167219200_000, 253402300800_000
	return year0 <= s.Mint && s.Mint < year10000, year0 <= s.Maxt && s.Maxt < year10000
}

// spanText returns a phrase like "from A to B".
func spanText(s series.Span) string {
	switch start, end := bounds(s); {
	case start && end:
		return "from " + secondText(s.Mint) + " to " + secondText(s.Maxt)
	case start:
		return "since " + secondText(s.Mint)
	case end:
		return "until " + secondText(s.Maxt)
	}
	return "of all times"
}

func selectorText(matchers []*labels.Matcher) string {
	texts := make([]string, len(matchers))
	for i, m := range matchers {
		texts[i] = m.String()
	}
	return "{" + strings.Join(texts, ",") + "}"
}

// clusterTable lists clusters, without a final line feed.
func clusterTable(clusters []*restore.Cluster, target string) string {
	var text strings.Builder
	tw := cli.AlignColumns(&text)
	fmt.Fprint(tw, "  ID\tNAME\tNEWEST BACKUP")
	for _, c := range clusters {
		fmt.Fprintf(tw, "\n  %s\t%s\t%s", cli.Escape(c.ID), cli.Escape(cmp.Or(c.Name, "-")), backupTime(c.Newest()))
		switch {
		case c.ID == target:
			fmt.Fprint(tw, "  (the target)")
		case c.Drill:
			fmt.Fprint(tw, "  (a drill)")
		case c.Successor(clusters) != nil:
			fmt.Fprint(tw, "  (a predecessor)")
		}
	}
	_ = tw.Flush() // A strings.Builder does not fail.
	return text.String()
}

// printDeletions prints the newest n deletions, each with the flags of restore that bring its samples back.
func printDeletions(w io.Writer, deletions []restore.Deletion, n int, clusterFlag string) {
	if len(deletions) > n {
		fmt.Fprintf(w, "  (%s: see barograph backup list --all)\n", cli.Counted(len(deletions)-n, "earlier deletion"))
	}
	for _, d := range deletions[max(0, len(deletions)-n):] {
		selector := cli.Escape(selectorText(d.Matchers))
		fmt.Fprintf(w, "  %s  %s, samples %s\n", backupTime(d.At), selector, spanText(d.Span))
		if d.Before == 0 {
			fmt.Fprintln(w, "    No backup from before this deletion is kept.")
			continue
		}
		fmt.Fprintf(w, "    To undo it, restore with %s--as-of=%s --match=%s\n", clusterFlag, backupTime(d.Before), problems.Quote(selector))
	}
}

// printIncomplete says what an incomplete backup may lack. It returns false if the cluster has never completed a backup.
func printIncomplete(w io.Writer, m *archive.Manifest) bool {
	switch {
	case m.Complete:
		return true
	case m.CompleteAt == 0:
		fmt.Fprintln(w, "warning: this backup is incomplete, and there was no complete one before it.")
	default:
		fmt.Fprintf(w, "warning: this backup is incomplete. It has everything that was written before %s, but may lack later writes.\n", secondText(m.CompleteAt))
	}
	for i, r := range m.Missing {
		if i == MaxListed {
			rest := series.Span{Mint: r.Mint, Maxt: m.Missing[len(m.Missing)-1].Maxt}
			fmt.Fprintf(w, "  Samples may be missing in %s %s.\n", cli.Counted(len(m.Missing)-i, "further range"), spanText(rest))
			break
		}
		fmt.Fprintf(w, "  Samples %s may be missing.\n", spanText(r.Span()))
	}
	return m.CompleteAt != 0
}

// lossText returns two lines: what is wrong with an object, and what it contains.
func lossText(l restore.Loss) string {
	contents := ""
	switch l.Kind {
	case restore.KindManifest:
		contents = "It is the manifest of a backup."
	case restore.KindCatalog:
		contents = "It has the rule groups, pushed groups, metadata and deletions."
	case restore.KindDeletion:
		contents = "A restore does not leave out the samples of this deletion."
	case restore.KindList:
		contents = fmt.Sprintf("It lists the objects with %s %s.", cli.Counted(l.Samples, "sample"), spanText(l.Span))
	case restore.KindData:
		contents = fmt.Sprintf("It has %s of %s %s.", cli.Counted(l.Samples, "sample"), cli.Counted(l.Series, "series"), spanText(l.Span))
	}
	if l.Fallback != 0 {
		contents += " The one from " + backupTime(l.Fallback) + " is used instead."
	}
	return cli.Escape(l.Err.Error()) + "\n  " + contents
}

func printLosses(w io.Writer, losses []restore.Loss) {
	for _, l := range losses {
		fmt.Fprintf(w, "warning: %s\n", lossText(l))
	}
}

// recordedLossError fails the commands that vouch for a backup. Dropped days do not, since a size limit causes them all the time.
func recordedLossError(lost coverage.Coverage) error {
	switch {
	case lost.Has(coverage.Lost):
		return errors.New("the cluster may have lost samples before they were backed up; " +
			"restore what the backup has, and then acknowledge the loss as the problem samples-lost describes")
	case lost.Has(coverage.Copying):
		return errors.New("the backup lacks samples that only the other site had; make another one when they have been copied, " +
			"or run barograph cluster acknowledge-loss if a failover has lost them")
	}
	return nil
}

// printRecordedLosses says what a cluster lacked when it wrote a backup.
func printRecordedLosses(w io.Writer, lost coverage.Coverage) {
	for _, m := range lost.Missing {
		switch m.Cause {
		case coverage.Dropped:
			fmt.Fprintf(w, "warning: the backup may lack samples %s, which a size limit or a retention had deleted in some shards.\n", spanText(m.Span))
		case coverage.Copying:
			fmt.Fprintf(w, "warning: the backup may lack samples %s, which its site had yet to copy from the other one.\n", spanText(m.Span))
		default:
			fmt.Fprintf(w, "warning: the cluster may have lost samples %s. The backup has only those that it had copied before.\n", spanText(m.Span))
		}
	}
}
