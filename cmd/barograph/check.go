package main

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/storage/yamlfile"
)

func checkConfigCommand(app *kingpin.Application) command {
	clause := checkCommand(app).Command("config", "Validate configuration files, and list the keys that have no effect.")
	features := featureFlag(clause)
	web := clause.Flag("web.config.file", "Also validate this web configuration file, and check that it can be combined with the others.").PlaceHolder("FILE").String()
	own := clause.Flag("config.barograph-file", "Take the barograph section from this file.").PlaceHolder("FILE").String()
	files := clause.Arg("file", "Configuration files to check. Use - for standard input.").Required().Strings()
	return command{clause: clause, run: func(s streams) error { return checkConfigs(s, *files, *features, *web, *own) }}
}

// checkCommand returns the parent of the check commands, and defines it at the first call.
func checkCommand(app *kingpin.Application) *kingpin.CmdClause {
	if c := app.GetCommand("check"); c != nil {
		return c
	}
	return app.Command("check", "Validate configuration files, rule files and dashboards.")
}

// checkConfigs prints one line for each problem, and fails if there is any.
func checkConfigs(s streams, paths, features []string, web, own string) error {
	var failed error
	for _, path := range paths {
		if err := checkConfig(s, path, features, web, own); err != nil {
			printErrors(s, err)
			failed = errSilent
		}
	}
	return failed
}

// checkConfig checks a file as a node does. Like promtool it also checks the files that it names, which may still
// change.
func checkConfig(s streams, path string, features []string, web, own string) error {
	switch path {
	case "":
		return errors.New("barograph: the name of the configuration file is empty")
	case stdin:
		path = "-" // File names in it are relative to the current directory.
	}
	f, err := config.CheckFile(path, own, features)
	if unread := (*fs.PathError)(nil); errors.As(err, &unread) && unread.Path == path {
		return fmt.Errorf("%s: %w", path, unread.Err) // without the flag of serve, which the error names
	} else if err != nil {
		return err
	}
	if err := f.CheckWebConfig(web); err != nil {
		return err
	}
	warnings, err := f.CheckNamed()
	if err != nil {
		return yamlfile.In(path, err)
	}
	fmt.Fprintf(s.out, "%s: the configuration is valid\n", path)
	for _, w := range append(warnings, problems.MuteWarnings(f)...) {
		fmt.Fprintf(s.out, "%s: warning: %s\n", path, escape(w))
	}
	for _, key := range f.Unused() {
		fmt.Fprintf(s.out, "%s: note: %s is accepted, but has no effect in this version\n", path, key)
	}
	settings := f.RuleSettings()
	for _, file := range settings.Files {
		groups, err := parseGroups(file.Path, file.Groups, settings.Rules)
		if err != nil {
			return err
		}
		if err := new(selectorCheck).run(s, file.Path, selectorsOf(groups)); err != nil {
			return err
		}
	}
	return nil
}
