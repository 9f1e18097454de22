package main

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/compare"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

// compareFlags is the command line of compare.
type compareFlags struct {
	node, source        cli.Target
	start, end          string
	match, labels, drop []string
	rules, dashboards   []string
	points              int
	format              string
	features            *[]string
}

func compareCommand(app *kingpin.Application) command {
	clause := app.Command("compare", "Compare the samples and query results of Barograph with those of another server, and exit with status 1 if they differ.")
	f := &compareFlags{}
	f.node.Register(clause)
	f.source.RegisterSource(clause)
	clause.Flag("start", "Compare from this time on (RFC 3339, Unix seconds, or like -1h). Default: the source's oldest sample.").PlaceHolder("TIME").StringVar(&f.start)
	clause.Flag("end", "Compare up to this time. Default: five minutes ago, since newer samples may still be on their way.").PlaceHolder("TIME").StringVar(&f.end)
	clause.Flag("match", "Compare only the samples of the source's series that match this selector. Can be repeated.").PlaceHolder("SELECTOR").StringsVar(&f.match)
	clause.Flag("label", "Label that the import has added to every series. Can be repeated.").PlaceHolder("NAME=VALUE").StringsVar(&f.labels)
	clause.Flag("drop-label", "Label that the import has removed from every series. Can be repeated.").PlaceHolder("NAME").StringsVar(&f.drop)
	clause.Flag("rules", "Rule file, directory or glob whose queries are compared too. Can be repeated.").PlaceHolder("PATH").StringsVar(&f.rules)
	clause.Flag("dashboard", "Grafana dashboard whose queries are compared too. Can be repeated.").PlaceHolder("FILE").StringsVar(&f.dashboards)
	clause.Flag("points", "Number of instants at which each query is evaluated.").Default(fmt.Sprint(compare.DefaultPoints)).IntVar(&f.points)
	clause.Flag("format", "Output format: text or json.").Default("text").EnumVar(&f.format, "text", "json")
	f.features = cli.FeatureFlag(clause)
	clause.Arg("source", "URL of the other server, without /api/v1: Prometheus, Mimir, VictoriaMetrics or Barograph.").Required().StringVar(&f.source.URL)
	return command{clause: clause, run: f.run}
}

func (f *compareFlags) run(s cli.Streams) error {
	opts, err := f.options()
	if err != nil {
		return err
	}
	defer opts.Source.Client.CloseIdleConnections()
	defer opts.Barograph.Client.CloseIdleConnections()

	printer := compare.NewJSONPrinter(s.Out)
	if f.format == "text" {
		printer = compare.NewTextPrinter(cli.AboveBar(s.Out))
	}
	if f.format == "text" || !cli.IsTerminal(s.Out) { // A bar would overwrite the unfinished lines of JSON.
		opts.Progress = func(total int64) (func(int64), func()) {
			return cli.ShowCount(s, total, "days and queries")
		}
	}

	ctx, stop := cli.TransferContext(cli.MemoryLimit)
	defer stop()
	summary, err := compare.Run(ctx, opts, printer)
	switch {
	case err != nil && ctx.Err() != nil:
		return errors.New("compare: interrupted")
	case err != nil:
		return fmt.Errorf("compare: %w", err)
	case !summary.Agree:
		return cli.ErrSilent
	}
	return nil
}

// options validates the flags, and reads the files that they name.
func (f *compareFlags) options() (o compare.Options, err error) {
	// The flags that describe the import are validated as the import does.
	o.DropLabels = f.drop
	if err := cli.CheckDroppedLabels(f.drop); err != nil {
		return o, err
	}
	if o.Labels, err = cli.ParseAddedLabels(f.labels); err != nil {
		return o, err
	}

	start, err := cli.ParseMillis("start", f.start, math.MinInt64)
	if err != nil {
		return o, err
	}
	end, err := cli.ParseMillis("end", f.end, math.MaxInt64)
	if err != nil {
		return o, err
	}
	if start > end {
		return o, errors.New("--start is after --end")
	}
	if f.start != "" {
		o.Start = time.UnixMilli(start)
	}
	if f.end != "" {
		o.End = time.UnixMilli(end)
	}

	if f.points < 1 {
		return o, errors.New("--points must be at least 1")
	}
	o.Points, o.Parser = f.points, querier.NewParser(*f.features)
	for _, text := range f.match {
		matchers, err := o.Parser.ParseMetricSelector(text)
		if err != nil {
			return o, fmt.Errorf("--match: %q: %w", text, err)
		}
		o.Match = append(o.Match, matchers)
	}
	if o.Queries, err = f.queries(o.Parser); err != nil {
		return o, err
	}

	if o.Source, err = comparedServer(&f.source); err != nil {
		return o, err
	}
	o.Barograph, err = comparedServer(&f.node)
	return o, err
}

// queries returns those of the rule files and dashboards.
func (f *compareFlags) queries(p parser.Parser) (all []compare.Query, _ error) {
	for _, path := range f.rules {
		queries, err := compare.ReadRules(path)
		if err != nil {
			return nil, fmt.Errorf("--rules: %w", err)
		}
		all = append(all, queries...)
	}

	for _, path := range f.dashboards {
		text, err := textfile.Read(path, cli.MaxDashboardBytes)
		if err != nil {
			return nil, fmt.Errorf("--dashboard: %w", err)
		}
		queries, err := selectors.DashboardQueries(text, p)
		if err != nil {
			return nil, fmt.Errorf("--dashboard: %s: %w", path, err)
		}
		if len(queries) == 0 {
			all = append(all, compare.Query{Where: path, Skipped: "the dashboard has no PromQL queries"})
		}
		for _, q := range queries {
			query := compare.Query{Where: path + ": " + q.Where, Text: q.Text, Graph: q.Graph}
			if q.Err != nil {
				query.Skipped = "skipped, because " + q.Err.Error()
			}
			all = append(all, query)
		}
	}
	return all, nil
}

func comparedServer(t *cli.Target) (compare.Server, error) {
	client, err := t.Client()
	if err != nil {
		return compare.Server{}, err
	}
	return compare.Server{URL: client.URL, Client: client.HTTP, Tenant: t.Tenant}, nil
}
