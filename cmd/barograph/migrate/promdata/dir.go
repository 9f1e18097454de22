package promdata

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/labels"
)

// ErrNone is returned by Open for a directory without Prometheus data.
var ErrNone = errors.New("no Prometheus blocks or WAL")

// Dir is a Prometheus data directory.
type Dir struct {
	// Blocks are the blocks with raw samples, ordered by their start.
	Blocks []Block
	// Downsampled are the blocks that Thanos has downsampled. They are not read.
	Downsampled []Block
	// Deleted are the blocks that are marked for deletion. They are not read.
	Deleted []Block
	// Broken has an error for each block whose meta.json cannot be used. These blocks are not read either.
	Broken []error

	path string
}

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.path }

// Open lists the blocks and logs of a directory. The path may also be that of a single block, or of a bucket with a
// folder for each tenant.
func Open(path string) (*Dir, error) {
	d := &Dir{path: path}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	if exists(filepath.Join(path, metaName)) && exists(filepath.Join(path, indexName)) {
		d.addBlock(path, tenantOf(filepath.Dir(path)))
	}
	d.addBlocks(path, entries, tenantOf(path))
	log, err := segments(filepath.Join(path, walName)) // A Barograph node has a directory of that name too, with other files.
	if err != nil {
		return nil, err
	}
	empty := func() bool { return len(log)+len(d.Blocks)+len(d.Downsampled)+len(d.Deleted)+len(d.Broken) == 0 }
	if empty() {
		if err := d.addTenants(entries); err != nil {
			return nil, err
		}
	}
	if empty() {
		return nil, ErrNone
	}
	slices.SortStableFunc(d.Blocks, func(a, b Block) int { return cmp.Compare(a.Span.Mint, b.Span.Mint) })
	return d, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (d *Dir) addBlocks(dir string, entries []os.DirEntry, tenant string) {
	for _, e := range entries {
		if _, err := ulid.ParseStrict(e.Name()); err == nil && !e.Type().IsRegular() {
			d.addBlock(filepath.Join(dir, e.Name()), tenant)
		}
	}
}

func (d *Dir) addBlock(path, tenant string) {
	b, err := readMeta(path)
	b.Tenant = cmp.Or(b.Tenant, tenant)
	switch {
	case markedForDeletion(path):
		if err == nil { // Otherwise its deletion has begun.
			d.Deleted = append(d.Deleted, b)
		}
	case errors.Is(err, fs.ErrNotExist) && !exists(filepath.Join(path, indexName)):
		// The block was being created or removed, and has nothing that could be read.
	case err != nil:
		d.Broken = append(d.Broken, fmt.Errorf("a whole block: %w", err))
	case b.Resolution != 0:
		d.Downsampled = append(d.Downsampled, b)
	default:
		d.Blocks = append(d.Blocks, b)
	}
}

// WALStart returns the time from which the WAL is read. Earlier samples are in blocks, unless they have been deleted.
func (d *Dir) WALStart() int64 {
	start := int64(math.MinInt64)
	for _, b := range d.Blocks {
		if !b.partial {
			start = max(start, b.Span.Maxt+1)
		}
	}
	return start
}

// walLabels returns the external labels of the logs, which record none: those of the blocks, if they all agree.
func (d *Dir) walLabels() labels.Labels {
	if len(d.Blocks) == 0 || slices.ContainsFunc(d.Blocks, func(b Block) bool { return !labels.Equal(b.Labels, d.Blocks[0].Labels) }) {
		return labels.EmptyLabels()
	}
	return d.Blocks[0].Labels
}
