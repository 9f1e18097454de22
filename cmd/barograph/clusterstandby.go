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
)

// standaloneError means that a node has no cluster.
type standaloneError struct{ url string }

// Error names the node, and the reason.
func (e *standaloneError) Error() string {
	return fmt.Sprintf("the node at %s is not in a cluster: it was started without --cluster.name", e.url)
}

// status requests the status of the cluster, or that of a single node to which a cluster command applies: one that is a standby,
// or whose upgrade is not finalized.
func (c *clusterClient) status(ctx context.Context, st *cluster.Status) error {
	err := c.do(ctx, http.MethodGet, "cluster/status", nil, st)
	if alone := (*standaloneError)(nil); !errors.As(err, &alone) {
		return err
	}
	if c.do(ctx, http.MethodGet, "status/nodes", nil, st) == nil && (st.Standby != nil || st.Upgrade != nil && !st.Upgrade.Finalized) {
		return nil
	}
	return err
}

// printStandby prints what a copy follows, and how far it is.
func printStandby(w io.Writer, s *cluster.Status, now time.Time) {
	c := s.Standby
	what, region := "cluster", escape(cmp.Or(c.Region, s.Region))
	if s.Cluster == "" {
		what = "node"
	}
	if !c.Promoted.IsZero() {
		fmt.Fprintf(w, "This %s was a standby of region %s. It was promoted at %s.\n", what, region, c.Promoted.Format(time.RFC3339))
		return
	}
	from := ""
	if len(c.Follows) > 0 {
		from = " (" + escape(strings.Join(c.Follows, ", ")) + ")"
	}
	if c.Until.IsZero() {
		fmt.Fprintf(w, "This %s is a standby of region %s%s, and has no samples of it yet. If this persists, see its log for the reason.\n", what, region, from)
		return
	}
	older := ""
	if c.BacklogSeconds > 0 {
		older = fmt.Sprintf(", and still has to read %s of older ones", backlogText(float64(c.BacklogSeconds)))
	}
	fmt.Fprintf(w, "This %s is a standby of region %s%s. It has its samples up to %s (%s ago)%s.\n",
		what, region, from, c.Until.Format(time.RFC3339), since(c.Until, now), older)
}
