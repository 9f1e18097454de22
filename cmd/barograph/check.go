package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

func checkConfigCommand(app *kingpin.Application) command {
	clause := checkCommand(app).Command("config", "Validate configuration files, and list the keys that have no effect.")
	c := &configCheck{features: cli.FeatureFlag(clause)}
	c.selectors.register(clause)
	clause.GetFlag("url").Help("Also say what an upgrade of this node needs, preview the retention and its rules on its cluster, and list the selectors of rules that match no series there.")
	clause.Flag("storage.retention", "The flag with which the nodes are started, which limits barograph.retention.rules.").PlaceHolder("TIME").SetValue(&c.flags.Storage.Retention)
	c.web = clause.Flag("web.config.file", "Also validate this web configuration file and its certificates, and check that it can be combined with the others.").PlaceHolder("FILE").String()
	c.own = clause.Flag("config.barograph-file", "Take the barograph section from this file.").PlaceHolder("FILE").String()
	files := clause.Arg("file", "Configuration files to check. Use - for standard input.").Required().Strings()
	return command{clause: clause, run: func(s cli.Streams) error { return c.files(s, *files) }}
}

// configCheck has the flags of check config.
type configCheck struct {
	features  *[]string
	web, own  *string
	flags     config.Flags
	selectors selectorCheck
}

// checkCommand returns the parent of the check commands, and defines it at the first call.
func checkCommand(app *kingpin.Application) *kingpin.CmdClause {
	if c := app.GetCommand("check"); c != nil {
		return c
	}
	return app.Command("check", "Validate configuration files, rule files and dashboards.")
}

// files prints one line for each problem, and fails if there is any.
func (c *configCheck) files(s cli.Streams, paths []string) error {
	var failed error
	for _, path := range paths {
		if err := c.file(s, path); err != nil {
			cli.PrintErrors(s, err)
			failed = cli.ErrSilent
		}
	}
	return failed
}

// file checks a file as a node does. Like promtool it also checks the files that it names, which may still
// change.
func (c *configCheck) file(s cli.Streams, path string) (err error) {
	switch path {
	case "":
		return errors.New("barograph: the name of the configuration file is empty")
	case cli.Stdin:
		path = "-" // File names in it are relative to the current directory.
	}
	defer yamlfile.Recover(path, &err)

	f, err := config.CheckFile(path, *c.own, *c.features)
	if unread := (*fs.PathError)(nil); errors.As(err, &unread) && unread.Path == path {
		return fmt.Errorf("%s: %w", path, unread.Err) // without the flag of serve, which the error names
	} else if err != nil {
		return err
	}
	if err := f.CheckWebConfig(*c.web); err != nil {
		return err
	}
	warnings, err := f.CheckNamed()
	if err != nil {
		return yamlfile.In(path, err)
	}
	if err := c.retention(s, path, f); err != nil {
		return err
	}
	if dir := f.DashboardFolder(); dir != "" { // It may be mounted only where the node runs.
		if _, err := os.ReadDir(dir); err != nil {
			warnings = append(warnings, "barograph.ui.dashboards: "+err.Error())
		}
	}
	fmt.Fprintf(s.Out, "%s: the configuration is valid\n", path)
	for _, w := range append(warnings, problems.MuteWarnings(f)...) {
		fmt.Fprintf(s.Out, "%s: warning: %s\n", path, cli.Escape(w))
	}
	for _, key := range f.Unused() {
		fmt.Fprintf(s.Out, "%s: note: %s is accepted, but has no effect in this version\n", path, key)
	}
	if err := c.access(s, path, f); err != nil {
		return err
	}
	settings := f.RuleSettings()
	for _, file := range settings.Files {
		groups, err := cli.ParseRuleGroups(file.Path, file.Groups, settings.Rules)
		if err != nil {
			return err
		}
		uses := selectorsOf(groups)
		if err := c.selectors.run(s, file.Path, uses); err != nil {
			return err
		}
		for _, u := range uses {
			if rule := relabeling.DropsName(f.ReceiveRules(), u.Metric()); rule != relabeling.Kept && u.Metric() != "" {
				fmt.Fprintf(s.Out, "%s: warning: %s: rule %d of receive_relabel_configs drops %s, unless it is scraped\n", file.Path, cli.Escape(u.Where), rule+1, cli.Escape(u.Metric()))
			}
		}
	}
	return nil
}

// retention checks the general retention, which the nodes may get from a flag, and the retention rules, and previews both.
func (c *configCheck) retention(s cli.Streams, path string, f *config.File) error {
	settings := c.flags.RetentionSettings(f)
	if size := settings.Size.Winner; settings.SizeLacksUnit {
		fmt.Fprintf(s.Out, "%s: warning: %s is %d without a unit, such as GB, so a node does not apply it\n", path, size.Name, int64(size.Value.Bytes))
	}

	longest, given := settings.WithDefaults().Longest(), c.flags.Storage.Retention.Raw != 0
	if !c.selectors.asks {
		err := f.CheckRetentionRules(longest)
		if err != nil && !given {
			fmt.Fprintf(s.Err, "%s: note: if the nodes are started with --storage.retention, give it to this command too\n", path)
		} else if err == nil && len(f.RetentionRules()) > 0 {
			fmt.Fprintf(s.Out, "%s: note: add --url to see what the retention rules would delete\n", path)
		}
		return err
	}
	preview, err := previewRetention(&c.selectors.Target, f.RetentionRules())
	if err != nil {
		return err
	}
	inForce, err := retentionInForce(&c.selectors.Target)
	if err != nil {
		return err
	}
	if warning := shorterRetention(inForce, &settings); warning != "" {
		fmt.Fprintf(s.Out, "%s: warning: %s\n", path, warning)
	}

	if !given {
		longest = max(longest, time.Duration(preview.General))
	}
	if err = f.CheckRetentionRules(longest); err == nil {
		preview.General = model.Duration(retention.Longest(inForce.Times, &settings))
		printPreview(s.Out, path, preview)
	}
	return err
}
