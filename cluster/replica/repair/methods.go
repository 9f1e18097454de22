package repair

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// Register registers the methods that the Repairers of other nodes call.
func (r *Repairer) Register(p peers.Peers) {
	for name, serve := range map[string]func(context.Context, placement.NodeID, []byte) ([]byte, error){
		DigestMethod:   func(ctx context.Context, _ placement.NodeID, req []byte) ([]byte, error) { return r.Serve(ctx, req) },
		LostMethod:     r.ServeLost,
		RepairedMethod: r.ServeRepaired,
		checkMethod:    r.serveCheck,
	} {
		p.Handle(rpc.Method{Name: name, Class: rpc.Bulk, MaxMessage: MaxMessage}, rpc.Unary(func(ctx context.Context, from rpc.Identity, req []byte) ([]byte, error) {
			resp, err := serve(ctx, from.Node, req)
			if errors.Is(err, ErrNotWhole) {
				return nil, &rpc.Error{Code: rpc.StaleEpoch, Text: err.Error()}
			}
			return resp, err
		}))
	}
}
