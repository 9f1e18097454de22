package main

import (
	"fmt"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/export"
)

// exportMemoryLimit is the soft limit of an export. It leaves room for the index of a block, which is mapped into memory.
const exportMemoryLimit = 320 << 20

// exporter is the command export.
type exporter struct {
	target     cli.Target
	opts       export.Options
	start, end string
}

func exportCommand(app *kingpin.Application) command {
	var c exporter
	clause := app.Command("export", "Write the samples of a running server as Prometheus blocks. Run it again to continue after an interruption.")
	c.target.Register(clause)
	clause.Flag("match", "Export only the series that match this selector. Can be repeated.").PlaceHolder("SELECTOR").StringsVar(&c.opts.Selectors)
	clause.Flag("start", "Export only samples from this time on (RFC 3339, Unix seconds, or like -1h).").PlaceHolder("TIME").StringVar(&c.start)
	clause.Flag("end", "Export only samples up to this time (RFC 3339, Unix seconds, or like -1h). Default: the time of the first run.").
		PlaceHolder("TIME").StringVar(&c.end)
	clause.Flag("block-duration", "Time range of a block, in whole hours that divide a day.").Default("24h").DurationVar(&c.opts.BlockDuration)
	clause.Flag("skip-aggregates", "Leave out the minimum, maximum, sum and count of downsampled data.").BoolVar(&c.opts.SkipAggregates)
	clause.Flag("allow-missing", "Continue where the server reports that it lacks samples.").BoolVar(&c.opts.AllowMissing)
	clause.Arg("dir", "Directory for the blocks. It must be empty, or have an earlier run of the same export.").Required().StringVar(&c.opts.Dir)
	return command{clause: clause, run: c.run}
}

func (c *exporter) run(s cli.Streams) (err error) {
	opts := c.opts
	opts.Out = s.Out
	if opts.Start, err = parseExportTime("start", c.start); err != nil {
		return err
	}
	if opts.End, err = parseExportTime("end", c.end); err != nil {
		return err
	}
	client, err := c.target.Client()
	if err != nil {
		return err
	}
	defer client.HTTP.CloseIdleConnections()
	opts.URL, opts.Client = client.URL, client.HTTP

	ctx, stop := cli.TransferContext(exportMemoryLimit)
	defer stop()

	if err := export.Run(ctx, opts); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	return nil
}

// parseExportTime is cli.ParseTime, but returns the zero time for a flag that is not set.
func parseExportTime(flag, s string) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	return cli.ParseTime(flag, s, time.Now())
}
