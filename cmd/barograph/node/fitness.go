package node

import (
	"context"
	"net/http"
	"os"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/fitness"
)

// lastWordsTimeout limits how long an alarm or a log message may delay an exit.
const lastWordsTimeout = 10 * time.Second

func (n *Node) newFitness() {
	n.fitness = fitness.NewMonitor(fitness.Options{
		Disk: n.disk, Dir: n.cfg.Storage.Path, Full: n.monitor.DiskFull,
		ExitAfter: n.cfg.Cluster.DiskStallTimeout.Or(fitness.DefaultExitAfter), Exit: n.exitStalled, Registerer: n.registry,
	})
}

func (n *Node) shareFitness(c *cluster.Cluster) error {
	return n.fitness.Join(fitness.Cluster{
		Peers: c, Raft: c.Group(), Yielding: c.Links().Yielding,
	})
}

// runFitness watches the disk from before the storage is opened until it is closed.
func (s *stack) runFitness(c *scope) error {
	c.run(func(ctx context.Context) error {
		s.fitness.Run(ctx)
		return nil
	})
	return nil
}

// sendAlarms sends the alarms that are due, because the process may be about to end.
func (n *Node) sendAlarms() {
	if n.alertmanager == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lastWordsTimeout)
	defer cancel()
	n.alertmanager.SendAlarms(ctx)
}

func (n *Node) exitStalled(cause error) {
	n.exit(cause, func() {
		n.logger.Error("Exiting, since the other nodes can do without this one; see --cluster.disk-stall-timeout", "err", cause)
	})
}

func (n *Node) exitReplaced(cause error) {
	n.exit(cause, func() { n.logger.Error("Exiting, since the data directory was replaced or deleted", "err", cause) })
}

// exit ends the process without a shutdown, which needs the disk.
func (n *Node) exit(cause error, log func()) {
	n.sendAlarms()

	logged := make(chan struct{})
	go func() { // The log may be on the stalled disk.
		defer close(logged)
		log()
	}()
	select {
	case <-logged:
	case <-time.After(lastWordsTimeout):
	}

	if n.cfg.exit == nil {
		os.Exit(1)
	}
	n.cfg.exit(cause)
}

// shedConnections makes the clients of a withdrawn node reconnect. Most load balancers move only new connections to other nodes.
func (n *Node) shedConnections(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.fitness.Withdrawn() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}
