package main

import (
	"context"
	"errors"
	"math"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/backups"
)

// restorer is the command restore.
type restorer struct {
	target      cli.Target
	opts        backups.RestoreOptions
	start, end  string
	match       []string
	samplesOnly bool
}

func restoreCommand(app *kingpin.Application) command {
	clause := app.Command("restore", "Restore a backup into a running node or cluster. A restore deletes no series, and is safe to repeat.")
	c := &restorer{}
	c.opts.Source.Register(clause, "It is required to restore the target's own backups without --as-of, if the target has "+
		"taken over from the other cluster, if the other backups are those of a drill, "+
		"and with --as-of if several clusters have a backup from before that time.")
	c.target.Register(clause)
	c.opts.Source.RegisterAsOf(clause)
	clause.Flag("start", "Restore only the samples from this time on.").PlaceHolder("TIME").StringVar(&c.start)
	clause.Flag("end", "Restore only the samples up to this time.").PlaceHolder("TIME").StringVar(&c.end)
	clause.Flag("match", "Restore only the series that match this selector. Can be repeated.").PlaceHolder("SELECTOR").StringsVar(&c.match)
	clause.Flag("samples-only", "Leave out rule groups, silences and pushed groups, so that a drill sends no alerts. --start, --end and --match imply it.").
		BoolVar(&c.samplesOnly)
	clause.Flag("dry-run", "Print what would be restored, and send nothing.").BoolVar(&c.opts.DryRun)
	return command{clause: clause, run: cli.Interruptible(c.run, "interrupted; some samples may be restored already, and it is safe to run the command again")}
}

func (c *restorer) run(ctx context.Context, s cli.Streams) (err error) {
	defer c.target.RemindOfOtherSite(s)
	if c.opts.Selection, err = c.selection(); err != nil {
		return err
	}
	return backups.Restore(ctx, s, &c.target, c.opts)
}

// selection parses the flags that select a part of the backup.
func (c *restorer) selection() (s restore.Selection, err error) {
	s.SamplesOnly = c.samplesOnly
	if s.Span.Mint, err = cli.ParseMillis("start", c.start, math.MinInt64); err != nil {
		return s, err
	}
	if s.Span.Maxt, err = cli.ParseMillis("end", c.end, math.MaxInt64); err != nil {
		return s, err
	}
	if s.Span.Maxt < s.Span.Mint {
		return s, errors.New("--end is before --start")
	}
	s.Selectors, err = cli.ParseSelectors(c.match)
	return s, err
}
