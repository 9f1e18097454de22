package clusterstatus

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
)

func TestStatusOfAStandby(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	text := func(c cluster.StandbyStatus) string {
		var b bytes.Buffer
		require.NoError(t, Print(&b, &cluster.Status{Cluster: "x", Region: "shanghai", Standby: &c}, nil, now))
		return b.String()
	}
	require.Contains(t, text(cluster.StandbyStatus{}), "This cluster is a standby of region shanghai, and has not replicated any samples yet.")
	until := now.Add(-42 * time.Second)
	require.Contains(t, text(cluster.StandbyStatus{Until: until}), "It has its samples up to 2026-01-02T03:03:23Z (42s ago).\n")
	require.Contains(t, text(cluster.StandbyStatus{Until: until, BacklogSeconds: 5400}), "(42s ago), and has yet to copy or compare 1h30m0s of history.\n")
	require.Contains(t, text(cluster.StandbyStatus{Until: until, BacklogSeconds: 365 * 86400}), "compare 365 days of history.\n")
}
