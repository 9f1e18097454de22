package node

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/common/promslog"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/replica/move"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/ingest/replication/gather"
	"github.com/barograph-db/barograph/storage"
)

// Config is what a node is built from: its command line and its environment. The zero value is a node on the default
// addresses with its data in ./data.
type Config struct {
	config.Flags

	// Logger receives the log; nil discards it.
	Logger *slog.Logger
	// LogLevel is changed by runtime.log_level of the configuration file. If it is nil, that key has no effect.
	LogLevel *promslog.Level

	// ContainerLimit returns the current limit on the memory of the process, or 0 if there is none; may be nil.
	ContainerLimit func() int64

	// inherited and inheritedWeb are the configurations that were in force before ErrRestart, or nil.
	inherited    *config.File
	inheritedWeb *webconfig.Store

	// The remaining fields are set only by tests and simulations.
	disk    vfs.FS
	segment int64            // bytes of a WAL segment; 0 is the default of the storage
	network cluster.Network  // nil is the machine's
	clock   func() time.Time // the wall clock; nil is the machine's
	// backupDisk has the directory of backups, which all nodes share; nil is the machine's.
	backupDisk vfs.FS
	// protocol is the highest protocol version that the node announces; 0 is that of this program.
	protocol uint8
	// createAs020 gives a new node the kind of ID, and a new cluster the layout, that those created by 0.2.0 still have.
	createAs020 bool
	// dropHold is how long shards that have moved away stay on disk; default move.DropHold.
	dropHold time.Duration
	// dropped is called after each drop of shards; may be nil.
	dropped func()
	// memory is the memory budget; 0 is that of the process.
	memory config.Memory
	// window is the initial window of the admission gate; 0 is its default.
	window int
	// wrapStore adds to the cost of storing frames; may be nil.
	wrapStore func(gather.Store) gather.Store
	// opened is called with the storage once it is open.
	opened func(*storage.DB)
	// seedStates is called with the empty replicated states, before they are restored.
	seedStates func(states)
	// exit ends the process at once, without a shutdown, which would wait for a stalled disk; nil exits with status 1.
	exit func(cause error)
	// stopped is called when Run returns.
	stopped func(*Node)
}

// EnsureDefaults replaces zero values.
func (c *Config) EnsureDefaults() error {
	if c.Logger == nil {
		c.Logger = promslog.NewNopLogger()
	}
	if c.dropHold == 0 {
		c.dropHold = move.DropHold
	}
	if c.disk == nil {
		c.disk = vfs.Default
	}
	return c.Flags.EnsureDefaults()
}

// release returns the node's protocol version, which a test may have lowered.
func (c *Config) release() uint8 { return cmp.Or(c.protocol, protocol.Current) }
