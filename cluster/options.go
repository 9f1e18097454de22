package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/recovery"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// DefaultHold is the hold time if Options.Hold is zero.
const DefaultHold = 5 * time.Minute

// Options of a Cluster. Name, Node.ID, Node.Name and Dir are required.
type Options struct {
	// Name of the cluster. Nodes of clusters with different names ignore each other.
	Name string
	// Node describes this node: its ID (see Identity), name, zone and weight (default 1).
	Node placement.Node
	// Region is the name of the data centre; default "default".
	Region string
	// Software is this program's version. Other nodes show it.
	Software string
	// Protocol is the highest protocol version that the node announces; by default that of this program. With a lower one the
	// cluster behaves as during a rolling upgrade.
	Protocol uint8
	// Scattered gives a new cluster the layout of those that 0.2.0 has created. Only tests set it, to regroup them.
	Scattered bool
	// Cached is the version that is saved in the data directory.
	Cached protocol.Cached

	// Join has gossip addresses of some members: HOST:PORT or dns+NAME[:PORT]. Without it, and without BootstrapExpect,
	// the node creates its own cluster.
	Join []string
	// BootstrapExpect is how many nodes must know each other before one of them creates the cluster. The default is 1
	// without Join, and otherwise 0: other nodes create it.
	BootstrapExpect int
	// ReplaceByName lets this node, if it starts empty, replace a dead node with its name at any address. Names must be unique then.
	ReplaceByName bool
	// GossipAddress and RPCAddress to listen on; default :11015 and :11014.
	GossipAddress, RPCAddress string
	// AdvertiseHost is the host at which others reach this node. The default is the host to listen on, or one of the
	// machine's addresses if that is empty.
	AdvertiseHost string

	// Trust has the cluster keys, or certificates and gossip keys; nil means no encryption. New gossip keys need a call of ReloadKeys.
	Trust *trust.Store

	// Shards is the number of shards of a new cluster, a power of two; default 256.
	Shards int
	// Factor is how many replicas each shard should have; there may be fewer nodes. By default it does not change, and
	// is 3 in a new cluster. The nodes vote on it (see package vote).
	Factor int
	// Hold is how long a node must be dead before its replicas are replaced. By default it does not change, and is
	// 5 minutes at first, so that a restart moves nothing. The nodes vote on it too.
	Hold time.Duration
	// Moves is how many moves a node may take part in at the same time; default 32. With more than 256 shards the limit
	// grows in proportion. Moves that start together are copied together, and wait together until all nodes know them.
	Moves int

	// Standby returns the replication progress if the cluster is the standby of a region, and nil otherwise.
	Standby func() *StandbyStatus

	// Upgrade returns the state of the last upgrade. Optional.
	Upgrade func() *upgrade.Status

	// HasSamples is set if the data directory has samples. If it belongs to no cluster, no other node has them.
	HasSamples bool
	// Repairing reports whether this node may have lost samples that living nodes can give back. It may be nil.
	Repairing func() bool

	// States are further states to replicate with Raft, by name; see Cluster.Propose. All nodes must know a state
	// before the first command for it.
	States map[string]consensus.State
	// Reseed is that of recovery.Options. Optional.
	Reseed func(state string, r recovery.Request)

	// Dir is the node's data directory. It must exist and be locked. FS is its file system, by default the operating
	// system's.
	Dir string
	FS  vfs.FS
	// Clock is kept at the cluster's time. It must read the same wall clock as Now; default a new one.
	Clock *wallclock.Clock
	// Now is the machine's wall clock; default time.Now.
	Now func() time.Time
	// Network connects the nodes; default the machine's network.
	Network Network

	Logger     *slog.Logger          // nil drops it
	Registerer prometheus.Registerer // nil drops it
	RaftPaused *atomic.Bool          // see consensus.Options.Paused; may be nil
}

const defaultShards = 256

// Network connects nodes.
type Network = gossip.Network

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	set := func(s *string, v string) {
		if *s == "" {
			*s = v
		}
	}
	set(&o.Region, "default")
	set(&o.GossipAddress, ":11015")
	set(&o.RPCAddress, ":11014")
	if o.Protocol == 0 {
		o.Protocol = rpc.Supported.Highest
	}
	if o.Node.Weight == 0 {
		o.Node.Weight = 1
	}
	if o.BootstrapExpect == 0 && len(o.Join) == 0 {
		o.BootstrapExpect = 1
	}
	for _, d := range []struct{ n, v *int }{{&o.Shards, new(defaultShards)}, {&o.Moves, new(32)}} {
		if *d.n == 0 {
			*d.n = *d.v
		}
	}
	if o.Hold == 0 {
		o.Hold = DefaultHold
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Clock == nil {
		o.Clock = wallclock.New(o.Now)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Registerer == nil {
		o.Registerer = prometheus.NewRegistry()
	}
}

// Validate returns an error for an invalid option.
func (o *Options) Validate() error {
	switch {
	case o.Name == "":
		return errors.New("the cluster name is missing")
	case o.Node.ID == placement.NodeID{}:
		return errors.New("the node ID is missing")
	case o.Dir == "":
		return errors.New("the data directory is missing")
	case o.BootstrapExpect < 0:
		return errors.New("the number of nodes to wait for must not be negative")
	case o.Factor < 0 || o.Factor > placement.MaxFactor:
		return fmt.Errorf("the replication factor is %d: must be from 1 to %d", o.Factor, placement.MaxFactor)
	case o.Hold < 0 || o.Moves < 1:
		return errors.New("the hold time must not be negative, and at least one move be allowed")
	}
	if _, ok := o.States[placementName]; ok {
		return fmt.Errorf("there is a state %q already", placementName)
	}
	if _, err := placement.BitsFor(o.Shards); err != nil {
		return err
	}
	for _, a := range []string{o.GossipAddress, o.RPCAddress} {
		if _, _, err := splitAddress(a); err != nil {
			return err
		}
	}
	return nil
}

func splitAddress(addr string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, fmt.Errorf("address %q: %w", addr, err)
	}
	if port, err = strconv.Atoi(text); err != nil || port < 0 || port > 1<<16-1 {
		return "", 0, fmt.Errorf("address %q: %q is not a port", addr, text)
	}
	return host, port, nil
}
