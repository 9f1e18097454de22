package main

import (
	"fmt"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

func checkRulesCommand(app *kingpin.Application) command {
	clause := checkCommand(app).Command("rules", "Validate rule files.")
	features, check := featureFlag(clause), &selectorCheck{}
	check.register(clause)
	files := clause.Arg("file", "Rule files to check. Use - for standard input. Default: standard input.").Strings()
	return command{clause: clause, run: func(s streams) error { return checkRuleFiles(s, *files, *features, check) }}
}

// featureFlag defines the flag --enable-feature for commands that read rules as a node does.
func featureFlag(clause *kingpin.CmdClause) *[]string {
	return clause.Flag("enable-feature", "Comma-separated feature flags that are enabled on the nodes. Can be repeated.").
		PlaceHolder("LIST").Strings()
}

// checkRuleFiles prints one line for each problem, and fails if there is any. Duplicate rules are only reported.
func checkRuleFiles(s streams, paths, features []string, check *selectorCheck) error {
	if len(paths) == 0 {
		paths = []string{stdin}
	}
	var failed error
	for _, path := range paths {
		groups, err := readRuleFile(path, path, rules.Options{Parser: querier.NewParser(features)})
		if err != nil {
			printErrors(s, err)
			failed = errSilent
			continue
		}
		n := 0
		for _, g := range groups {
			n += len(g.Rules)
		}
		fmt.Fprintf(s.out, "%s: %d rules found\n", path, n)
		for _, r := range duplicates(groups) {
			fmt.Fprintf(s.out, "%s: warning: there is more than one rule %s%s\n", path, escape(r.Name), r.Labels)
		}
		if err := check.run(s, path, selectorsOf(groups)); err != nil {
			return err
		}
	}
	return failed
}

// printErrors prints one line for each of the errors that are joined in err.
func printErrors(s streams, err error) {
	for _, e := range yamlfile.List(err) {
		fmt.Fprintln(s.err, e)
	}
}

// readRuleFile reads the groups of a file into a namespace.
func readRuleFile(path, namespace string, o rules.Options) ([]*rules.Group, error) {
	texts, err := rules.ReadFile(path, o)
	if err != nil {
		return nil, err
	}
	return parseGroups(namespace, texts, o)
}

func parseGroups(namespace string, texts []rules.Text, o rules.Options) (groups []*rules.Group, err error) {
	groups = make([]*rules.Group, len(texts))
	for i, t := range texts {
		if groups[i], err = rules.Parse(namespace, t, o); err != nil {
			return nil, err
		}
	}
	return groups, nil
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
