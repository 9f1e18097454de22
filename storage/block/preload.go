package block

import (
	"errors"
	"iter"
	"strings"

	"github.com/barograph-db/barograph/storage/keys"
)

// Symbols are sorted by their text and series by their shard, so even a few thousand consecutive series use almost every block of
// symbols. If the blocks do not all fit into memory, a reader that fetched them on demand would decompress one for each label.
//
// Readers of many series therefore work in batches. They first collect the symbol numbers in the label rows of a batch, then
// read each block once, and keep only those symbols.

// typicalSymbolBytes is the assumed memory of a symbol until some have been read.
const typicalSymbolBytes = 64

// errSymbolsTooLarge means that the symbols of a batch exceed their memory.
var errSymbolsTooLarge = errors.New("the symbols of a batch exceed their memory")

// preloader supplies a labelReader with the symbols of one batch of series after the other.
type preloader struct {
	text *labelReader
	// limit is the memory for the symbols of a batch. It does not apply to a single series.
	limit int64
	// useCache makes it read blocks through the cache.
	useCache bool
	// take is called for the symbols that it keeps, unless it is nil.
	take func(bytes int64) error

	maxSymbols int   // of the next batch
	bytes      int64 // of the current batch
}

func newPreloader(text *labelReader, limit int64) *preloader {
	return &preloader{text: text, limit: limit, maxSymbols: int(limit / typicalSymbolBytes)}
}

// load replaces the reader's symbols by those of as many of the ordinals as fit, and returns their number. It may go through the
// sequence several times, and loads all that the last time has yielded.
func (l *preloader) load(ordinals iter.Seq[uint32]) (int, error) {
	for {
		batch, err := l.collect(ordinals)
		if err != nil {
			return 0, err
		}

		err = l.read(batch)
		if errors.Is(err, errSymbolsTooLarge) {
			l.maxSymbols = batch.symbols / 2
			continue
		}
		if err != nil {
			return 0, err
		}

		// The next batch has similar symbols. The margin makes it unlikely that it has to be read twice.
		l.maxSymbols = int(int64(batch.symbols) * (l.limit - l.limit/8) / max(l.bytes, 1))
		return batch.series, nil
	}
}

// symbolBatch says which symbols some series use.
type symbolBatch struct {
	used            []symbolMask // by block
	series, symbols int
}

func (b *symbolBatch) add(refs []uint32) error {
	for _, ref := range refs {
		if int(ref>>symbolBits) >= len(b.used) {
			return decodeErrorf("there is no symbol %d", ref)
		}
		if mask := &b.used[ref>>symbolBits]; !mask.has(ref % symbolsPerBlock) {
			mask.add(ref % symbolsPerBlock)
			b.symbols++
		}
	}
	return nil
}

// collect reads label rows until they use more than maxSymbols.
func (l *preloader) collect(ordinals iter.Seq[uint32]) (*symbolBatch, error) {
	part := l.text.part
	blocks, err := part.blocks(l.text.reader, keys.Labels)
	if err != nil {
		return nil, err
	}
	defer blocks.close()

	batch := &symbolBatch{used: make([]symbolMask, len(l.text.symbols))}
	ahead := labelReader{part: part}
	for ordinal := range ordinals {
		block, err := blocks.at(ordinal / rowsPerBlock)
		if err != nil {
			return nil, err
		}
		if err := ahead.seek(block, ordinal); err != nil {
			return nil, err
		}

		// The leading labels are those of the previous series.
		row := &ahead.rows
		if err := errors.Join(batch.add(row.names()[row.same:]), batch.add(row.values[row.same:])); err != nil {
			return nil, part.readError("labels", err)
		}
		row.mark()

		batch.series++
		if batch.symbols > l.maxSymbols {
			break
		}
	}
	return batch, nil
}

// read gives the reader the symbols of a batch.
func (l *preloader) read(batch *symbolBatch) error {
	blocks, err := l.text.part.blocks(l.text.reader, keys.Symbols)
	if err != nil {
		return err
	}
	defer blocks.close()
	blocks.what = "symbols"

	clear(l.text.symbols)
	l.bytes = 0
	for n := range batch.used {
		used := &batch.used[n]
		if *used == (symbolMask{}) {
			continue
		}
		whole, err := l.block(blocks, uint32(n))
		if err != nil {
			return err
		}

		l.text.symbols[n] = whole.only(used)
		l.bytes += l.text.symbols[n].size()
		if l.take != nil {
			if err := l.take(l.text.symbols[n].size()); err != nil {
				return err
			}
		}
		if l.bytes > l.limit && batch.series > 1 {
			return errSymbolsTooLarge
		}
	}
	return nil
}

func (l *preloader) block(blocks *rowReader, n uint32) (*symbolBlock, error) {
	if l.useCache {
		return l.text.part.symbolBlock(l.text.reader, n)
	}

	encoded, err := blocks.at(n)
	if err != nil {
		return nil, err
	}
	block, err := decodeSymbols(encoded)
	if err != nil {
		return nil, l.text.part.readError("symbols", err)
	}
	return block, nil
}

// only returns a block with those symbols of a whole block that are in the mask.
func (s *symbolBlock) only(mask *symbolMask) *symbolBlock {
	count, size := 0, 0
	for i := range mask.all() {
		if symbol, ok := s.at(i); ok {
			count++
			size += len(symbol)
		}
	}
	if count == len(s.ends) {
		return s
	}

	var data strings.Builder
	data.Grow(size)
	ends := make([]uint32, 0, count)
	for i := range mask.all() {
		if symbol, ok := s.at(i); ok {
			data.WriteString(symbol)
			ends = append(ends, uint32(data.Len()))
		}
	}
	return &symbolBlock{data: data.String(), ends: ends, mask: mask}
}
