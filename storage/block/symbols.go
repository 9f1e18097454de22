package block

import (
	"encoding/binary"
	"iter"
	"math/bits"

	"github.com/barograph-db/barograph/storage/base/fields"
)

// symbolsPerBlock is the number of symbols in each block except the last. It is a power of two, so that the block of a
// symbol and its index there are a shift and a mask.
const (
	symbolBits      = 8
	symbolsPerBlock = 1 << symbolBits
)

// A block of symbols has each symbol as in canonical label bytes (package series): uvarint len | bytes. So a symbol is
// copied into a label set unchanged.

// appendSymbol appends a symbol to its block.
func appendSymbol(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// symbolBlock is a decoded block of symbols.
type symbolBlock struct {
	data string
	ends []uint32 // end of each symbol in data; symbol i begins at the end of i-1
	// mask says which symbols were kept; nil means all.
	mask *symbolMask
}

// symbolMask has a bit for each symbol of a block.
type symbolMask [symbolsPerBlock / 64]uint64

func (m *symbolMask) add(i uint32) { m[i/64] |= 1 << (i % 64) }

func (m *symbolMask) has(i uint32) bool { return m[i/64]&(1<<(i%64)) != 0 }

// rank returns how many of the symbols before i are in the mask.
func (m *symbolMask) rank(i uint32) uint32 {
	n := bits.OnesCount64(m[i/64] & (1<<(i%64) - 1))
	for _, word := range m[:i/64] {
		n += bits.OnesCount64(word)
	}
	return uint32(n)
}

func (m *symbolMask) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for i, word := range m {
			for ; word != 0; word &= word - 1 {
				if !yield(uint32(i*64 + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

// decodeSymbols decodes a block. It keeps no reference to b.
func decodeSymbols(b []byte) (*symbolBlock, error) {
	s := &symbolBlock{data: string(b), ends: make([]uint32, 0, min(symbolsPerBlock, len(b)))}
	c := fields.Reader{Rest: b}
	for len(c.Rest) > 0 {
		c.Bytes(c.Uvarint())
		if c.Err() != nil || len(s.ends) == symbolsPerBlock {
			return nil, decodeErrorf("symbols")
		}
		s.ends = append(s.ends, uint32(len(b)-len(c.Rest)))
	}
	return s, nil
}

// at returns the i-th symbol that the block has kept, with its length prefix; false if there is none.
func (s *symbolBlock) at(i uint32) (string, bool) {
	if i >= uint32(len(s.ends)) {
		return "", false
	}
	from := uint32(0)
	if i > 0 {
		from = s.ends[i-1]
	}
	return s.data[from:s.ends[i]], true
}

// size returns the memory used, for the cache.
func (s *symbolBlock) size() int64 { return int64(len(s.data)) + 4*int64(cap(s.ends)) + 64 }
