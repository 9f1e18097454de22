package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
)

// DefaultPort is the default port for gossip, TCP and UDP.
const DefaultPort = 11015

// Options of a Pool. Cluster, Node and RPCAddr are required.
type Options struct {
	// Cluster is the name of the cluster, up to 64 bytes. Nodes of different clusters ignore each other.
	Cluster string
	// Node is the ID in this node's data directory.
	Node placement.NodeID
	// Name, Zone, Region and Software (a version) describe this node to the others; together they may have 400 bytes.
	Name, Zone, Region, Software string
	// RPCAddr is the address (HOST:PORT) at which the others reach this node's RPC. If the host is empty, it is the
	// same as for gossip.
	RPCAddr string
	// Weight is the node's share of the shards, relative to the others; default 1.
	Weight uint32
	// Protocol and LowestProtocol are the highest and the lowest version of RPC that the node supports.
	Protocol, LowestProtocol uint8

	// Listen is the address (HOST:PORT) for TCP and UDP; by default port 11015 of all addresses.
	Listen string
	// Advertise is the name or IP address at which the others reach this node. The default is the host in Listen, or
	// else LastAddress while the machine has it, or else another of its addresses.
	Advertise string
	// LastAddress is what this node advertised in its last run. Optional.
	LastAddress netip.AddrPort
	// Join has gossip addresses of some other nodes, up to 64: HOST:PORT or dns+NAME[:PORT]. Names are resolved at each
	// attempt. Without any, the node waits until others join it.
	Join []string
	// Remembered is what Pool.Addresses returned in this node's last run with the same Advertise. Optional.
	Remembered Addresses
	// Verify reports whether a remembered node still answers at its RPC address. It is required with Remembered.
	Verify func(ctx context.Context, id placement.NodeID, rpcAddr netip.AddrPort) bool
	// Keys encrypt gossip with AES-128, -192 or -256, depending on their length. The first key encrypts, and all
	// decrypt. To replace a key, add the new one on all nodes, then put it first, then remove the old one. Without keys
	// gossip is not encrypted.
	Keys [][]byte
	// ForgetDead is how long a dead member and its entries are remembered, and its address is tried; default 24 h, longer
	// than most network partitions.
	ForgetDead time.Duration

	// Now returns the time; default time.Now.
	Now func() time.Time
	// Network carries gossip; default the machine's network.
	Network Network
	// Resolve resolves a name; default the system's resolver.
	Resolve func(ctx context.Context, name string) ([]netip.Addr, error)
	// Logger logs members that join, leave or die, and errors; default slog.Default.
	Logger *slog.Logger
	// Registerer registers the metrics. Optional.
	Registerer prometheus.Registerer
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Weight == 0 {
		o.Weight = 1
	}
	if o.Listen == "" {
		o.Listen = ":" + strconv.Itoa(DefaultPort)
	}
	if o.ForgetDead == 0 {
		o.ForgetDead = 24 * time.Hour
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Network == nil {
		o.Network = system{}
	}
	if o.Resolve == nil {
		o.Resolve = func(ctx context.Context, name string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		}
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
}

// Validate returns an error for an invalid option.
func (o *Options) Validate() error {
	switch {
	case o.Cluster == "" || len(o.Cluster) > maxClusterName:
		return fmt.Errorf("cluster name %.80q: must have 1 to %d bytes", o.Cluster, maxClusterName)
	case o.Node == placement.NodeID{}:
		return errors.New("node ID is missing")
	case o.ForgetDead < time.Minute:
		return fmt.Errorf("forget dead members after %v: must be 1 min or more", o.ForgetDead)
	case len(o.Join) > maxJoin:
		return fmt.Errorf("%d addresses to join: must be up to %d", len(o.Join), maxJoin)
	}
	for _, addr := range []string{o.RPCAddr, o.Listen} {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("address: %w", err)
		}
	}
	for _, s := range o.Join {
		if _, err := parseSeed(s); err != nil {
			return err
		}
	}
	return validateKeys(o.Keys)
}

// seed is an address to join.
type seed struct {
	host string
	port uint16
}

// parseSeed parses HOST:PORT or dns+NAME[:PORT].
func parseSeed(s string) (seed, error) {
	name, isName := strings.CutPrefix(s, "dns+")
	if isName && !strings.Contains(name, ":") {
		name += ":" + strconv.Itoa(DefaultPort)
	}
	host, port, err := net.SplitHostPort(name)
	if err != nil {
		return seed{}, fmt.Errorf("address to join: %w", err)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 || host == "" {
		return seed{}, fmt.Errorf("address to join %q: must be HOST:PORT or dns+NAME[:PORT]", s)
	}
	return seed{host, uint16(n)}, nil
}
