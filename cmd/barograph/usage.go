package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/querier/usage"
)

// shortCount is the time below which counts are likely to miss the queries of weekly reports.
const shortCount = 7 * 24 * time.Hour

func usageCommand(app *kingpin.Application) command {
	clause := app.Command("usage", "List the metrics that nobody reads, with rules that drop them.")
	c := &cli.API{Target: new(cli.Target), NoTimeout: true}
	c.Register(clause)
	window := clause.Flag("window", "How far back queries count. No metric is unused until they have been counted for a day, or for a shorter window.").Default("90d").String()
	limit := clause.Flag("limit", "Number of metrics to list. The rules drop all unused ones.").Default("50").Int()
	format := clause.Flag("format", "Output format: table or json.").Default("table").Enum("table", "json")
	return command{clause: clause, run: func(s cli.Streams) error {
		var report usage.Report
		form := url.Values{"window": {*window}, "limit": {strconv.Itoa(*limit)}}
		if err := c.Do(context.Background(), http.MethodPost, usage.Path, form, &report); err != nil {
			return err
		}
		if *format == "json" {
			return cli.PrintJSON(s.Out, report)
		}
		return printUsage(s.Out, &report, time.Now())
	}}
}

func printUsage(w io.Writer, r *usage.Report, now time.Time) error {
	if r.Doubt != "" {
		fmt.Fprintf(w, "No metric can be called unused. %s\n", cli.Escape(r.Doubt))
	} else {
		fmt.Fprintf(w, "%d of %d active series belong to metrics that no rule or dashboard names, and no query has read since %s.\n",
			r.UnusedSeries, r.Series, r.Since.Format(time.RFC3339))
		if now.Sub(r.Since) < shortCount {
			fmt.Fprintln(w, "warning: that is less than a week, so rare queries, and dashboards in Grafana that nobody has opened, are missing.")
		}
	}
	table := cli.AlignColumns(w)
	fmt.Fprintln(table, "\nMETRIC\tSERIES\tSTATUS\tSOURCE\tLAST QUERIED\tREAD BY")
	for _, m := range r.Metrics {
		name, last := m.Name, "-"
		if len(m.Members) > 0 {
			name += "*"
		}
		if !m.LastQueried.IsZero() {
			last = m.LastQueried.Format(time.RFC3339)
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\t%s\t%s\n", cli.Escape(name), m.Series, cli.Escape(string(m.Status)), cli.Escape(strings.Trim(fmt.Sprint(m.Sources), "[]")), last, cli.Escape(readBy(m)))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if more := r.TotalMetrics - len(r.Metrics); more > 0 {
		fmt.Fprintf(w, "and %d more; raise --limit to list them\n", more)
	}
	for _, s := range r.Suggestions {
		where := "at the top level of the configuration"
		if s.Job != "" {
			where = fmt.Sprintf("to the job %q", s.Job)
		}
		fmt.Fprintf(w, "\n# To drop up to %d series, add this %s, after any rules that are there:\n%s", s.Series, where, s.YAML)
	}
	return nil
}

func readBy(m usage.Metric) string {
	var all []string
	for i, r := range []usage.Readers{m.Rules, m.Dashboards, m.Patterns} {
		noun := []string{"rule", "dashboard", "selector"}[i]
		switch {
		case r.Count == 1 && len(r.Names) == 1:
			all = append(all, noun+" "+r.Names[0])
		case r.Count > 0:
			all = append(all, cli.Counted(r.Count, noun))
		}
	}
	if m.Forwarded {
		all = append(all, "remote write")
	}
	if m.New && m.Status != usage.Used && len(all) == 0 {
		return "nothing yet; it is new"
	} else if len(all) == 0 {
		return "-"
	}
	return strings.Join(all, ", ")
}
