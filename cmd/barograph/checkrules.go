package main

import (
	"fmt"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler/rules"
)

func checkRulesCommand(app *kingpin.Application) command {
	clause := checkCommand(app).Command("rules", "Validate rule files.")
	features, check := cli.FeatureFlag(clause), &selectorCheck{}
	check.register(clause)
	files := clause.Arg("file", "Rule files to check. Use - for standard input. Default: standard input.").Strings()
	return command{clause: clause, run: func(s cli.Streams) error { return checkRuleFiles(s, *files, *features, check) }}
}

// checkRuleFiles prints one line for each problem, and fails if there is any. Duplicate rules are only reported.
func checkRuleFiles(s cli.Streams, paths, features []string, check *selectorCheck) error {
	if len(paths) == 0 {
		paths = []string{cli.Stdin}
	}
	var failed error
	for _, path := range paths {
		groups, err := cli.ReadRuleFile(path, path, rules.Options{Parser: querier.NewParser(features)})
		if err != nil {
			cli.PrintErrors(s, err)
			failed = cli.ErrSilent
			continue
		}
		n := 0
		for _, g := range groups {
			n += len(g.Rules)
		}
		fmt.Fprintf(s.Out, "%s: %d rules found\n", path, n)
		for _, r := range duplicates(groups) {
			fmt.Fprintf(s.Out, "%s: warning: there is more than one rule %s%s\n", path, cli.Escape(r.Name), r.Labels)
		}
		if err := check.run(s, path, selectorsOf(groups)); err != nil {
			return err
		}
	}
	return failed
}

// duplicates returns the rules with the name and labels of an earlier rule in any group: both may write the same
// series.
func duplicates(groups []*rules.Group) (out []*rules.Rule) {
	seen := map[string]int{}
	for _, g := range groups {
		for i := range g.Rules {
			key := g.Rules[i].Name + g.Rules[i].Labels.String()
			if seen[key]++; seen[key] == 2 {
				out = append(out, &g.Rules[i])
			}
		}
	}
	return out
}
