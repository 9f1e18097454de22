package block

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/chunk"
)

const (
	// scanAheadBytes is how much a scan reads ahead in all parts together, and maxCursorAheadBytes how much in one band.
	scanAheadBytes      = 8 << 20
	maxCursorAheadBytes = 256 << 10
	// scanIndexBytes limits the symbols and the blocks of timestamps that a scan keeps. Symbols get up to three quarters, and are
	// loaded in batches beyond that. Further blocks of timestamps are read whenever they are needed: a scan uses all of them about
	// equally often, so replacing one would gain nothing.
	scanIndexBytes = 128 << 20
)

// Piece is what one part has of a series.
type Piece struct {
	// Part is the index of the part among those that are scanned.
	Part int
	chunk.Series
}

// ScanError is the error of reading one of the parts of a scan.
type ScanError struct {
	// Part is the index of the part among those that are scanned.
	Part int
	Err  error
}

func (e *ScanError) Error() string { return e.Err.Error() }

func (e *ScanError) Unwrap() error { return e.Err }

// Scan calls visit for each series of the parts, except those of hidden shards, in the order of the one with the widest bands. The
// pieces are in the order of the parts, and valid only during the call. All parts must have the same ShardBits.
//
// The memory of a scan does not depend on the size of the parts. It bypasses the cache, so that it evicts nothing that queries
// need.
func Scan(r pebble.Reader, parts []*Part, visit func([]Piece) error) error {
	widest := uint8(0)
	for _, p := range parts {
		widest = max(widest, p.meta.BandBits)
	}
	return ScanInBands(r, parts, widest, visit)
}

// ScanInBands is Scan in the order of a part with that Meta.BandBits, which must not be less than that of any of the parts.
func ScanInBands(r pebble.Reader, parts []*Part, bandBits uint8, visit func([]Piece) error) error {
	if len(parts) == 0 {
		return nil
	}
	cursors := 0
	for _, p := range parts {
		if p.meta.ShardBits != parts[0].meta.ShardBits {
			return fmt.Errorf("scan parts %s and %s: they have different numbers of shards", parts[0].meta.Part, p.meta.Part)
		}
		if p.meta.BandBits > bandBits {
			return fmt.Errorf("scan part %s: its bands have more than %d shards", p.meta.Part, 1<<bandBits)
		}
		cursors += 1 << (bandBits - p.meta.BandBits)
	}

	s := &scan{
		reader: r, order: partOrder{shardBits: parts[0].meta.ShardBits, bandBits: bandBits},
		indexLimit: scanIndexBytes, ahead: min(scanAheadBytes/cursors, maxCursorAheadBytes),
	}
	return s.run(parts, visit)
}

// scan is a Scan in progress.
type scan struct {
	reader     pebble.Reader
	order      partOrder
	ahead      int // bytes for each cursor
	indexLimit int64
	indexBytes int64
	inputs     []*scanInput
}

func (s *scan) run(parts []*Part, visit func([]Piece) error) error {
	for i, p := range parts {
		in, err := s.newInput(i, p)
		if err != nil {
			return &ScanError{i, err}
		}
		s.inputs = append(s.inputs, in)
	}
	s.shareSymbolMemory()

	var pieces []Piece
	return join(s.inputs, func(equal []int) error {
		pieces = pieces[:0]
		for _, i := range equal {
			series, err := s.inputs[i].series()
			if err != nil {
				return &ScanError{i, err}
			}
			pieces = append(pieces, Piece{i, series})
		}
		return visit(pieces)
	})
}

// shareSymbolMemory divides the memory for symbols among the inputs, in proportion to the number that their parts have.
func (s *scan) shareSymbolMemory() {
	var total int64
	for _, in := range s.inputs {
		total += int64(in.header.symbols)
	}
	for _, in := range s.inputs {
		in.symbols = newPreloader(in.text, s.indexLimit/4*3*int64(in.header.symbols)/max(total, 1))
		s.indexBytes += in.symbols.limit
	}
}

// keep reports whether there is room for another block of timestamps, and accounts for it.
func (s *scan) keep(bytes int64) bool {
	if s.indexBytes+bytes > s.indexLimit {
		return false
	}
	s.indexBytes += bytes
	return true
}
