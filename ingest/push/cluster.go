package push

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/expose"
	"github.com/barograph-db/barograph/ingest/push/internal/forward"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/ingest/share/lists"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// groupsMethod asks a node for the metrics or the list of its groups.
	groupsMethod = "push.Part"
	// groupsTimeout is the timeout for a live node, which may have to load millions of series.
	groupsTimeout = time.Minute
	// transferInterval is the time between two attempts to transfer a group to the cluster.
	transferInterval = 10 * time.Second
)

// Cluster is the cluster half of a Gateway. It forwards each push to the owner of its group, replicates the lists of series,
// and collects the groups of all nodes.
type Cluster struct {
	peers   peers.Peers
	sharing *share.Sharing
	lists   replicatedLists
	router  *forward.Router
	gateway atomic.Pointer[Gateway] // nil until the node accepts pushes
}

// NewCluster registers the methods for other nodes. They fail until Accept is called. isolated reports whether writes would reach only
// this node, and so miss their quorum.
func NewCluster(p peers.Peers, sharing *share.Sharing, state *lists.State, isolated func() bool) *Cluster {
	c := &Cluster{peers: p, sharing: sharing, lists: newReplicatedLists(p, state), router: forward.NewRouter(p, sharing, isolated)}
	p.Handle(rpc.Method{Name: groupsMethod, Class: rpc.Bulk}, c.serveGroups)
	p.Handle(rpc.Method{Name: browseMethod, Class: rpc.Bulk, MaxMessage: maxPageBytes}, peers.ServeJSON(c.serveBrowse))
	return c
}

// Configure sets the options with which a Gateway takes part in the cluster.
func (c *Cluster) Configure(opts *Options) {
	opts.Lists = c.lists
	opts.clusterMaxBytes, opts.catchUp, opts.replace = lists.RaisedMaxBytes, c.lists.catchUp, c.lists.replace
	opts.Mine, opts.Confirm, opts.otherParts = c.sharing.OwnsGroup, c.sharing.Fence().Confirm, c.otherGroups

	// A job that this node lacks may still scrape the push port from another node.
	if isGoneHere := opts.JobIsGone; isGoneHere != nil {
		opts.JobIsGone = func() bool { return c.sharing.HasAllJobs() && isGoneHere() }
	}
}

// Lists returns the replicated lists of series.
func (c *Cluster) Lists() grouping.Lists { return c.lists }

// Accept gives g this node's share of the groups, and returns the handler for the pushes of clients.
func (c *Cluster) Accept(g *Gateway) http.Handler {
	c.gateway.Store(g)
	c.router.Accept(forward.Gateway{Handler: Detached(g), Intake: g.opts.Intake, GroupHash: g.groupHash, DecodeScope: g.scopes.decode})
	c.sharing.KeepGroups()
	return c.router
}

// groupHash implements forward.Gateway.GroupHash.
func (g *Gateway) groupHash(r *http.Request) (uint64, bool) {
	key, err := g.groupOf(r.URL.Path, scope.Of(r.Context()))
	return key.Hash(), err == nil
}

// Transfer moves the groups that the node had while it was standalone to the cluster. It retries until ctx ends.
func (c *Cluster) Transfer(ctx context.Context, file *grouping.File) {
	for g, list := range file.All() {
		for {
			var err error
			if c.lists.Get(g) == nil { // Otherwise the cluster has a newer list.
				err = c.lists.Put(ctx, g, list)
			}
			if err == nil {
				err = file.Put(ctx, g, nil)
			}
			if err == nil {
				break
			}
			c.gateway.Load().opts.Logger.Warn("Could not transfer a pushed group of this node to the cluster; retrying", "group", g, "err", err)
			if !backoff.Sleep(ctx, transferInterval) {
				return
			}
		}
	}
}

// checkMajority returns an error if the living nodes may not have all groups. Only a majority takes over those of dead nodes.
func (c *Cluster) checkMajority() error {
	if !c.peers.IsMajority(c.peers.Alive) {
		return errors.New("most nodes are down, so their pushed groups are unknown")
	}
	return nil
}

// otherGroups returns the result of Gateway.writePart on each of the other keepers.
func (c *Cluster) otherGroups(ctx context.Context, listing Listing) (parts []*expose.Spool, err error) {
	if err := c.checkMajority(); err != nil {
		return nil, err
	}
	for _, r := range peers.AskAll(ctx, share.OtherIDs(c.sharing.Keepers(), c.peers.Self()), func(ctx context.Context, id placement.NodeID) (*expose.Spool, error) {
		return c.fetchGroups(ctx, id, listing)
	}) {
		if r.Value != nil {
			parts = append(parts, r.Value)
		}
		if r.Err != nil {
			err = errors.Join(err, fmt.Errorf("the pushed groups of node %s: %w", r.Node, r.Err))
		}
	}
	return parts, err
}

func (c *Cluster) fetchGroups(ctx context.Context, from placement.NodeID, listing Listing) (*expose.Spool, error) {
	ctx, cancel := forward.WhileAlive(ctx, c.peers, from, groupsTimeout)
	defer cancel()
	stream, err := c.peers.Open(ctx, from, groupsMethod)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	if err := errors.Join(stream.Send(append([]byte{byte(listing)}, grouping.EncodeScope(scope.Of(ctx))...)), stream.CloseSend()); err != nil {
		return nil, err
	}
	part := expose.NewSpool(taker(ctx))
	_, err = io.Copy(part, forward.NewReader(stream))
	return part, err
}

func (c *Cluster) serveGroups(ctx context.Context, _ rpc.Identity, stream rpc.Stream) error {
	g := c.gateway.Load()
	if g == nil {
		return forward.ErrNotAccepting
	}
	request, err := stream.Recv(nil) // The Listing, and then the user's scope, if any.
	if err != nil {
		return err
	}
	if len(request) == 0 {
		return &rpc.Error{Code: rpc.Invalid, Text: "the request is empty"}
	}
	s, err := g.scopes.decode(request[1:])
	if err != nil {
		return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	ctx, release := g.accounted(ctx)
	defer release()
	return g.writePart(onBehalfOf(ctx, s), forward.Writer{Stream: stream}, Listing(request[0]))
}
