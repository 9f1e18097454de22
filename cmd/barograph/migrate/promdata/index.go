package promdata

import (
	"context"
	"fmt"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/fileutil"
	"github.com/prometheus/prometheus/tsdb/index"
)

const indexName = "index"

// blockIndex reads the entries of series from the index of a block. Only the symbols are read through a memory map.
type blockIndex struct {
	file    *file
	mapped  *fileutil.MmapFile
	symbols *index.Symbols
	align   int64 // A reference times this is the offset of the entry.
	recent  [1024]symbol
	builder labels.ScratchBuilder
	metas   []chunks.Meta
}

// symbol is a cached label name or value.
type symbol struct {
	ref  uint32
	text string
}

// mappedBytes implements index.ByteSlice.
type mappedBytes []byte

func (b mappedBytes) Len() int                    { return len(b) }
func (b mappedBytes) Range(start, end int) []byte { return b[start:end] }

// openIndex opens an index, and returns the references of the series of some metrics, or of all if metrics is nil.
func openIndex(ctx context.Context, path string, metrics []string) (_ *blockIndex, refs []uint32, err error) {
	r, err := index.NewFileReader(path, index.DecodePostingsRaw)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = r.Close() }()
	name, value := index.AllPostingsKey()
	values := []string{value}
	if metrics != nil {
		name, values = model.MetricNameLabel, slices.Sorted(slices.Values(metrics))
	}
	postings, err := r.Postings(ctx, name, values...)
	if err != nil {
		return nil, nil, err
	}
	for postings.Next() {
		refs = append(refs, uint32(postings.At())) // They have 32 bits in the file.
	}
	if err := postings.Err(); err != nil {
		return nil, nil, err
	}
	x := &blockIndex{align: 16}
	if r.Version() == index.FormatV1 {
		x.align = 1
	}
	if err := x.open(path, r.Version()); err != nil {
		x.close()
		return nil, nil, err
	}
	return x, refs, nil
}

func (x *blockIndex) open(path string, version int) (err error) {
	if x.file, err = openFile(path); err != nil {
		return err
	}
	if x.mapped, err = fileutil.OpenMmapFile(path); err != nil {
		return err
	}
	toc, err := index.NewTOCFromByteSlice(mappedBytes(x.mapped.Bytes()))
	if err != nil {
		return err
	}
	x.symbols, err = index.NewSymbols(mappedBytes(x.mapped.Bytes()), version, int(toc.Symbols))
	return err
}

// series returns the labels and the chunks of a series. The chunks are valid until the next call. See file.section for
// ahead.
func (x *blockIndex) series(ref storage.SeriesRef, ahead int64) (labels.Labels, []chunks.Meta, error) {
	entry, err := x.file.section(int64(ref)*x.align, 0, ahead)
	if err == nil {
		err = (&index.Decoder{LookupSymbol: x.lookup}).Series(entry, &x.builder, &x.metas)
	}
	if err != nil {
		return labels.EmptyLabels(), nil, fmt.Errorf("a series at offset %d of the index: %w", int64(ref)*x.align, err)
	}
	x.builder.Sort() // Some old versions of Prometheus stored unsorted labels.
	return x.builder.Labels(), x.metas, nil
}

func (x *blockIndex) lookup(_ context.Context, ref uint32) (string, error) {
	s := &x.recent[ref%uint32(len(x.recent))]
	if s.ref != ref || s.text == "" {
		text, err := x.symbols.Lookup(ref)
		if err != nil {
			return "", err
		}
		*s = symbol{ref, text}
	}
	return s.text, nil
}

func (x *blockIndex) close() {
	if x.file != nil {
		x.file.close()
	}
	if x.mapped != nil {
		_ = x.mapped.Close() // It was only read.
	}
}
