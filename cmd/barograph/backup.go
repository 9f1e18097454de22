package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

func backupCommands(app *kingpin.Application) []command {
	group := app.Command("backup", "Trigger, list and verify backups.")
	return []command{backupNowCommand(group), backupListCommand(group), backupCheckCommand(group)}
}

// backupList is the command backup list.
type backupList struct {
	backupSource
	all    bool
	format string
}

func backupListCommand(group *kingpin.CmdClause) command {
	clause, c := group.Command("list", "List the backups in a bucket, and the deletions that they can undo. No node needs to run."), &backupList{}
	c.register(clause, "The default is all clusters.")
	clause.Flag("all", fmt.Sprintf("List all backups and deletions, not only the newest %d. The JSON output always has all.", maxListed)).BoolVar(&c.all)
	clause.Flag("format", "Output format: table or json.").Default("table").EnumVar(&c.format, "table", "json")
	return command{clause: clause, run: cli.Interruptible(c.run, "interrupted")}
}

func (c *backupList) run(ctx context.Context, s cli.Streams) error {
	store, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer store.Close()
	clusters, err := store.choose(c.cluster, "")
	if err != nil {
		return err
	}
	n := maxListed
	if c.all || c.format == "json" {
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
		if c.format == "json" {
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
	if c.format == "json" {
		return errors.Join(cli.PrintJSON(s.Out, map[string]any{"clusters": listed}), failed)
	}
	return failed
}

// eachBranch replaces each cluster whose backups have forked with its branches. If there is one, it says so and fails.
func eachBranch(w io.Writer, clusters []*restore.Cluster) (all []*restore.Cluster, failed error) {
	for _, c := range clusters {
		if len(c.Branches) == 1 {
			all = append(all, c)
			continue
		}
		failed = cli.ErrSilent
		fmt.Fprintf(w, "barograph: %s: %s\n", clusterText(c), archive.ErrForked)
		for _, b := range c.Branches {
			all = append(all, c.On(b))
		}
	}
	return all, failed
}

func printLosses(w io.Writer, losses []restore.Loss) {
	for _, l := range losses {
		fmt.Fprintf(w, "warning: %s\n", lossText(l))
	}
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

// backupCheck is the command backup check.
type backupCheck struct {
	backupSource
	all bool
}

func backupCheckCommand(group *kingpin.CmdClause) command {
	clause := group.Command("check", "Download and verify the newest backup, and check that the objects of all others exist. No node needs to run.")
	c := &backupCheck{}
	c.register(clause, "The default is all clusters.")
	c.registerAsOf(clause)
	clause.Flag("all", "Download and verify the objects of all backups.").BoolVar(&c.all)
	return command{clause: clause, run: cli.Interruptible(c.run, "interrupted")}
}

func (c *backupCheck) run(ctx context.Context, s cli.Streams) error {
	asOf, err := c.asOfTime()
	if err != nil {
		return err
	}
	store, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer store.Close()
	clusters, err := store.choose(c.cluster, "")
	if err != nil {
		return err
	}
	defer cli.LimitMemory(cli.MemoryLimit)()
	clusters, failed := eachBranch(s.Err, clusters)
	for _, cluster := range clusters {
		if err := c.check(ctx, s, cluster, asOf); ctx.Err() != nil {
			return err
		} else if err != nil {
			failed = cli.ErrSilent
			fmt.Fprintf(s.Err, "barograph: %s: %s\n", clusterText(cluster), cli.Escape(err.Error()))
		}
	}
	return failed
}

func (c *backupCheck) check(ctx context.Context, s cli.Streams, cluster *restore.Cluster, asOf pointInTime) error {
	b, err := openBackup(ctx, cluster, asOf)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "Checking the backup of %s from %s.\n", clusterText(cluster), backupTime(b.Manifest.Time))
	everComplete := printIncomplete(s.Err, b.Manifest)
	printRecordedLosses(s.Err, b.Manifest.Coverage)
	check, err := b.NewCheck(ctx, c.all)
	if err != nil {
		return err
	}
	p := cli.NewProgress(check.ReadBytes, cli.SizeText)
	endBar := p.Show(s.Err)
	found, err := check.Run(ctx, p.Add)
	endBar()
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "Read %s (%s), and looked for all %s of %s.\n", cli.Counted(check.Reads, "data object"), cli.SizeText(check.ReadBytes),
		cli.Counted(check.Objects, "object"), cli.Counted(check.Backups, "backup"))
	needed := 0
	for _, d := range found {
		users := "The backup from " + backupTime(d.Backups[0]) + " needs it."
		if n := len(d.Backups); n > 1 {
			users = fmt.Sprintf("%s from %s to %s need it.", cli.Counted(n, "backup"), backupTime(d.Backups[0]), backupTime(d.Backups[n-1]))
		}
		fmt.Fprintf(s.Err, "%s\n  %s\n", lossText(d.Loss), users)
		if slices.Contains(d.Backups, b.Manifest.Time) {
			needed++
		}
	}
	switch {
	case len(found) > 0:
		return fmt.Errorf("found %s; the backup from %s needs %d of them", cli.Counted(len(found), "bad object"), backupTime(b.Manifest.Time), needed)
	case !everComplete:
		return errors.New("all objects are intact, but no backup was ever complete")
	case !b.Manifest.Coverage.Complete():
		_, err = fmt.Fprintln(s.Out, "All objects are intact.")
		return errors.Join(err, recordedLossError(b.Manifest.Coverage))
	}
	_, err = fmt.Fprintln(s.Out, "No problems were found.")
	return err
}
