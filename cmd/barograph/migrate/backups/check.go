package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

// CheckOptions configure Check.
type CheckOptions struct {
	Source Source
	// All downloads the objects of all backups, and not only those of the selected one.
	All bool
}

// Check verifies the selected backup of each cluster, and checks that the objects of its other backups exist.
func Check(ctx context.Context, s cli.Streams, opts CheckOptions) error {
	asOf, err := opts.Source.asOfTime()
	if err != nil {
		return err
	}
	store, err := opts.Source.open(ctx, s)
	if err != nil {
		return err
	}
	defer store.Close()
	clusters, err := store.choose(opts.Source.cluster, "")
	if err != nil {
		return err
	}

	defer cli.LimitMemory(cli.MemoryLimit)()
	clusters, failed := eachBranch(s.Err, clusters)
	for _, cluster := range clusters {
		err := checkCluster(ctx, s, cluster, asOf, opts.All)
		if ctx.Err() != nil {
			return err
		}
		if err != nil {
			failed = cli.ErrSilent
			fmt.Fprintf(s.Err, "barograph: %s: %s\n", clusterText(cluster), cli.Escape(err.Error()))
		}
	}
	return failed
}

func checkCluster(ctx context.Context, s cli.Streams, cluster *restore.Cluster, asOf pointInTime, all bool) error {
	b, err := openBackup(ctx, cluster, asOf)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "Checking the backup of %s from %s.\n", clusterText(cluster), backupTime(b.Manifest.Time))
	everComplete := printIncomplete(s.Err, b.Manifest)
	printRecordedLosses(s.Err, b.Manifest.Coverage)

	check, err := b.NewCheck(ctx, all)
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
