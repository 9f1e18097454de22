package forward

import (
	"context"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// Register registers the method that the Forwarders of other nodes call. It returns Options.Call for the Forwarder of this node.
func (s *Server) Register(p peers.Peers) func(context.Context, placement.NodeID, []byte) ([]byte, error) {
	p.Handle(rpc.Method{Name: Method, MaxMessage: MaxMessage}, rpc.Unary(func(ctx context.Context, from rpc.Identity, req []byte) ([]byte, error) {
		return s.Serve(ctx, from.Node, req)
	}))
	return func(ctx context.Context, to placement.NodeID, req []byte) ([]byte, error) {
		if to == p.Self() {
			return s.Serve(ctx, to, req)
		}
		return p.Call(ctx, to, Method, req)
	}
}
