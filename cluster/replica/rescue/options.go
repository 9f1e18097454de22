package rescue

import (
	"context"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Guard. All are required.
type Options struct {
	Self placement.NodeID
	// Placement returns the latest placement that the node has, or nil. Newest returns the latest epoch that any node has announced.
	Placement func() *placement.Placement
	Newest    func() uint64
	// LossesAfter returns the epoch of the latest recorded loss, and the shards of those after an epoch. The shards are nil if they
	// are unknown. heard is false until the node knows what its living peers have recorded.
	LossesAfter func(epoch uint64) (latest uint64, shards *series.ShardSet, heard bool)

	Store Store
	// Empty is set if the node had no samples at its start.
	Empty bool

	// Dir is the data directory, in FS.
	Dir    string
	FS     vfs.FS
	Logger *slog.Logger
}

// Store is the storage of the node.
type Store interface {
	// Shards flushes the head, and returns the shards that have samples.
	Shards(context.Context) (*series.ShardSet, error)
	// Snapshot is storage.DB.Snapshot.
	Snapshot(ctx context.Context, skipHead bool, complete func(dir string) error) (name string, err error)
	// Drop is storage.DB.DropShards.
	Drop(ctx context.Context, shards *series.ShardSet, before uint32) error
}
