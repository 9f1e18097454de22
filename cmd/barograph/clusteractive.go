package main

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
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
		fmt.Fprintf(w, "The other site %s.\n", escape(a.OtherDown.Describe()))
	}
	if a.Notifies {
		fmt.Fprintln(w, "This site sends the notifications.")
	}
	switch {
	case c.BacklogSeconds > 0:
		fmt.Fprintf(w, "It has yet to copy or compare %s of history from the other site.\n", backlogText(float64(c.BacklogSeconds)))
	case a.Unfilled:
		fmt.Fprintln(w, "It has yet to copy what it has missed from the other site.")
	}
}

// siteWatcher notes whether a response comes from one of two active sites.
type siteWatcher struct {
	next   http.RoundTripper
	active *atomic.Bool
}

// RoundTrip implements http.RoundTripper.
func (w siteWatcher) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := w.next.RoundTrip(req)
	if err == nil && resp.Header.Get(server.SiteHeader) == server.ActiveSite {
		w.active.Store(true)
	}
	return resp, err
}

// remindOfOtherSite is called by the commands that write old samples.
func (t *target) remindOfOtherSite(s streams) {
	if t.activeSite != nil && t.activeSite.Load() {
		fmt.Fprintf(s.err, "barograph: note: %s is one of two active sites, which do not copy imported samples from each other; "+
			"run the same command with the --url of the other site\n", t.address())
	}
}
