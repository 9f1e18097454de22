package main

import (
	"fmt"
	"net/url"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/ruler/alertmanager"
)

func checkAlertmanagerCommand(app *kingpin.Application) command {
	clause := checkCommand(app).Command("alertmanager", "Validate configuration files of the built-in Alertmanager, and their templates.")
	files := clause.Arg("file", "Files in the format of alertmanager.yml. Use - for standard input.").Required().Strings()
	return command{clause: clause, run: func(s cli.Streams) (failed error) {
		for _, path := range *files {
			if path == cli.Stdin {
				path = "-"
			}
			c, err := alertmanager.Load(alertmanager.Options{File: path, ExternalURL: &url.URL{}})
			if err != nil {
				cli.PrintErrors(s, err)
				failed = cli.ErrSilent
				continue
			}
			routes, receivers, inhibitRules := c.Counts()
			fmt.Fprintf(s.Out, "%s: the configuration is valid, with %s, %s and %s\n", path,
				cli.Counted(routes, "route"), cli.Counted(receivers, "receiver"), cli.Counted(inhibitRules, "inhibition rule"))
			for _, w := range c.Warnings {
				fmt.Fprintf(s.Out, "%s: warning: %s\n", path, cli.Escape(w))
			}
		}
		return failed
	}}
}
