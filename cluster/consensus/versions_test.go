package consensus

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// A newer library changes neither the messages to nodes of older releases nor the files on disk.
func TestVersionsAreAsReleased(t *testing.T) {
	var o Options
	o.EnsureDefaults()
	require.Equal(t, raft.ProtocolVersion(3), o.config().ProtocolVersion)
	require.Equal(t, raft.SnapshotVersion(1), snapshotVersion)
	require.Equal(t, diskfull.Format, pebbleOptions(vfs.NewMem(), slog.New(slog.DiscardHandler)).FormatMajorVersion)
}
