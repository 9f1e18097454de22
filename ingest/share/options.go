package share

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

// Options of a Sharing. All but Fit and Registerer are required.
type Options struct {
	Peers peers.Peers
	// Lists has the series of the pushed groups.
	Lists *lists.State
	// MaxScrapers returns how many nodes discover and scrape the targets of a job; 0 is all.
	MaxScrapers func() int
	// Fit reports whether a node can store samples. By default all can.
	Fit func(placement.NodeID) bool

	Logger     *slog.Logger
	Registerer prometheus.Registerer
}
