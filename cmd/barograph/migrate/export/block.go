package export

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"
	"github.com/prometheus/prometheus/tsdb/tombstones"

	"github.com/barograph-db/barograph/storage/base/fields"
)

// The memory that finishing a block takes, beside the bytes of its labels. It includes the index, which is mapped.
const (
	seriesMemory = 100
	labelMemory  = 8
	chunkMemory  = 8
	symbolMemory = 200
)

// segmentBytes is the size of a file of chunks. Each is allocated in full at first.
const segmentBytes = 128 << 20

// blockMeta is the content of a block's meta.json.
type blockMeta struct {
	ULID    ulid.ULID `json:"ulid"`
	MinTime int64     `json:"minTime"`
	MaxTime int64     `json:"maxTime"` // exclusive
	Stats   struct {
		NumSamples int64 `json:"numSamples"`
		NumSeries  int64 `json:"numSeries"`
		NumChunks  int64 `json:"numChunks"`
	} `json:"stats"`
	Compaction struct {
		Level   int         `json:"level"`
		Sources []ulid.ULID `json:"sources"`
	} `json:"compaction"`
	Version int `json:"version"`
}

// blockWriter writes one block from series that arrive in any order.
type blockWriter struct {
	dir     string
	meta    blockMeta
	series  []spooledSeries
	symbols map[string]struct{}
	// memory is about how many bytes finish will need.
	memory int64

	// The spool has a record for each series:
	//
	//	record = uvarint chunks | (varint mint | varint maxt | encoding u8 | uvarint length | data)...
	spool   *os.File
	buffer  *bufio.Writer
	spooled int64
	record  []byte
}

// spooledSeries is a series whose chunks are in the spool.
type spooledSeries struct {
	labels         labels.Labels
	offset, length int64
}

// newBlockWriter begins a block under a temporary name in parent. The caller must call close.
func newBlockWriter(parent string) (*blockWriter, error) {
	meta := blockMeta{ULID: ulid.Make(), MinTime: math.MaxInt64, MaxTime: math.MinInt64, Version: 1}
	meta.Compaction.Level = 1
	meta.Compaction.Sources = []ulid.ULID{meta.ULID}

	dir := filepath.Join(parent, meta.ULID.String()+temporarySuffix)
	if err := os.Mkdir(dir, 0o777); err != nil {
		return nil, err
	}
	spool, err := os.Create(filepath.Join(dir, "spool"))
	if err != nil {
		return nil, err
	}
	return &blockWriter{dir: dir, meta: meta, symbols: map[string]struct{}{}, spool: spool, buffer: bufio.NewWriterSize(spool, 1<<20)}, nil
}

// add adds a series with at least one chunk. Its chunks are sorted and do not overlap. The writer keeps the labels.
func (w *blockWriter) add(ls labels.Labels, metas []chunks.Meta) error {
	w.record = binary.AppendUvarint(w.record[:0], uint64(len(metas)))
	for _, m := range metas {
		w.record = binary.AppendVarint(w.record, m.MinTime)
		w.record = binary.AppendVarint(w.record, m.MaxTime)
		w.record = append(w.record, byte(m.Chunk.Encoding()))
		w.record = fields.AppendText(w.record, m.Chunk.Bytes())
		w.meta.Stats.NumSamples += int64(m.Chunk.NumSamples())
	}
	if _, err := w.buffer.Write(w.record); err != nil {
		return err
	}
	w.series = append(w.series, spooledSeries{labels: ls, offset: w.spooled, length: int64(len(w.record))})
	w.spooled += int64(len(w.record))

	w.meta.MinTime = min(w.meta.MinTime, metas[0].MinTime)
	w.meta.MaxTime = max(w.meta.MaxTime, metas[len(metas)-1].MaxTime+1)
	w.meta.Stats.NumSeries++
	w.meta.Stats.NumChunks += int64(len(metas))

	w.memory += seriesMemory + chunkMemory*int64(len(metas))
	ls.Range(func(l labels.Label) {
		w.memory += labelMemory + int64(len(l.Name)+len(l.Value))
		w.addSymbol(l.Name)
		w.addSymbol(l.Value)
	})
	return nil
}

func (w *blockWriter) addSymbol(symbol string) {
	if _, known := w.symbols[symbol]; !known {
		w.symbols[symbol] = struct{}{}
		w.memory += symbolMemory + 2*int64(len(symbol)) // The index has it twice.
	}
}

// finish writes the files of the block, and makes them durable. The block keeps its temporary name.
func (w *blockWriter) finish(ctx context.Context) error {
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	if err := w.writeChunksAndIndex(ctx); err != nil {
		return err
	}
	if err := os.Remove(w.spool.Name()); err != nil {
		return err
	}
	if _, err := tombstones.WriteFile(slog.New(slog.DiscardHandler), w.dir, tombstones.NewMemTombstones()); err != nil {
		return err
	}
	meta, err := json.MarshalIndent(w.meta, "", "\t")
	if err != nil {
		return err
	}
	return replaceFile(filepath.Join(w.dir, "meta.json"), meta)
}

func (w *blockWriter) writeChunksAndIndex(ctx context.Context) (err error) {
	chunkWriter, err := chunks.NewWriter(filepath.Join(w.dir, "chunks"), chunks.WithSegmentSize(segmentBytes))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, chunkWriter.Close()) }()
	indexWriter, err := index.NewWriter(ctx, filepath.Join(w.dir, "index"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, indexWriter.Close()) }()

	for _, symbol := range slices.Sorted(maps.Keys(w.symbols)) {
		if err := indexWriter.AddSymbol(symbol); err != nil {
			return err
		}
	}
	w.symbols = nil

	slices.SortFunc(w.series, func(a, b spooledSeries) int { return labels.Compare(a.labels, b.labels) })
	for i, s := range w.series {
		metas, err := w.readChunks(s)
		if err != nil {
			return fmt.Errorf("read %s: %w", w.spool.Name(), err)
		}
		if err := chunkWriter.WriteChunks(metas...); err != nil {
			return err
		}
		if err := indexWriter.AddSeries(promstorage.SeriesRef(i), s.labels, metas...); err != nil {
			return err
		}
	}
	w.series = nil // Closing the index needs the memory.
	return nil
}

// readChunks returns the chunks of a series. They are valid until the next call.
func (w *blockWriter) readChunks(s spooledSeries) ([]chunks.Meta, error) {
	w.record = slices.Grow(w.record[:0], int(s.length))[:s.length]
	if _, err := w.spool.ReadAt(w.record, s.offset); err != nil {
		return nil, err
	}
	return decodeRecord(w.record)
}

var errRecord = errors.New("corrupt record")

// decodeRecord returns the chunks in a record of the spool. They refer to the record.
func decodeRecord(record []byte) ([]chunks.Meta, error) {
	const minChunkBytes = 4
	r := fields.Of(record, errRecord)
	metas := make([]chunks.Meta, r.Count(minChunkBytes))
	for i := range metas {
		m := &metas[i]
		m.MinTime = r.Varint()
		m.MaxTime = r.Varint()
		encoding := chunkenc.Encoding(r.Byte())

		var err error
		if m.Chunk, err = chunkenc.FromData(encoding, r.Text()); err != nil {
			return nil, errors.Join(r.Err(), err)
		}
	}
	return metas, r.End()
}

// close releases the spool, which has been read or is no longer needed.
func (w *blockWriter) close() { _ = w.spool.Close() }
