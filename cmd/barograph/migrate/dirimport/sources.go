package dirimport

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/promdata"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/series"
)

// open opens all directories.
func (im *importer) open() error {
	var seen []os.FileInfo
	for _, path := range im.Paths {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			continue
		}
		seen = append(seen, info)
		if path, err = filepath.Abs(path); err != nil {
			return err
		}
		if err := im.openDir(path); err != nil {
			return err
		}
	}
	for _, s := range im.stores {
		s.budget = im.BufferBytes / len(im.stores)
	}
	return nil
}

// openDir opens a directory with the data of Prometheus, of a node, or of both. Both call it "data" by default, so a node
// that replaces a Prometheus may be running in the directory that is imported.
func (im *importer) openDir(path string) error {
	data, err := promdata.Open(path)
	if err == nil {
		im.prometheus = append(im.prometheus, data)
	} else if !errors.Is(err, promdata.ErrNone) {
		return err
	}
	if _, err := os.Stat(filepath.Join(path, "store")); err != nil { // Opening the store would create one.
		if data == nil {
			return fmt.Errorf("%s is not a data directory of Barograph or Prometheus: %w", path, err)
		}
		return nil
	}
	s, err := openStore(path, im.losses.addUnreadable)
	if data != nil && errors.Is(err, storage.ErrLocked) {
		fmt.Fprintf(im.Out, "A node is running on %s, so only the data of Prometheus is imported from it.\n", oneLine(path))
		return nil
	}
	if err != nil {
		return err
	}
	im.stores = append(im.stores, s)
	im.readSnapshot(s)
	return nil
}

// load reads the logs of Prometheus, and returns the extents of all directories.
func (im *importer) load(ctx context.Context) (all []extent, _ error) {
	for _, data := range im.prometheus {
		r, err := data.NewReader(ctx, promdata.Options{
			Relabel: im.relabelPrometheus(ctx), ExportLabels: im.ExportLabels,
			Lost: im.losses.addUnreadable, BufferBytes: im.BufferBytes / len(im.prometheus),
		})
		if err != nil {
			return nil, err
		}
		im.readers = append(im.readers, r)
		for _, e := range r.Extents() {
			all = append(all, extent{Span: e.Span, samples: e.Samples})
		}
	}
	for _, s := range im.stores {
		all = append(all, s.extents()...)
	}
	return all, nil
}

// relabelPrometheus returns the function that gives a series of Prometheus its labels on the server. The series of
// Barograph keep their bounds, so that a restored cluster gives the same answers as the original.
func (im *importer) relabelPrometheus(ctx context.Context) func(labels.Labels) (labels.Labels, error) {
	return func(ls labels.Labels) (labels.Labels, error) {
		if ls = im.relabel(ls); im.KeepBounds {
			return ls, nil
		}
		return im.speller.respell(ctx, ls)
	}
}

// read returns the series that the directories have in a time range.
func (im *importer) read(ctx context.Context, span series.Span) (runs []input) {
	if im.source != nil {
		return []input{{run: im.readSource(ctx, span)}}
	}
	for _, r := range im.readers {
		runs = append(runs, im.inputs(r.Read(ctx, span))...)
	}
	for _, s := range im.stores {
		if im.relabels() {
			runs = append(runs, input{run: s.readRelabelled(ctx, span, im.relabel)})
		} else {
			runs = append(runs, input{run: s.read(ctx, span)})
		}
	}
	return runs
}

func (im *importer) inputs(runs []promdata.Run) (all []input) {
	for _, r := range runs {
		all = append(all, input{r.Series, im.origin(r)})
	}
	return all
}

// reportSkippedBlocks names the blocks that will not be read. A downsampled block is a loss only if no raw blocks have
// the same samples.
func (im *importer) reportSkippedBlocks() {
	raw := map[string][]series.Span{} // by tenant and external labels
	key := func(b promdata.Block) string { return b.Tenant + b.Labels.String() }
	for _, data := range im.prometheus {
		for _, b := range data.Blocks {
			raw[key(b)] = append(raw[key(b)], b.Span)
		}
	}
	var gaps []extent
	for _, data := range im.prometheus {
		for _, err := range data.Broken {
			im.warn("skipping %v", err)
			im.losses.addUnreadable(err)
		}
		for _, b := range data.Deleted {
			if b.Span.Overlaps(im.span) {
				state := "other blocks cover that time"
				if !covers(raw[key(b)], b.Span.Intersect(im.span)) {
					state = "no other raw block covers that time, so remove its deletion marks if you need it"
				}
				im.warn("skipping %s, which is marked for deletion, %s; %s", b.Path, between(b.Span), state)
			}
		}
		for _, b := range data.Downsampled {
			if !b.Span.Overlaps(im.span) {
				continue
			}
			state := "raw blocks cover that time"
			if needed := b.Span.Intersect(im.span); !covers(raw[key(b)], needed) {
				state, gaps = "raw blocks do not cover that time", append(gaps, extent{Span: needed})
			}
			im.warn("skipping %s, which Thanos has downsampled to %s, %s; %s", b.Path, model.Duration(b.Resolution), between(b.Span), state)
		}
	}
	if len(gaps) > 0 {
		im.losses.add("%s that Thanos has downsampled, %s, for which the raw blocks are missing", counted(len(gaps), "block"), between(total(gaps).Span))
	}
}

func (im *importer) close() (err error) {
	for _, r := range im.readers {
		r.Close()
	}
	for _, s := range im.stores {
		err = errors.Join(err, s.db.Close())
	}
	return err
}
