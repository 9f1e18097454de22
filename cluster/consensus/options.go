package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
)

// State is a replicated state. Apply and Restore must have the same result on every node, so they must not depend on
// clocks, random numbers or anything else that only this node knows.
type State interface {
	// Reads returns an error if the command has a form that this version does not know. Newer nodes would apply it
	// differently.
	Reads(command []byte) error
	// Apply applies a command. The proposer gets the result, which also reports invalid commands. Apply must not keep a
	// reference to the command.
	Apply(command []byte) (result []byte)
	// Snapshot returns the whole state; the State must not change these bytes later. A State that is new in a release
	// returns nothing before its first command: snapshots leave it out then, and older nodes can read them.
	Snapshot() ([]byte, error)
	// Restore replaces the whole state by what Snapshot has returned. After an error the state is unchanged. An empty
	// snapshot is the state before the first command.
	Restore(snapshot []byte) error
}

// Options of a Group. ID, Dir, Listener, Dial and Forward are required.
type Options struct {
	// ID of this node.
	ID placement.NodeID
	// Dir is the directory of the store. It is created, and must have no other files.
	Dir string
	// FS is the file system, by default the operating system's.
	FS vfs.FS
	// States by name. A name may have up to MaxName bytes.
	States map[string]State

	// Listener accepts connections of other nodes. Run and Close close it.
	Listener net.Listener
	// Dial connects to the Listener of another node.
	Dial func(context.Context, Server) (net.Conn, error)
	// Address returns the present address of a node, if known. Otherwise the address at which it was added is used.
	// Optional.
	Address func(placement.NodeID) (string, bool)
	// Forward sends a request to another node, which answers with Forwarded. If the request was not sent, the error
	// must be ErrNoLeader.
	Forward func(ctx context.Context, to Server, request []byte) ([]byte, error)

	Logger *slog.Logger
	// Registerer registers the metrics of this Group, and of no other. Optional.
	Registerer prometheus.Registerer
	// Paused is true while the log waits for disk space, which it may already do in Open. Optional.
	Paused *atomic.Bool

	// HeartbeatTimeout is how long a node waits for the leader, and up to twice that, before it starts an election.
	// Default 1 s: on a LAN, a dead leader is replaced within 3 s, and a pause of the garbage collector or the disk
	// does not cause an election. The leader sends something after six tenths of it at the latest.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is how long an election may take, and up to twice that, before the next one. It is also the time
	// limit for a leadership transfer. The default, and the minimum, is HeartbeatTimeout.
	ElectionTimeout time.Duration
	// LeaderLease is how long a leader continues without answers of a quorum. By default it is three quarters of
	// HeartbeatTimeout, so that the old leader has stepped down before there is a new one. It must be more than the six
	// tenths after which the leader sends something.
	LeaderLease time.Duration
	// ElectAtOnce starts the first election without waiting for a leader. It is for a group with one member.
	ElectAtOnce bool
	// CommitInterval is how late other nodes hear of a commit if no entry follows it; it may be twice that. Default 250
	// ms. A shorter interval costs more messages when idle.
	CommitInterval time.Duration

	// SnapshotInterval is how often Raft checks whether the log has SnapshotEntries new entries since the last
	// snapshot, which cause the next one; it may take twice that. Defaults 30 s and 512.
	SnapshotInterval time.Duration
	SnapshotEntries  uint64
	// TrailingEntries is how many entries before a snapshot are kept in the log, so that a node that was unreachable
	// briefly does not need the snapshot. Default 256.
	TrailingEntries uint64

	// MaxCommandBytes is the maximum size of a command; default 8 MiB.
	MaxCommandBytes int
	// MaxSnapshotBytes is the maximum size of all states together; default 136 MiB. A snapshot needs several times that
	// in memory.
	MaxSnapshotBytes int
	// MaxProposals is how many proposals may be in progress on this node, its own and forwarded ones; default 256.
	MaxProposals int
}

const (
	// MaxName is the maximum size of a state's name in bytes.
	MaxName = 64
	// maxAppendEntries is how many entries one message may have.
	maxAppendEntries = 16
	// ioTimeout is the time limit for a request and its response. Raft adds time for large snapshots.
	ioTimeout = 5 * time.Second
	// longestProposal is the time limit of Propose if its context has no deadline.
	longestProposal = 30 * time.Second
)

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Address == nil {
		o.Address = func(placement.NodeID) (string, bool) { return "", false }
	}
	o.HeartbeatTimeout = cmp.Or(o.HeartbeatTimeout, time.Second)
	o.ElectionTimeout = cmp.Or(o.ElectionTimeout, o.HeartbeatTimeout)
	o.LeaderLease = cmp.Or(o.LeaderLease, o.HeartbeatTimeout*3/4)
	o.CommitInterval = cmp.Or(o.CommitInterval, 250*time.Millisecond)
	o.SnapshotInterval = cmp.Or(o.SnapshotInterval, 30*time.Second)
	o.SnapshotEntries = cmp.Or(o.SnapshotEntries, 512)
	o.TrailingEntries = cmp.Or(o.TrailingEntries, 256)
	o.MaxCommandBytes = cmp.Or(o.MaxCommandBytes, 8<<20)
	o.MaxSnapshotBytes = cmp.Or(o.MaxSnapshotBytes, 136<<20)
	o.MaxProposals = cmp.Or(o.MaxProposals, 256)
}

// Validate returns an error for an invalid option.
func (o *Options) Validate() error {
	switch {
	case o.ID == placement.NodeID{}:
		return errors.New("the node ID is missing")
	case o.Dir == "":
		return errors.New("the directory is missing")
	case o.Listener == nil || o.Dial == nil || o.Forward == nil:
		return errors.New("the dial function is missing")
	case o.MaxCommandBytes < 1 || o.MaxCommandBytes > maxEntryBytes-MaxName-8:
		return fmt.Errorf("commands of %d bytes", o.MaxCommandBytes)
	case o.MaxSnapshotBytes < 1:
		return fmt.Errorf("snapshots of %d bytes", o.MaxSnapshotBytes)
	case o.MaxProposals < 1:
		return fmt.Errorf("%d proposals at once", o.MaxProposals)
	}
	for name, state := range o.States {
		if name == "" || len(name) > MaxName || state == nil {
			return fmt.Errorf("state %.80q", name)
		}
	}
	return raft.ValidateConfig(o.config())
}

// Versions of the protocol between nodes and of snapshots. They are fixed, so that a new version of the library does
// not change them. A release may only use a newer version if the previous release understands it.
const (
	protocolVersion raft.ProtocolVersion = 3
	snapshotVersion raft.SnapshotVersion = 1
)

func (o *Options) config() *raft.Config {
	c := raft.DefaultConfig()
	c.ProtocolVersion = protocolVersion
	c.LocalID = serverID(o.ID)
	c.HeartbeatTimeout = o.HeartbeatTimeout
	c.ElectionTimeout = o.ElectionTimeout
	c.LeaderLeaseTimeout = o.LeaderLease
	c.CommitTimeout = o.CommitInterval
	c.SnapshotInterval = o.SnapshotInterval
	c.SnapshotThreshold = o.SnapshotEntries
	c.TrailingLogs = o.TrailingEntries
	c.MaxAppendEntries = maxAppendEntries
	// A removed node may be added again.
	c.ShutdownOnRemove = false
	// Open has restored the snapshot, and applied the entries after it.
	c.NoSnapshotRestoreOnStart = true
	c.NoLegacyTelemetry = true
	c.Logger = newLogger(o.Logger)
	return c
}
