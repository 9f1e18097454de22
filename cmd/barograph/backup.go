package main

import (
	"context"
	"fmt"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/backups"
)

func backupCommands(app *kingpin.Application) []command {
	group := app.Command("backup", "Trigger, list and verify backups.")
	return []command{backupNowCommand(group), backupListCommand(group), backupCheckCommand(group)}
}

func backupNowCommand(group *kingpin.CmdClause) command {
	clause := group.Command("now", "Start a backup, and wait until it is complete. The node needs --web.enable-admin-api.")
	target, opts := &cli.Target{}, backups.NowOptions{Interval: time.Second}
	target.Register(clause)
	clause.Flag("format", "Output format: table or json.").Default("table").EnumVar(&opts.Format, "table", "json")
	clause.Flag("resolve-fork", "If the backups have forked, keep the branch of this cluster, and give up the others.").BoolVar(&opts.ResolveFork)
	clause.Flag("start-over", "If earlier backups have vanished from the bucket or directory, go on without them.").BoolVar(&opts.StartOver)
	run := func(ctx context.Context, s cli.Streams) error { return backups.Now(ctx, s, target, opts) }
	return command{clause: clause, run: cli.Interruptible(run, "interrupted; the cluster continues the backup")}
}

func backupListCommand(group *kingpin.CmdClause) command {
	clause := group.Command("list", "List the backups in a bucket, and the deletions that they can undo. No node needs to run.")
	var opts backups.ListOptions
	opts.Source.Register(clause, "The default is all clusters.")
	clause.Flag("all", fmt.Sprintf("List all backups and deletions, not only the newest %d. The JSON output always has all.", backups.MaxListed)).BoolVar(&opts.All)
	clause.Flag("format", "Output format: table or json.").Default("table").EnumVar(&opts.Format, "table", "json")
	run := func(ctx context.Context, s cli.Streams) error { return backups.List(ctx, s, opts) }
	return command{clause: clause, run: cli.Interruptible(run, "interrupted")}
}

func backupCheckCommand(group *kingpin.CmdClause) command {
	clause := group.Command("check", "Download and verify the newest backup, and check that the objects of all others exist. No node needs to run.")
	var opts backups.CheckOptions
	opts.Source.Register(clause, "The default is all clusters.")
	opts.Source.RegisterAsOf(clause)
	clause.Flag("all", "Download and verify the objects of all backups.").BoolVar(&opts.All)
	run := func(ctx context.Context, s cli.Streams) error { return backups.Check(ctx, s, opts) }
	return command{clause: clause, run: cli.Interruptible(run, "interrupted")}
}
