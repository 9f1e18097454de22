package main

import (
	"fmt"
	"io"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

// printActiveRole prints the role of one of two active sites.
func printActiveRole(w io.Writer, c *cluster.StandbyStatus, what, region string) {
	if c.Promoted.IsZero() {
		fmt.Fprintf(w, "This %s is the active secondary of region %s.\n", what, region)
	} else {
		fmt.Fprintf(w, "This %s has been the active primary of region %s since %s%s.\n", what, region, c.Promoted.Format(time.RFC3339), termText(c.Term))
	}

	a := c.Active
	if a.OtherDown != nil {
		fmt.Fprintf(w, "The other site %s.\n", cli.Escape(a.OtherDown.Describe()))
	}
	if a.Notifies {
		fmt.Fprintln(w, "This site sends the notifications.")
	}
	switch {
	case c.BacklogSeconds > 0:
		fmt.Fprintf(w, "It has yet to copy or compare %s of history from the other site.\n", cli.BacklogText(float64(c.BacklogSeconds)))
	case a.Unfilled:
		fmt.Fprintln(w, "It has yet to copy what it has missed from the other site.")
	}
}
