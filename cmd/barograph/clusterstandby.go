package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/ingest/standby"
)

// status requests the status of the cluster, or that of a standalone node.
func (c *clusterClient) status(ctx context.Context, st *cluster.Status) error {
	err := c.Do(ctx, http.MethodGet, "cluster/status", nil, st)
	if alone := (*cli.StandaloneError)(nil); !errors.As(err, &alone) {
		return err
	}
	if c.Do(ctx, http.MethodGet, "status/nodes", nil, st) == nil {
		return nil
	}
	return err
}

// printStandby prints the role of a site with barograph.follow, and what it knows of the others.
func printStandby(w io.Writer, s *cluster.Status, now time.Time) {
	c := s.Standby
	printRole(w, s, now)
	for _, other := range c.Sites {
		fmt.Fprintf(w, "The site at %s is %s.\n", cli.Escape(other.URL), roleText(other))
	}
	if line := phaseText(c); line != "" {
		fmt.Fprintln(w, line)
	} else if c.Error != "" && c.PrimaryDown == nil && (c.Active == nil || c.Active.OtherDown == nil) {
		fmt.Fprintf(w, "The other site cannot be read: %s\n", cli.Escape(c.Error))
	}
	if c.Abandoned != "" {
		fmt.Fprintf(w, "The last switch was abandoned, because %s.\n", cli.Escape(c.Abandoned))
	}
	for _, advice := range c.Advice {
		fmt.Fprintln(w, cli.Escape(advice))
	}
}

func roleText(other sitestatus.OtherSite) string {
	switch {
	case other.Drill:
		return "in a drill"
	case other.Primary && other.Active:
		return "the active primary" + termText(other.Term)
	case other.Active:
		return "an active secondary"
	case other.Primary:
		return "a primary" + termText(other.Term)
	}
	return "a standby"
}

func termText(term uint64) string {
	if term == 0 {
		return ""
	}
	return fmt.Sprintf(" (term %d)", term)
}

func printRole(w io.Writer, s *cluster.Status, now time.Time) {
	c := s.Standby
	what, region := "cluster", cli.Escape(cmp.Or(c.Region, s.Region))
	if s.Cluster == "" {
		what = "node"
	}
	if c.Active != nil {
		printActiveRole(w, c, what, region)
		return
	}
	if down := c.PrimaryDown; down != nil && down.Rejects {
		fmt.Fprintf(w, "The primary %s.\n", cli.Escape(down.Describe()))
	} else if down != nil {
		fmt.Fprintf(w, "The primary %s. If it is lost, run `barograph cluster promote` with the same --url.\n", cli.Escape(c.PrimaryDown.Describe()))
	}
	if !c.Promoted.IsZero() {
		fmt.Fprintf(w, "This %s has been a primary of region %s since %s%s.\n", what, region, c.Promoted.Format(time.RFC3339), termText(c.Term))
		return
	}
	from := ""
	if len(c.Follows) > 0 {
		from = " (" + cli.Escape(strings.Join(c.Follows, ", ")) + ")"
	}
	if c.Until.IsZero() && (c.Unmerged || c.Phase == string(standby.HandingOver)) {
		fmt.Fprintf(w, "This %s was a primary of region %s%s, and keeps all of its samples.\n", what, region, from)
		return
	}
	if c.Until.IsZero() {
		fmt.Fprintf(w, "This %s is a standby of region %s%s, and has not replicated any samples yet. If this persists, see its log for the reason.\n", what, region, from)
		return
	}
	older := ""
	if c.BacklogSeconds > 0 {
		older = fmt.Sprintf(", and has yet to copy or compare %s of history", cli.BacklogText(float64(c.BacklogSeconds)))
	}
	fmt.Fprintf(w, "This %s is a standby of region %s%s. It has its samples up to %s (%s ago)%s.\n",
		what, region, from, c.Until.Format(time.RFC3339), since(c.Until, now), older)
}
