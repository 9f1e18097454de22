package block

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// appendBytes is the memory of the series that Append collects before it spills them.
const appendBytes = 16 << 20

// Builder writes a part: it collects series, sorts them, and writes chunk rows and index as sorted tables for Pebble to
// ingest. Until Spill or Finish it keeps the label bytes and chunks, plus about 100 bytes for each series and 16 for each
// chunk. What it keeps of spilled series is limited by maxCollectorBytes and maxTimesBytes, so a part may be much larger than
// the memory.
//
// A Builder is not safe for concurrent use.
type Builder struct {
	tables tables
	// indexTables has the index without its header, if that is written beside the chunk rows. Otherwise tables has all rows.
	indexTables tables

	header  *header
	times   *timesWriter
	bands   bandWriter
	entries []entry // since the last Spill
	copied  int     // bytes that Append has allocated for them
	last    entry   // the last series that was spilled, without chunks
	index   *collector
	runs    []*run      // the index of the series before those of the collector
	summary *summarizer // nil unless Summarize was called
	key     []byte
	row     []byte

	appendLimit, collectorLimit int // appendBytes and maxCollectorBytes
}

// entry is a series to be written.
type entry struct {
	fingerprint series.Fingerprint
	labels      series.Labels
	chunks      []chunk.Chunk
	metric      []byte // metric name, a view of labels
}

// The memory of an entry and of each of its chunks while they are spilled, without labels and data.
const (
	entryBytes = 96
	chunkBytes = 80
)

// partOrder is the order of the series in a part: by band, metric, shard and labels.
type partOrder struct{ shardBits, bandBits uint8 }

func (m *Meta) order() partOrder { return partOrder{shardBits: m.ShardBits, bandBits: m.BandBits} }

func (o partOrder) compare(x, y *entry) int {
	a, b := x.fingerprint.Shard(o.shardBits), y.fingerprint.Shard(o.shardBits)
	if c := cmp.Compare(a>>o.bandBits, b>>o.bandBits); c != 0 {
		return c
	}
	if c := bytes.Compare(x.metric, y.metric); c != 0 {
		return c
	}
	if a != b {
		return cmp.Compare(a, b)
	}
	return series.CompareBytes(x.labels, y.labels)
}

func entryOf(s chunk.Series) entry {
	return entry{fingerprint: s.Fingerprint, labels: s.Labels, chunks: s.Chunks, metric: s.Labels.Get(model.MetricNameLabel)}
}

// NewBuilder returns a builder of the part that meta names. Of meta it uses Part, ShardBits, BandBits, the flush mark and Replaces.
// Tables are written to dir in the format of db.
func NewBuilder(fs vfs.FS, dir string, db *pebble.DB, meta Meta) *Builder {
	p := meta.Part
	name := fmt.Sprintf("%s-%d-%d", p.Tier, p.Start, p.Seq)
	return &Builder{
		times:       newTimesWriter(),
		tables:      tables{fs: fs, dir: dir, format: db.TableFormat(), large: bandTableBytes, name: name},
		indexTables: tables{fs: fs, dir: dir, format: db.TableFormat(), name: name + "-index"},
		index:       newCollector(),
		appendLimit: appendBytes, collectorLimit: maxCollectorBytes,
		header: &header{
			starts: []uint32{0},
			Part:   p, ShardBits: meta.ShardBits, BandBits: meta.BandBits, MinT: math.MaxInt64, MaxT: math.MinInt64,
			FlushedBefore: meta.FlushedBefore, FlushedSegment: meta.FlushedSegment, Replaces: meta.Replaces,
		},
	}
}

// InterruptWith makes the builder fail as soon as a function returns an error. It calls the function before each row.
func (b *Builder) InterruptWith(interrupted func() error) {
	b.tables.interrupted, b.indexTables.interrupted = interrupted, interrupted
}

// Summarize makes the builder record which series the part has on each day and with each label name. It must be called before any
// series is added.
func (b *Builder) Summarize() { b.summary = newSummarizer() }

// Add adds a series with its chunks, which must not change until Spill or Finish. Series may come in any order and more than
// once.
func (b *Builder) Add(s chunk.Series) error {
	if len(s.Chunks) == 0 {
		return fmt.Errorf("add series %s: it has no chunks", s.Labels)
	}
	if n := b.header.Series + int64(len(b.entries)); n >= math.MaxUint32 {
		return fmt.Errorf("add series %s: the part has %d already", s.Labels, n)
	}
	if !slices.IsSortedFunc(s.Chunks, byStart) {
		s.Chunks = joinChunks(s.Chunks, nil)
	}
	b.entries = append(b.entries, entryOf(s))
	return nil
}

// Append is Add for series that come once each, in the order of a part, as Scan returns them. It copies the series, and spills
// by itself. After an error the builder must be discarded.
func (b *Builder) Append(s chunk.Series) (err error) {
	if !slices.IsSortedFunc(s.Chunks, byStart) {
		s.Chunks = joinChunks(s.Chunks, nil)
	}
	// In a row without columns, the chunks refer to no timestamps of other parts.
	if b.row, err = chunk.AppendRowWithWidths(append(b.row[:0], s.Labels...), s.Chunks, nil); err != nil {
		return fmt.Errorf("add series %s: %w", s.Labels, err)
	}
	own := bytes.Clone(b.row)
	s.Labels = own[:len(s.Labels)]
	if s.Chunks, err = chunk.DecodeRow(make([]chunk.Chunk, 0, len(s.Chunks)), own[len(s.Labels):], nil); err != nil {
		return fmt.Errorf("add series %s: %w", s.Labels, err)
	}
	if err := b.Add(s); err != nil {
		return err
	}
	if b.copied += cap(own) + entryBytes + chunkBytes*len(s.Chunks); b.copied < b.appendLimit {
		return nil
	}
	b.times.remember()
	return b.Spill()
}

// Spill writes the chunks of the series added since the last call and releases the series. They must all come after the previous
// ones in the order of a part, as those of higher bands do. After an error no files are left, and the builder can't be used any
// more.
func (b *Builder) Spill() error {
	if err := b.spill(); err != nil {
		return b.fail(err)
	}
	return nil
}

// ReleaseFile closes the file of the current table, which is then opened again for each write. After an error no files are left.
func (b *Builder) ReleaseFile() error {
	if b.tables.file == nil {
		return nil
	}
	if err := b.tables.file.release(); err != nil {
		return b.fail(err)
	}
	return nil
}

// Finish writes the part and returns its tables. They must be ingested in one call, possibly together with those of other
// parts, and removed by the caller afterwards. After an error no files are left. The builder can't be used any more either
// way.
func (b *Builder) Finish() ([]string, Meta, error) { return b.finish(b.write) }

func (b *Builder) finish(write func() error) ([]string, Meta, error) {
	err := write()
	if err == nil {
		err = b.removeRuns()
	}
	if err != nil {
		return nil, b.header.Meta, b.fail(err)
	}

	b.entries, b.index = nil, nil
	b.header.Bytes = b.tables.bytes + b.indexTables.bytes
	return slices.Concat(b.tables.paths, b.indexTables.paths), b.header.Meta, nil
}

// Discard removes everything written so far. The builder can't be used any more.
func (b *Builder) Discard() error {
	b.entries, b.index = nil, nil
	return errors.Join(b.removeRuns(), b.tables.remove(), b.indexTables.remove())
}

func (b *Builder) removeRuns() error {
	var errs []error
	for _, r := range b.runs {
		errs = append(errs, r.remove())
	}
	b.runs = nil
	return errors.Join(errs...)
}

func (b *Builder) fail(err error) error {
	return errors.Join(fmt.Errorf("build part %s: %w", b.header.Part, err), b.Discard())
}

func (b *Builder) write() error {
	if len(b.entries) == 0 && b.header.Series == 0 {
		return errors.New("it has no series")
	}
	if err := b.spill(); err != nil {
		return err
	}
	b.entries = nil
	if err := b.endRows(); err != nil {
		return err
	}

	w := &indexWriter{tables: &b.tables, part: b.header.Part}
	sections, err := b.numberSymbols(w)
	if err != nil {
		return err
	}
	if err := b.writeHeader(); err != nil {
		return err
	}
	if err := writeSections(sections); err != nil {
		return err
	}
	return b.endIndex(w)
}

// endRows follows the last chunk row. It adds to the header what depends on all of them.
func (b *Builder) endRows() error {
	b.bands.endBand(b.header)
	b.header.times = uint32(len(b.times.columns))
	return b.tables.cut()
}

// numberSymbols follows the labels of the last series. It returns the writer of the sections that describe them.
func (b *Builder) numberSymbols(w *indexWriter) (sections sectionWriter, err error) {
	sections = &collectorWriter{indexWriter: w, from: b.index}
	if len(b.runs) > 0 {
		if err := b.writeRun(); err != nil {
			return nil, err
		}
		sections = &runMerger{indexWriter: w, runs: b.runs}
	}
	b.header.symbols, err = sections.number()
	return sections, err
}

func (b *Builder) writeHeader() error {
	return b.tables.set(keys.AppendHeader(nil, b.header.Part), b.header.encode(nil))
}

// endIndex writes the sections that follow the postings, which depend on the chunk rows.
func (b *Builder) endIndex(w *indexWriter) error {
	h := b.header
	if err := b.times.blocks(func(n int, block []byte) error { return w.block(keys.Times, n, block) }); err != nil {
		return err
	}
	if b.summary != nil {
		if err := b.summary.write(w, &h.Meta); err != nil {
			return err
		}
	}
	if err := b.bands.write(w, h); err != nil {
		return err
	}
	return w.tables.cut()
}

// collectLabels adds the sorted entries to the index.
func (b *Builder) collectLabels() error {
	for i := range b.entries {
		if c := b.index; c.bytes >= b.collectorLimit && c.series%rowsPerBlock == 0 {
			if err := b.writeRun(); err != nil {
				return err
			}
		}
		b.index.add(b.entries[i].labels)
		b.header.labels += uint64(len(b.index.last))
	}
	return nil
}

// writeRun empties the collector into a run.
func (b *Builder) writeRun() error {
	t := &b.tables
	r := &run{series: b.index.series, tables: tables{
		fs: t.fs, dir: t.dir, format: t.format, name: fmt.Sprintf("%s-run%d", t.name, len(b.runs)),
	}}
	if n := len(b.runs); n > 0 {
		r.first = b.runs[n-1].first + b.runs[n-1].series
	}
	b.runs = append(b.runs, r)
	w := &collectorWriter{indexWriter: &indexWriter{tables: &r.tables, part: b.header.Part}, from: b.index}
	b.index = newCollector()
	if _, err := w.number(); err != nil {
		return err
	}
	if err := writeSections(w); err != nil {
		return err
	}
	return r.tables.cut()
}

func (b *Builder) spill() error {
	if err := b.sortEntries(); err != nil || len(b.entries) == 0 {
		return err
	}
	if err := b.writeRows(); err != nil {
		return err
	}
	if err := b.collectLabels(); err != nil {
		return err
	}

	last := &b.entries[len(b.entries)-1]
	b.last = entry{fingerprint: last.fingerprint, labels: bytes.Clone(last.labels), metric: bytes.Clone(last.metric)}
	clear(b.entries)
	b.entries, b.copied = b.entries[:0], 0
	return nil
}

// sortEntries puts the entries into the order of the part, and checks that they can be written.
func (b *Builder) sortEntries() error {
	if err := b.check(); err != nil || len(b.entries) == 0 {
		return err
	}
	b.order()
	if first := &b.entries[0]; b.header.Series > 0 && b.header.order().compare(&b.last, first) >= 0 {
		return fmt.Errorf("series %s comes after %s, which is out of order", first.labels, b.last.labels)
	}
	return nil
}

// writeRows writes the chunk rows of the sorted entries.
func (b *Builder) writeRows() error {
	b.times.survey(b.entries)
	b.key = keys.AppendChunk(b.key[:0], b.header.Part, 0, 0)
	for i := range b.entries {
		e, ordinal := &b.entries[i], uint32(b.header.Series)
		b.count(e)
		if b.bands.add(b.header, e.fingerprint.Shard(b.header.ShardBits), ordinal) {
			if err := b.tables.cutLarge(); err != nil {
				return err
			}
		}
		if err := b.writeRow(e, ordinal); err != nil {
			return err
		}
		if b.summary != nil {
			b.summary.add(ordinal, e.labels, e.chunks)
		}
	}
	return nil
}

func (b *Builder) check() error {
	h := b.header
	if err := h.Part.Validate(); err != nil {
		return err
	}
	if h.ShardBits > maxShardBits {
		return fmt.Errorf("%d shard bits", h.ShardBits)
	}
	if h.BandBits > min(h.ShardBits, MaxBandBits) {
		return fmt.Errorf("%d band bits with %d shard bits", h.BandBits, h.ShardBits)
	}
	if len(h.Replaces) > MaxReplaces {
		return fmt.Errorf("it replaces %d parts", len(h.Replaces))
	}
	return nil
}

// order sorts the new series and merges duplicates.
func (b *Builder) order() {
	order, added := b.header.order(), b.entries
	slices.SortFunc(added, func(x, y entry) int { return order.compare(&x, &y) })
	kept := added[:1]
	for _, e := range added[1:] {
		if last := &kept[len(kept)-1]; bytes.Equal(last.labels, e.labels) {
			last.chunks = joinChunks(last.chunks, e.chunks)
			continue
		}
		kept = append(kept, e)
	}
	clear(added[len(kept):])
	b.entries = kept
}

func joinChunks(a, b []chunk.Chunk) []chunk.Chunk {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, byStart)
	return all
}

func byStart(x, y chunk.Chunk) int { return cmp.Compare(x.MinT, y.MinT) }

// count adds a series to the totals of the header.
func (b *Builder) count(e *entry) {
	h := b.header
	for _, c := range e.chunks {
		h.MinT, h.MaxT = min(h.MinT, c.MinT), max(h.MaxT, c.MaxT)
		h.Samples += int64(c.Samples)
	}
	h.Series++
}

func (b *Builder) writeRow(e *entry, ordinal uint32) error {
	keys.SetChunk(b.key, b.bands.first, ordinal)
	columns, err := b.times.columnsOf(e.chunks)
	if err != nil {
		return fmt.Errorf("series %s: %w", e.labels, err)
	}
	row, err := chunk.AppendRowWithWidths(b.row[:0], e.chunks, columns)
	if err != nil {
		return fmt.Errorf("series %s: %w", e.labels, err)
	}
	b.row = row
	b.header.ChunkBytes += int64(len(row))
	return b.tables.set(b.key, row)
}
