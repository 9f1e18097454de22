package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// ListOptions configure List.
type ListOptions struct {
	Source Source
	// All lists more than MaxListed backups and deletions. JSON always has all.
	All bool
	// Format is "table" or "json".
	Format string
}

// List prints the backups of each cluster, and the deletions that they can undo.
func List(ctx context.Context, s cli.Streams, opts ListOptions) error {
	store, err := opts.Source.open(ctx, s)
	if err != nil {
		return err
	}
	defer store.Close()
	clusters, err := store.choose(opts.Source.cluster, "")
	if err != nil {
		return err
	}

	n := MaxListed
	if opts.All || opts.Format == "json" {
		n = math.MaxInt
	}

	var listed []clusterJSON
	clusters, failed := eachBranch(s.Err, clusters)
	for i, cluster := range clusters {
		history, err := cluster.History(ctx, n)
		if err != nil {
			return err
		}

		var deletions []restore.Deletion
		if newest, err := cluster.Open(ctx, math.MaxInt64); err != nil {
			failed = cli.ErrSilent
			fmt.Fprintf(s.Err, "barograph: %s: %s\n", clusterText(cluster), cli.Escape(err.Error()))
		} else {
			deletions = newest.Deletions
			printLosses(s.Err, newest.Losses)
		}

		successor := cluster.Successor(store.clusters)
		if opts.Format == "json" {
			one := newClusterJSON(cluster, history, deletions)
			if successor != nil {
				one.Successor = successor.ID
			}
			listed = append(listed, one)
			continue
		}

		if i > 0 {
			fmt.Fprintln(s.Out)
		}
		if err := printHistory(s.Out, cluster, history); err != nil {
			return err
		}
		if successor != nil {
			fmt.Fprintf(s.Out, "\nThis is a predecessor of the %s, which has newer backups. Nothing prunes these while it is not the primary.\n", clusterText(successor))
			fmt.Fprintf(s.Out, "Keep them until that one has a complete backup. If you then remove the directory %s from %s,\n", cli.Escape(cluster.ID), store.location)
			fmt.Fprintln(s.Out, "this cluster needs `barograph backup now --start-over` when it becomes the primary again.")
		}
		if len(deletions) > 0 {
			fmt.Fprintln(s.Out, "\nDeletions:")
			printDeletions(s.Out, deletions, n, store.clusterFlag(cluster))
		}
	}
	if opts.Format == "json" {
		return errors.Join(cli.PrintJSON(s.Out, map[string]any{"clusters": listed}), failed)
	}
	return failed
}

func printHistory(w io.Writer, c *restore.Cluster, history []restore.Summary) error {
	fmt.Fprintf(w, "The %s has %s since %s.", clusterText(c), cli.Counted(len(c.Entries), "backup"), backupTime(c.Entries[0].Time))
	if len(history) < len(c.Entries) {
		fmt.Fprint(w, " These are the newest; --all lists all.")
	}
	fmt.Fprint(w, "\n\n")
	tw := cli.AlignColumns(w)
	fmt.Fprintln(tw, "TIME\tSTATE\tOLDEST SAMPLE\tNEWEST SAMPLE\tSAMPLES\tSIZE")
	for _, h := range history {
		state, oldest, newest := "incomplete", "-", "-"
		switch {
		case h.Err != nil:
			fmt.Fprintf(tw, "%s\tunreadable\t-\t-\t-\t-\n", backupTime(h.Time))
			continue
		case h.Complete && !h.Coverage.Complete():
			state = "partial"
		case h.Complete:
			state = "complete"
		case h.Samples == 0: // A new node writes one while it is still starting.
			state = "empty"
		}
		if h.Samples > 0 {
			oldest, newest = secondText(h.Span.Mint), secondText(h.Span.Maxt)
		}
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\t%d\t%s\n", backupTime(h.Time), state, oldest, newest, h.Samples, cli.SizeText(h.Bytes))
	}
	return tw.Flush()
}

// clusterJSON is a cluster in the JSON output of backup list. Its lists begin with the oldest entry.
type clusterJSON struct {
	ID        string         `json:"id"`
	Name      string         `json:"name"`
	Region    string         `json:"region,omitempty"`
	Branch    string         `json:"branch,omitempty"`
	Successor string         `json:"successor,omitempty"`
	Backups   []backupJSON   `json:"backups"`
	Deletions []deletionJSON `json:"deletions"`
}

type backupJSON struct {
	Time       string `json:"time"`
	Manifest   string `json:"manifest"`
	Complete   bool   `json:"complete"`
	CompleteAt string `json:"completeAt,omitempty"`
	spanJSON
	Samples int64      `json:"samples"`
	Bytes   int64      `json:"bytes"`
	Missing []spanJSON `json:"missing,omitempty"`
	Error   string     `json:"error,omitempty"`

	Coverage coverage.Coverage `json:"coverage,omitzero"`
}

type deletionJSON struct {
	Time  string `json:"time"`
	Match string `json:"match"`
	spanJSON
	AsOf string `json:"asOf,omitempty"`
}

// spanJSON is a time range. An end without a limit is omitted.
type spanJSON struct {
	Start string `json:"start,omitempty"`
	End   string `json:"end,omitempty"`
}

func newSpanJSON(s series.Span) (j spanJSON) {
	start, end := bounds(s)
	if start {
		j.Start = backupTime(s.Mint)
	}
	if end {
		j.End = backupTime(s.Maxt)
	}
	return j
}

func newClusterJSON(c *restore.Cluster, history []restore.Summary, deletions []restore.Deletion) clusterJSON {
	optional := func(t int64) string {
		if t == 0 {
			return ""
		}
		return backupTime(t)
	}
	j := clusterJSON{ID: c.ID, Name: c.Name, Region: c.Region, Branch: c.Branch, Backups: []backupJSON{}, Deletions: []deletionJSON{}}
	for _, h := range history {
		b := backupJSON{
			Time: backupTime(h.Time), Manifest: c.ID + "/" + h.Key, CompleteAt: optional(h.CompleteAt),
			Samples: h.Samples, Bytes: h.Bytes, Coverage: h.Coverage,
			Complete: h.Complete && h.Err == nil && h.Coverage.Complete(),
		}
		if h.Samples > 0 {
			b.spanJSON = newSpanJSON(h.Span)
		}
		for _, r := range h.Missing {
			b.Missing = append(b.Missing, newSpanJSON(r.Span()))
		}
		if h.Err != nil {
			b.Error = h.Err.Error()
		}
		j.Backups = append(j.Backups, b)
	}
	for _, d := range deletions {
		j.Deletions = append(j.Deletions, deletionJSON{backupTime(d.At), selectorText(d.Matchers), newSpanJSON(d.Span), optional(d.Before)})
	}
	return j
}
