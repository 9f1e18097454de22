package main

import (
	"fmt"
	"net/url"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/ruler/alertmanager"
)

func checkAlertmanagerCommand(app *kingpin.Application) command {
	clause := checkCommand(app).Command("alertmanager", "Validate configuration files of the built-in Alertmanager, and their templates.")
	files := clause.Arg("file", "Files in the format of alertmanager.yml. Use - for standard input.").Required().Strings()
	return command{clause: clause, run: func(s streams) (failed error) {
		for _, path := range *files {
			if path == stdin {
				path = "-"
			}
			c, err := alertmanager.Load(alertmanager.Options{File: path, ExternalURL: &url.URL{}})
			if err != nil {
				printErrors(s, err)
				failed = errSilent
				continue
			}
			routes, receivers, inhibitRules := c.Counts()
			fmt.Fprintf(s.out, "%s: the configuration is valid, with %s, %s and %s\n", path,
				counted(routes, "route"), counted(receivers, "receiver"), counted(inhibitRules, "inhibition rule"))
			for _, w := range c.Warnings {
				fmt.Fprintf(s.out, "%s: warning: %s\n", path, escape(w))
			}
		}
		return failed
	}}
}
