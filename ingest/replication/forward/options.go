package forward

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
)

// Method is the name of the RPC method that Server.Serve implements.
const Method = "ingest.forward"

// Placements provides the placement with which this node coordinates writes.
type Placements interface {
	// Placement returns nil before there is one.
	Placement() *placement.Placement
	// CatchUp fetches the placement of an epoch from a node that knows it, and reports whether Placement has it now.
	CatchUp(ctx context.Context, from placement.NodeID, epoch uint64) bool
}

// Options of a Forwarder. Only Allowance and Registerer are optional.
type Options struct {
	Self       placement.NodeID
	Placements Placements
	// Call passes a request to Server.Serve on a node, and returns the response. That may be this node, if it has just become
	// a replica. Call must not keep the request.
	Call func(ctx context.Context, to placement.NodeID, request []byte) ([]byte, error)
	// Healthy reports whether a node is alive, sends heartbeats and can store samples.
	Healthy func(placement.NodeID) bool
	// Allowance returns how much longer than usual a coordinator may take, because this node is slow too.
	Allowance  func() time.Duration
	Registerer prometheus.Registerer
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	if o.Self == (placement.NodeID{}) || o.Placements == nil || o.Call == nil || o.Healthy == nil {
		return errors.New("the forwarder needs the node's ID, its placement, and ways to call and check other nodes")
	}
	return nil
}

// ServerOptions are the options of a Server. Only Registerer is optional.
type ServerOptions struct {
	Placements Placements
	// Coordinate writes a forwarded batch: see ingest.Writer.Coordinate.
	Coordinate func(context.Context, *ingest.Batch) (ingest.Result, error)
	// Reserve charges memory to the node's limit on writes in progress, until release is called. It must fail rather
	// than wait: the memory may be held by writes that are waiting for the sender.
	Reserve func(bytes int64) (release func(), err error)
	// Gaps returns the gaps of the replicas for which this node has hints.
	Gaps       func() []placement.Gap
	Registerer prometheus.Registerer
}
