package main

import (
	"context"
	"fmt"
	"time"

	"github.com/alecthomas/kingpin/v2"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/coverage"
)

const selectorTimeout = time.Minute

// selectorCheck warns of selectors that match no series, or that won't after a move from Prometheus.
type selectorCheck struct {
	cli.Target
	// asks is set if --url was given. The default and the environment do not count, so that a check stays offline unless told.
	asks  bool
	since time.Duration
	// reasons has, for each selector that was looked up, why it matches nothing; "" if it does.
	reasons map[string]string
}

func (c *selectorCheck) register(clause *kingpin.CmdClause) {
	c.Register(clause)
	clause.GetFlag("url").IsSetByUser(&c.asks).Help("Also list the selectors that match no series on this node.")
	clause.Flag("since", "With --url, how far back to look for series.").Default("24h").DurationVar(&c.since)
}

func checkDashboardsCommand(app *kingpin.Application) command {
	clause := checkCommand(app).Command("dashboards", "List the selectors of Grafana dashboards that will match no series.")
	features, check := cli.FeatureFlag(clause), &selectorCheck{}
	check.register(clause)
	files := clause.Arg("file", "Dashboard files to check.").Required().Strings()
	return command{clause: clause, run: func(s cli.Streams) (failed error) {
		for _, path := range *files {
			text, err := textfile.Read(path, cli.MaxDashboardBytes)
			if err != nil {
				fmt.Fprintln(s.Err, err)
				failed = cli.ErrSilent
				continue
			}
			uses, skipped, err := selectors.InDashboard(text, querier.NewParser(*features))
			if err != nil {
				fmt.Fprintf(s.Err, "%s: %v\n", path, err)
				failed = cli.ErrSilent
				continue
			}
			fmt.Fprintf(s.Out, "%s: %d selectors found\n", path, len(uses))
			for _, where := range skipped {
				fmt.Fprintf(s.Out, "%s: note: %s: skipped a query that is not PromQL, or depends too much on variables\n", path, cli.Escape(where))
			}
			if err := check.run(s, path, uses); err != nil {
				return err
			}
		}
		return failed
	}}
}

// selectorsOf returns the selectors of rules, except those of the series that these rules write themselves.
func selectorsOf(groups []*rules.Group) (uses []selectors.Use) {
	written := selectors.NewWritten()
	for _, g := range groups {
		for i := range g.Rules {
			written[g.Rules[i].Name] = written[g.Rules[i].Name] || g.Rules[i].Kind == rules.Recording
		}
	}
	for _, g := range groups {
		for i := range g.Rules {
			for _, u := range selectors.In("rule "+g.Rules[i].Name, g.Rules[i].Expr) {
				if !written[u.Metric()] {
					uses = append(uses, u)
				}
			}
		}
	}
	return uses
}

// run prints a warning for each selector that needs one. It fails only if the node can't be asked.
func (c *selectorCheck) run(s cli.Streams, path string, uses []selectors.Use) error {
	for _, u := range uses {
		why := u.Pitfall()
		if c.asks {
			found, err := c.lookUp(u.Selector())
			if err != nil {
				return fmt.Errorf("look up %s on %s: %w", u.Selector(), c.Address(), err)
			}
			if why == "" || found == "" { // A pitfall is the better explanation, unless the series are there.
				why = found
			}
		}
		if why != "" {
			fmt.Fprintf(s.Out, "%s: warning: %s: %s\n", path, cli.Escape(u.Where), cli.Escape(why))
		}
	}
	return nil
}

// lookUp says why a selector matches no series, or returns "".
func (c *selectorCheck) lookUp(selector string) (string, error) {
	if why, ok := c.reasons[selector]; ok {
		return why, nil
	}
	client, err := c.Client()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), selectorTimeout)
	defer cancel()
	now, why := time.Now(), ""
	var found []model.LabelSet
	_, err = client.Caller(coverage.PartialQuery, httpretry.Once()).Query(ctx, func(api v1.API) (warnings v1.Warnings, err error) {
		found, warnings, _, err = api.Series(ctx, []string{selector}, now.Add(-c.since), now, v1.WithLimit(1))
		return warnings, err
	})
	if err != nil {
		return "", err
	}
	if len(found) == 0 {
		why = selector + " matches no series."
		for _, reason := range cli.EmptyReasons(ctx, client, selector, v1.Range{Start: now, End: now}) {
			why += " " + reason
		}
	}
	if c.reasons == nil {
		c.reasons = map[string]string{}
	}
	c.reasons[selector] = why
	return why, nil
}
