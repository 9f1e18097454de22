package storage

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/wal"
)

var (
	largeDir    = flag.String("large.dir", "", "where BenchmarkLargeNode keeps its data directory, to reuse it; default a temporary one")
	largeSeries = flag.Int("large.series", liveSeries, "number of series in BenchmarkLargeNode")
)

// The head of a large node is at its fullest: it has a slot, and the grace period after it. Its last checkpoint is so old that the
// log has about the same size, so the next one is nearly due.
const (
	largeInterval   = 15_000
	largeScrapes    = 520
	largeCheckpoint = 400
	largeEnd        = longAgo + largeScrapes*largeInterval
)

// BenchmarkLargeNode measures the worst restart, the flush, and a stop at the beginning of the flush, each on a copy of a data
// directory with scattered series. Run it with -benchtime=1x.
func BenchmarkLargeNode(b *testing.B) {
	source := *largeDir
	if source == "" {
		source = b.TempDir()
	}
	if _, err := os.Stat(filepath.Join(source, storeDir)); err != nil {
		fillLargeNode(b, source)
	}
	samples := int64(*largeSeries) * largeScrapes

	measure := func(b *testing.B, name string, work func()) {
		began, cpu := time.Now(), cpuTime()
		work()
		b.ReportMetric(time.Since(began).Seconds(), name+"-s")
		b.ReportMetric((cpuTime() - cpu).Seconds(), name+"-cpu-s")
	}
	run := func(name string, afterStart func(*testing.B, *DB)) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				dir := b.TempDir()
				require.NoError(b, os.CopyFS(dir, os.DirFS(source)))
				var db *DB
				var stop func()
				measure(b, "start", func() { db, stop = openWithoutMaintenance(b, dir) })
				require.Equal(b, samples, db.head.Stats().Samples)
				afterStart(b, db)
				measure(b, "close", stop)
			}
		})
	}

	run("restart", func(*testing.B, *DB) {})
	run("flush", func(b *testing.B, db *DB) {
		measure(b, "flush", func() { db.Maintain(b.Context(), time.UnixMilli(largeEnd)) })
		require.Len(b, db.parts.snapshot(), 1)
	})
	run("stop", func(b *testing.B, db *DB) {
		ctx, cancel := context.WithTimeout(b.Context(), time.Second)
		defer cancel()
		db.Maintain(ctx, time.UnixMilli(largeEnd))
		deadline, _ := ctx.Deadline()
		b.ReportMetric(time.Since(deadline).Seconds(), "interrupt-s")
	})
}

// openWithoutMaintenance opens a DB that flushes only when it is told to.
func openWithoutMaintenance(b *testing.B, dir string) (db *DB, stop func()) {
	db, err := Open(dir, Options{WALSync: wal.Off, Retention: century})
	require.NoError(b, err)

	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan error)
	go func() { done <- db.wal.Run(ctx) }()
	return db, func() {
		cancel()
		require.NoError(b, <-done)
		require.NoError(b, db.Close())
	}
}

func fillLargeNode(b *testing.B, dir string) {
	db, stop := openWithoutMaintenance(b, dir)
	defer stop()

	s := newScrapes(b, db, *largeSeries)
	for scrape := range int64(largeScrapes) {
		at := longAgo + scrape*largeInterval
		if scrape == largeCheckpoint {
			db.Maintain(b.Context(), time.UnixMilli(at))
		}
		s.round(at, perWrite, func(f *frame.Frame) { put(b, db, f) })
	}
	b.Logf("the checkpoint has %d MiB, and the log %d MiB", db.checkpointer.bytes>>20, db.wal.Bytes()>>20)
}
