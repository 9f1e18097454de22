package promdata

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// ErrNone says that a folder has no data of a Prometheus.
var ErrNone = errors.New("no Prometheus blocks or WAL")

// Each receives some samples of a series, in order of time. The same series may come again with other samples. An error
// ends the reading.
type Each func(ls labels.Labels, samples iter.Seq[series.Sample]) error

// Dir is the data directory of a Prometheus.
type Dir struct {
	blocks []block // by time
	path   string
}

// Open lists the blocks and logs.
func Open(path string) (*Dir, error) {
	d := &Dir{path: path}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if _, err := ulid.ParseStrict(e.Name()); err == nil && e.IsDir() {
			b, err := openBlock(filepath.Join(path, e.Name()))
			if errors.Is(err, fs.ErrNotExist) {
				continue // Prometheus was creating or removing the block when it stopped.
			}
			if err != nil {
				return nil, err
			}
			d.blocks = append(d.blocks, b)
		}
	}
	log, err := segments(filepath.Join(path, "wal")) // A Barograph node has a folder of that name too, with other files.
	if err != nil {
		return nil, err
	}
	if len(log) == 0 && len(d.blocks) == 0 {
		return nil, ErrNone
	}
	slices.SortFunc(d.blocks, func(a, b block) int { return int(a.MinTime - b.MinTime) })
	return d, nil
}

func openBlock(path string) (block, error) {
	b := block{path: path}
	text, err := os.ReadFile(filepath.Join(path, "meta.json"))
	if err != nil {
		return b, err
	}
	if err := json.Unmarshal(text, &b); err != nil {
		return b, fmt.Errorf("%s: %w", filepath.Join(path, "meta.json"), err)
	}
	if b.Version != 1 {
		return b, fmt.Errorf("%s: unknown block version %d", path, b.Version)
	}
	return b, nil
}

// Samples returns the number of samples in blocks.
func (d *Dir) Samples() (n int64) {
	for _, b := range d.blocks {
		n += b.Stats.NumSamples
	}
	return n
}

// Read passes all samples to each, roughly in order of time. It skips corrupt data, and returns an error about it at
// the end.
func (d *Dir) Read(ctx context.Context, each Each) error {
	return d.read(ctx, selection{from: math.MinInt64}, each)
}

// ReadRecent is like Read, but passes only some metrics, and of the blocks only the given time before the end of the
// newest. It passes all their samples that are in no block yet.
func (d *Dir) ReadRecent(ctx context.Context, recent time.Duration, metrics []string, each Each) error {
	var end int64
	for _, b := range d.blocks {
		end = max(end, b.MaxTime)
	}
	return d.read(ctx, selection{metrics: metrics, from: end - recent.Milliseconds()}, each)
}

// selection is the part of a directory that is read.
type selection struct {
	metrics []string // nil for all
	from    int64    // earlier samples of blocks are skipped
}

func (d *Dir) read(ctx context.Context, sel selection, each Each) error {
	var damaged []error
	var blocksEnd int64 // Blocks have the log's samples up to here, except deleted ones.
	for _, b := range d.blocks {
		err := b.read(ctx, sel, each)
		var stopped stoppedError
		if errors.As(err, &stopped) {
			return stopped.error
		}
		damaged = append(damaged, err)
		if !slices.Contains(b.Compaction.Hints, lateBlock) {
			blocksEnd = max(blocksEnd, b.MaxTime)
		}
	}
	err := readLogs(ctx, d.path, blocksEnd, sel.metrics, each)
	var stopped stoppedError
	if errors.As(err, &stopped) {
		return stopped.error
	}
	return errors.Join(append(damaged, err)...)
}

// stoppedError is an error of Each or of the context, not of the data.
type stoppedError struct{ error }
