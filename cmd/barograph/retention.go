package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

func retentionCommands(app *kingpin.Application) []command {
	parent := app.Command("retention", "Show or confirm the rules of retention by selector.")
	status, confirm := parent.Command("status", "Show the retention rules in force, and those that are pending."),
		parent.Command("confirm", "Apply the pending retention rules now. This deletes samples.")
	c := &cli.API{Target: new(cli.Target)}
	c.Register(status)
	c.Register(confirm)
	id := confirm.Arg("id", "ID of the pending rules, as barograph retention status shows it.").Required().String()
	show := func(s cli.Streams, method, path string, form url.Values) error {
		var now retentionrules.Status
		if err := c.Do(context.Background(), method, path, form, &now); err != nil {
			return err
		}
		printRetentionStatus(s.Out, now)
		return nil
	}
	return []command{
		{clause: status, run: func(s cli.Streams) error { return show(s, http.MethodGet, retentionrules.StatusPath, nil) }},
		{clause: confirm, run: func(s cli.Streams) error {
			return show(s, http.MethodPost, retentionrules.ConfirmPath, url.Values{"id": {*id}})
		}},
	}
}

func printRetentionStatus(w io.Writer, s retentionrules.Status) {
	fmt.Fprintln(w, "In force:")
	cli.PrintRetentionRules(w, s.Rules, s.General)
	if p := s.Pending; p != nil {
		fmt.Fprintf(w, "Pending for another %s, with the ID %s:\n", p.Remaining, cli.Escape(p.ID))
		cli.PrintRetentionRules(w, p.Rules, s.General)
		if len(p.WaitsFor) > 0 {
			fmt.Fprintf(w, "The wait begins when these nodes are back, and have the rules too: %s\n", cli.Escape(strings.Join(p.WaitsFor, ", ")))
		}
	}
	if len(s.Differing) > 0 {
		fmt.Fprintf(w, "warning: these nodes have other rules, so nothing changes: %s\n", cli.Escape(strings.Join(s.Differing, ", ")))
	}
}
