package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/scratch"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/ruler/unittest"
)

func rulesTestCommand(group *kingpin.CmdClause) command {
	clause := group.Command("test", "Run unit tests for rules, written in promtool's format.")
	only := clause.Flag("run", "Run only the tests whose names match this regular expression. Can be repeated.").PlaceHolder("REGEXP").Strings()
	features := cli.FeatureFlag(clause)
	files := clause.Arg("file", "Test files.").Required().Strings()
	return command{clause: clause, run: func(s cli.Streams) error { return testRules(s, *files, *only, *features) }}
}

// testRules runs the tests of each file and prints the results as promtool does. It fails if a test fails.
func testRules(s cli.Streams, paths, only, features []string) error {
	o := unittest.Options{
		Open:  func(step time.Duration) (unittest.Store, error) { return scratch.Open(step, features) },
		Rules: rules.Options{Parser: querier.NewParser(features)},
	}
	if len(only) > 0 {
		var err error
		if o.Only, err = regexp.Compile(strings.Join(only, "|")); err != nil {
			return fmt.Errorf("--run: %w", err)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var failed error
	for _, path := range paths {
		fmt.Fprintf(s.Out, "Unit Testing: %s\n", path)
		v := unittest.Run(ctx, path, o)
		for _, w := range v.Warnings {
			fmt.Fprintf(s.Err, "  WARNING: %s\n", w)
		}
		if len(v.Failed) == 0 {
			fmt.Fprintf(s.Out, "  SUCCESS\n\n")
			continue
		}
		failed = cli.ErrSilent
		fmt.Fprintln(s.Err, "  FAILED:")
		for _, err := range v.Failed {
			fmt.Fprintf(s.Err, "%v\n\n", err)
		}
	}
	return failed
}
