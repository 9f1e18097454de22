package consensus

import (
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/diskfull"
)

const (
	// The store is small and only read at start, so it needs little memory.
	storeCacheBytes    = 1 << 20
	storeMemTableBytes = 1 << 20
	storeManifestBytes = 1 << 20
	storeOpenFiles     = 64
)

func pebbleOptions(fs vfs.FS, log *slog.Logger) *pebble.Options {
	o := &pebble.Options{
		FS:                  fs,
		CacheSize:           storeCacheBytes,
		FormatMajorVersion:  diskfull.Format,
		MemTableSize:        storeMemTableBytes,
		MaxManifestFileSize: storeManifestBytes,
		MaxOpenFiles:        storeOpenFiles,
		Logger:              pebbleLogger{log},
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) { log.Error("Background work of the Raft store failed; retrying", "err", err) },
			DataCorruption: func(i pebble.DataCorruptionInfo) {
				log.Error("The Raft store is corrupt", "path", i.Path, "err", i.Details)
			},
		},
	}
	o.Experimental.CompactionScheduler = diskfull.Compactions()
	return o
}

// fatal is a panic because of an error from which Pebble can't recover: it could not write its list of tables. During a
// write, store.commit recovers from it; otherwise the process ends.
type fatal struct{ error }

type pebbleLogger struct{ log *slog.Logger }

func (pebbleLogger) Infof(string, ...any) {}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error("Error in the Raft store", "err", fmt.Sprintf(format, args...))
}

func (pebbleLogger) Fatalf(format string, args ...any) { panic(fatal{fmt.Errorf(format, args...)}) }
