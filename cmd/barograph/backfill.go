package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/backfill"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler/rules"
)

// backfiller is the command rules backfill.
type backfiller struct {
	cli.Target
	start, end   string
	step         string
	namespace    string
	owner        string
	window       time.Duration
	allowMissing bool
	files        []string

	store *backfill.Store
}

func rulesBackfillCommand(parent *kingpin.CmdClause) command {
	clause := parent.Command("backfill", "Evaluate recording rules over a past time range and store the results.")
	b := &backfiller{}
	b.Register(clause)
	clause.Flag("start", "Start time, in RFC 3339, as a Unix timestamp, or like -1h.").Required().PlaceHolder("TIME").StringVar(&b.start)
	clause.Flag("end", "End time, exclusive. Default: now.").PlaceHolder("TIME").StringVar(&b.end)
	clause.Flag("step", "Evaluation interval for all groups. Default: the interval of each group.").PlaceHolder("DURATION").StringVar(&b.step)
	clause.Flag("namespace", "Namespace of the groups on the server: the path of their rule file, or their namespace in the rule API. "+
		"It determines the evaluation timestamps. Default: the path given on the command line.").StringVar(&b.namespace)
	clause.Flag("owner", "Owner of the groups on the server, if a user with a scope has loaded them. It determines the evaluation timestamps, "+
		"but not the scope, which is that of your credentials.").StringVar(&b.owner)
	clause.Flag("window", "Time range that each query to the server covers.").Default("2h").DurationVar(&b.window)
	clause.Flag("allow-missing", "Continue where the server reports that it lacks samples, and exit with 0 even if it keeps earlier results that differ.").
		BoolVar(&b.allowMissing)
	clause.Arg("file", "Rule files.").Required().StringsVar(&b.files)
	return command{clause: clause, run: b.run}
}

func (b *backfiller) run(s cli.Streams) error {
	defer b.RemindOfOtherSite(s)
	from, to, err := b.bounds(time.Now())
	if err != nil {
		return err
	}
	var step time.Duration
	if b.step != "" {
		if step, err = cli.ParseStep(b.step); err != nil {
			return err
		}
	}

	client, err := b.Client()
	if err != nil {
		return err
	}
	server := migrate.NewDestination(client)
	server.Retrying = cli.WarnOfRetries(s.Err)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	config, err := backfill.ReadServerConfig(ctx, server)
	if cli.IsDenied(err) {
		fmt.Fprintln(s.Err, "barograph: note: this user may not read the server's configuration, so groups that do not set "+
			"interval and query_offset get the defaults, 1m and 0s")
	} else if err != nil {
		return err
	}
	groups, err := b.groups(s, config, step)
	if err != nil {
		return err
	}

	bar := cli.NewProgress(0, cli.InUnits("evaluations"))
	job := backfill.New(backfill.Options{
		Client: client, Groups: groups, From: from, To: to, Window: b.window, AllowMissing: b.allowMissing,
		Retries:  server.Retries(),
		Write:    func(ctx context.Context, all []prompb.TimeSeries) (bool, error) { return b.store.Write(ctx, all) },
		Progress: bar.Add,
		Warn:     func(text string) { fmt.Fprintln(s.Err, "warning:", cli.Escape(text)) },
		Note:     func(text string) { fmt.Fprintln(cli.AboveBar(s.Err), "barograph: note:", cli.Escape(text)) },
	})
	if b.store, err = backfill.OpenStore(ctx, s, server, config, from); err != nil {
		return err
	}
	defer b.store.Close()

	bar.Total = job.Evaluations()
	endBar := bar.Show(s.Err)
	reached, err := job.Run(ctx)
	endBar()

	fmt.Fprintf(s.Out, "wrote %d samples of %d evaluations in %s\n", b.store.Stored(), bar.Done.Load(), bar.Elapsed())
	if b.store.Expired() > 0 {
		fmt.Fprintf(s.Out, "skipped %s that the server's retention rules do not keep\n", cli.Counted(b.store.Expired(), "sample"))
	}
	if covered := job.Coverage(); !covered.Complete() {
		fmt.Fprintf(s.Out, "the server lacked samples, so some results may be wrong or missing (%s)\n", cli.CausesText(covered))
	}
	leftOut := dirimport.ReportLeftOut(s, "backfill", b.store.Result(), b.allowMissing)
	return errors.Join(leftOut, b.reportLeftovers(s, job.Leftovers()), b.outcome(ctx, reached, err))
}

// reportLeftovers fails the command if the server keeps results that the rules do not yield, unless the user allows that.
func (b *backfiller) reportLeftovers(s cli.Streams, l backfill.Leftovers) error {
	if l.Samples == 0 {
		return nil
	}

	text := fmt.Sprintf("the server keeps %s that these rules do not yield, for example of %s", cli.Counted(l.Samples, "earlier result"), cli.Escape(l.Metric))
	if b.allowMissing {
		fmt.Fprintln(s.Err, "warning:", text)
		return nil
	}
	return fmt.Errorf("backfill: %s. To remove them, POST /api/v1/admin/tsdb/delete_series?match[]=SELECTOR&start=%s&end=%s, with a selector of "+
		"the rules' series, and run this command again. Add --allow-missing to keep them", text, cli.ExactTime(l.Mint), cli.ExactTime(l.Maxt))
}

// outcome returns the error of a backfill that has ended with err, and whose results are stored up to the time reached.
func (b *backfiller) outcome(ctx context.Context, reached int64, err error) error {
	if errors.Is(err, backfill.ErrExpired) {
		return fmt.Errorf("backfill: %w", err)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted")
		}
		return fmt.Errorf("backfill: %w; continue with --start=%s", err, cli.ExactTime(reached))
	}
	if err := b.store.CheckSizeLimit(ctx); err != nil {
		return fmt.Errorf("backfill: %w", err)
	}
	if b.store.Expired() > 0 {
		return fmt.Errorf("backfill: %w; the others are stored", backfill.ErrExpired)
	}
	return nil
}

// bounds returns the first time and the end, in milliseconds since 1970.
func (b *backfiller) bounds(now time.Time) (from, to int64, err error) {
	start, err := cli.ParseTime("start", b.start, now)
	if err != nil {
		return 0, 0, err
	}
	end, err := cli.ParseTime("end", b.end, now)
	if err != nil {
		return 0, 0, err
	}
	switch {
	case !start.Before(end):
		return 0, 0, errors.New("--start is not before --end")
	case b.window < time.Second:
		return 0, 0, errors.New("--window is below 1s")
	}
	return start.UnixMilli(), end.UnixMilli(), nil
}

// groups reads the rule files as the server would. config is nil if the user may not read it. A step
// other than 0 replaces the interval of all groups.
func (b *backfiller) groups(s cli.Streams, config *backfill.ServerConfig, step time.Duration) (out []*rules.Group, err error) {
	// The server checks the features itself.
	o := rules.Options{Parser: querier.NewParser(querier.Features()), Interval: time.Minute}
	if config != nil {
		o.Interval, o.QueryOffset = time.Duration(config.Global.Interval), time.Duration(config.Global.Offset)
	}

	for _, path := range b.files {
		namespace := b.namespace
		if namespace == "" {
			namespace = path
		}
		groups, err := cli.ReadRuleFile(path, namespace, o)
		if err != nil {
			cli.PrintErrors(s, err)
			return nil, cli.ErrSilent
		}
		for _, g := range groups {
			g.Owner = b.owner
			if step != 0 {
				g.Interval = step
			}
			for i := range g.Rules {
				if r := &g.Rules[i]; r.Kind == rules.Alerting {
					fmt.Fprintf(s.Err, "barograph: note: %s: skipping the alerting rule %s\n", path, cli.Escape(r.Name))
				}
			}
			out = append(out, g)
		}
	}
	return out, nil
}
