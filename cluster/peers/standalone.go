package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// StandaloneOptions are the options of a Standalone. All but Version, Registerer and Paused are required.
type StandaloneOptions struct {
	ID   placement.NodeID
	Name string
	// Dir is the directory of the Raft log, in FS.
	Dir string
	FS  vfs.FS
	// States are the replicated states, by name.
	States          map[string]consensus.State
	MaxCommandBytes int
	// Version is the protocol version that the data directory is known to have without Raft.
	Version uint8

	Logger     *slog.Logger
	Registerer prometheus.Registerer
	Paused     *atomic.Bool // see consensus.Options.Paused
}

// Standalone is the Peers of a node that belongs to no cluster. Its states are kept by a Raft group with one member. They
// can be read once it is open. Commands wait until the node has elected itself, which takes a moment after Run is called.
type Standalone struct {
	id        placement.NodeID
	placement *placement.Placement
	group     *consensus.Group
	version   uint8 // at the start

	mu struct {
		sync.Mutex
		published map[string]gossip.Entry
		changed   chan struct{}
	}
}

var _ Peers = (*Standalone)(nil)

var errStandalone = errors.New("the node is not in a cluster")

// OpenStandalone opens or creates the Raft group, and restores its states.
func OpenStandalone(opts StandaloneOptions) (_ *Standalone, err error) {
	s := &Standalone{id: opts.ID, version: max(opts.Version, protocol.Oldest)}
	s.mu.published, s.mu.changed = map[string]gossip.Entry{}, make(chan struct{})
	if s.placement, err = placement.Bootstrap(0, 1, []placement.Node{{ID: opts.ID, Weight: 1}}); err != nil {
		return nil, err
	}
	s.placement.Nodes[0].Name = opts.Name // The limit on its length is for clusters only.
	s.group, err = consensus.Open(consensus.Options{
		ID: opts.ID, Dir: opts.Dir, FS: opts.FS, States: opts.States, MaxCommandBytes: opts.MaxCommandBytes,
		Listener: &idleListener{closed: make(chan struct{})},
		Dial:     func(context.Context, consensus.Server) (net.Conn, error) { return nil, errStandalone },
		Forward: func(context.Context, consensus.Server, []byte) ([]byte, error) {
			return nil, fmt.Errorf("%w: %w", consensus.ErrNoLeader, errStandalone)
		},
		ElectAtOnce: true,
		Logger:      slog.New(errorsOnly{opts.Logger.Handler()}), Registerer: opts.Registerer, Paused: opts.Paused,
	})
	if err != nil {
		return nil, err
	}
	err = s.group.Bootstrap([]consensus.Server{{ID: opts.ID, Addr: noAddr{}.String(), Voter: true}})
	if err != nil && !errors.Is(err, consensus.ErrBootstrapped) {
		return nil, errors.Join(err, s.group.Close())
	}
	return s, nil
}

// Run runs the Raft group until ctx ends.
func (s *Standalone) Run(ctx context.Context) error { return s.group.Run(ctx) }

// Close closes the Raft log. Run must have returned.
func (s *Standalone) Close() error { return s.group.Close() }

// Self implements Peers.
func (s *Standalone) Self() placement.NodeID { return s.id }

// Placement implements Peers. It has one shard, on this node.
func (s *Standalone) Placement() *placement.Placement { return s.placement }

// Alive implements Peers.
func (s *Standalone) Alive(id placement.NodeID) bool { return id == s.id }

// IsMajority implements Peers.
func (s *Standalone) IsMajority(has func(placement.NodeID) bool) bool { return has(s.Self()) }

// AllSupport implements Peers.
func (s *Standalone) AllSupport(version uint8) bool { return version <= s.Version() }

// Version returns the protocol version of the data directory. It never decreases.
func (s *Standalone) Version() uint8 { return max(s.version, s.group.Version()) }

// Group returns the Raft group.
func (s *Standalone) Group() *consensus.Group { return s.group }

// Changed implements Peers.
func (s *Standalone) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.changed
}

// Handle implements Peers. No node calls the method.
func (*Standalone) Handle(rpc.Method, rpc.Handler) {}

// Call implements Peers.
func (*Standalone) Call(context.Context, placement.NodeID, string, []byte) ([]byte, error) {
	return nil, ErrNoAddress
}

// Open implements Peers.
func (*Standalone) Open(context.Context, placement.NodeID, string) (rpc.ClientStream, error) {
	return nil, ErrNoAddress
}

// Leader implements Peers. No other node can lead, so it does not wait for the election.
func (s *Standalone) Leader() (placement.NodeID, bool) {
	return s.id, s.group.Halted() == nil && !s.group.Stuck()
}

// Propose implements Peers.
func (s *Standalone) Propose(ctx context.Context, state string, command []byte) ([]byte, error) {
	return s.group.Propose(ctx, state, command)
}

// Applied implements Peers.
func (s *Standalone) Applied() uint64 { return s.group.Applied() }

// Publish implements Peers.
func (s *Standalone) Publish(key string, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.published[key] = gossip.Entry{Node: s.id, Version: s.mu.published[key].Version + 1, Key: key, Value: slices.Clone(value)}
	close(s.mu.changed)
	s.mu.changed = make(chan struct{})
	return nil
}

// Published implements Peers.
func (s *Standalone) Published(key string) []gossip.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if own := s.mu.published[key]; len(own.Value) > 0 {
		return []gossip.Entry{own}
	}
	return nil
}

// errorsOnly drops log messages of lower levels, such as those about the node's election of itself.
type errorsOnly struct{ slog.Handler }

// Enabled implements slog.Handler.
func (h errorsOnly) Enabled(ctx context.Context, l slog.Level) bool {
	return l >= slog.LevelError && h.Handler.Enabled(ctx, l)
}

// idleListener is a listener that no client can reach.
type idleListener struct {
	once   sync.Once
	closed chan struct{}
}

// Accept waits until the listener is closed.
func (l *idleListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close ends Accept.
func (l *idleListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr returns a placeholder, since there is no address.
func (*idleListener) Addr() net.Addr { return noAddr{} }

// noAddr is the address of a standalone node in its Raft log.
type noAddr struct{}

func (noAddr) Network() string { return "none" }
func (noAddr) String() string  { return "itself" }
