package cluster

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	inquiryTime  = 3 * time.Second
	maxInquiries = 8
)

// Remembered is what the data directory of a member knows about its cluster.
type Remembered struct {
	self   placement.NodeID
	agreed agreed
	peers  []rpc.Peer
}

// Remember reads a data directory, and changes nothing. It returns false unless that has been in a cluster with other nodes.
func Remember(fs vfs.FS, dir string) (r Remembered, ok bool) {
	read := func(name string, maxBytes int64) []byte {
		data, _ := durable.Read(fs, fs.PathJoin(dir, name), maxBytes) // Without the file, decoding fails.
		return data
	}

	var err error
	if r.self, err = placement.ParseNodeID(strings.TrimSpace(string(read(identityFile, maxIdentity)))); err != nil {
		return r, false
	}
	if r.agreed, err = decodePlacementFile(read(placementFile, maxPlacementFileBytes)); err != nil || r.agreed.placement == nil {
		return r, false
	}

	var saved savedAddresses
	_ = durable.DecodeChecked(read(addressesFile, maxAddressesBytes), addressesVersion, &saved) // Releases before 0.6.0 save none.
	for node, addr := range saved.Nodes {
		if id, err := placement.ParseNodeID(node); err == nil && id != r.self && len(r.peers) < maxInquiries {
			r.peers = append(r.peers, rpc.Peer{ID: id, Addr: addr.RPC.String()})
		}
	}
	return r, len(r.agreed.placement.Nodes) > 1
}

// Place returns the IDs of the cluster and of the node, and the latest placement that the node had.
func (r Remembered) Place() (cluster, self placement.NodeID, p *placement.Placement) {
	return r.agreed.clusterID, r.self, r.agreed.placement
}

// Inquire asks some of the peers whether the cluster still counts on the node. isKnown is false if none answers in time. The options
// need the cluster's name, a network, and any TLS.
func (r Remembered) Inquire(ctx context.Context, opts rpc.Options) (countsOn, isKnown bool) {
	opts.Identity.Node, opts.Listen, opts.Network = r.self, ":0", dialOnly{opts.Network}
	transport, err := rpc.New(opts)
	if err != nil {
		return false, false
	}
	transport.Handle(rpc.Method{Name: placementMethod, MaxMessage: maxAgreed}, nil)

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(ctx, inquiryTime)
	defer cancel()
	running.Go(func() { _ = transport.Run(ctx) }) // If it fails, so do the calls.
	_, _ = transport.Addr(ctx)

	answers := make(chan agreed, len(r.peers))
	for _, peer := range r.peers {
		running.Go(func() {
			data, _ := transport.Call(ctx, peer, placementMethod, nil)
			a, _ := decodeAgreed(data)
			answers <- a
		})
	}
	var newest agreed
	for range r.peers {
		if a := <-answers; a.placement != nil && a.clusterID == r.agreed.clusterID && a.newer(newest) {
			newest = a
		}
	}
	if newest.placement == nil {
		return false, false
	}
	_, countsOn = newest.placement.Node(r.self)
	return countsOn, true
}

// dialOnly is a network on which nobody can call this node.
type dialOnly struct{ rpc.Network }

// Listen implements rpc.Network.
func (dialOnly) Listen(context.Context, string) (net.Listener, error) {
	closed := make(chan struct{})
	return idleListener{closed: closed, close: sync.OnceFunc(func() { close(closed) })}, nil
}

type idleListener struct {
	closed chan struct{}
	close  func()
}

// Accept implements net.Listener.
func (l idleListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l idleListener) Close() error {
	l.close()
	return nil
}

// Addr implements net.Listener.
func (idleListener) Addr() net.Addr { return &net.TCPAddr{} }
