package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A waiting node logs what it waits for, and shows it in its status, until the wait is over. Nodes with different
// values of --cluster.region are reported.
func TestNodesReportWhatTheyWaitFor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log logged
		f := newFleet(t)
		f.edit = func(o *cluster.Options) {
			o.BootstrapExpect = 2
			if o.Node.ID == nodeID(1) {
				o.Logger = log.logger()
			} else {
				o.Region = "elsewhere"
			}
		}
		n := f.start(1, 2)
		waited := make(chan error, 1)
		go func() { waited <- n.Wait(t.Context()) }()
		time.Sleep(12 * time.Second)
		require.Contains(t, n.Status().Waits, "none answers at the addresses of --cluster.join (")
		require.Positive(t, log.count("This node is not ready yet"))
		require.Positive(t, log.count("none answers at the addresses of --cluster.join ("))
		f.start(2, 1)
		require.NoError(t, <-waited)
		require.Empty(t, n.Status().Waits)
		f.eventually(20*time.Second, "the region of the other node is known", func() bool { return n.Status().Nodes[1].Region == "elsewhere" })
		time.Sleep(2 * time.Second)
		require.Positive(t, log.count("have different --cluster.region values"))
	})
}
