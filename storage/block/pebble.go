package block

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/diskfull"
)

const (
	// blockBytes is the size of Pebble's blocks before compression. Twice the size saves 0.5 % of space and doubles the time
	// of a select whose series are not adjacent.
	blockBytes = 16 << 10
	// indexBlockBytes is the size of Pebble's index blocks.
	indexBlockBytes = 64 << 10
	// manifestBytes is the size at which Pebble starts a new manifest. The whole manifest is read at start.
	manifestBytes = 4 << 20
	// memTableBytes is small, since only the node's own facts are written row by row.
	memTableBytes = 1 << 20
)

// compression of all rows is zstd at level 1; level 3 saves 1 % for 50 % more time. Blocks of Gorilla chunks often shrink
// by less than Pebble's own profiles require, hence the low threshold.
var compression = func() *sstable.CompressionProfile {
	p := *sstable.BalancedCompression
	p.Name = "Barograph"
	// A table's own index and properties are tiny. For zstd, Pebble would allocate a second encoder for each table, which takes
	// half a megabyte per core.
	p.OtherBlocks = sstable.SnappyCompression.OtherBlocks
	p.MinReductionPercent = 3
	p.AdaptiveReductionCutoffPercent = 0
	return &p
}()

// tableOptions returns the options of the tables that a Builder writes. There are no filters, since the index tells which
// rows exist.
func tableOptions(format sstable.TableFormat) sstable.WriterOptions {
	return sstable.WriterOptions{
		TableFormat:          format,
		BlockSize:            blockBytes,
		IndexBlockSize:       indexBlockBytes,
		Compression:          compression,
		WritingToLowestLevel: true,
		DisableValueBlocks:   true,
	}
}

// PebbleOptions returns the options to open a store of parts with. Pebble's own log is on, for the node's own facts; parts
// bypass it. failed is called with errors of Pebble's background work, which Pebble retries, and with corrupt tables it
// finds; nil ignores them.
func PebbleOptions(fs vfs.FS, cacheBytes int64, failed func(error)) *pebble.Options {
	if failed == nil {
		failed = func(error) {}
	}
	o := &pebble.Options{
		FS:                  fs,
		CacheSize:           cacheBytes,
		FormatMajorVersion:  diskfull.Format,
		MemTableSize:        memTableBytes,
		MaxManifestFileSize: manifestBytes,
		Logger:              logger{failed},
		EventListener: &pebble.EventListener{
			BackgroundError: failed,
			DataCorruption:  func(i pebble.DataCorruptionInfo) { failed(fmt.Errorf("%s is damaged: %w", i.Path, i.Details)) },
		},
	}
	// Parts never overlap, so there is nothing to compact; a compaction triggered by reads would only rewrite a table.
	o.Experimental.ReadSamplingMultiplier = -1
	o.Experimental.CompactionScheduler = diskfull.Compactions()
	o.Experimental.EnableColumnarBlocks = func() bool { return true }
	for i := range o.Levels {
		o.Levels[i].BlockSize = blockBytes
		o.Levels[i].IndexBlockSize = indexBlockBytes
		// For the rare tables that Pebble itself writes. Pebble stores the name of the profile in a file, so it must be one
		// of its own.
		o.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.BalancedCompression }
	}
	return o
}

// logger receives Pebble's log messages. The important ones also come as events.
type logger struct{ failed func(error) }

func (logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) { l.failed(fmt.Errorf(format, args...)) }

// Fatalf is called when Pebble can't continue, for example because it could not write a manifest. It must not return.
func (logger) Fatalf(format string, args ...any) { panic(fmt.Sprintf("pebble: "+format, args...)) }
