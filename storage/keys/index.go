package keys

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

// Section is a section of a part's index.
type Section byte

// The sections, in key order.
const (
	Header   Section = 0
	Symbols  Section = 1
	Labels   Section = 2
	Postings Section = 3
	Times    Section = 4
	Summary  Section = 5
	Days     Section = 6
	Names    Section = 7
	Shards   Section = 8
)

// IndexKey is a decoded index key.
type IndexKey struct {
	Part    Part
	Section Section
	Block   uint32 // for Symbols, Labels, Times, Days and Shards
	Name    []byte // for Postings and Names
	Value   []byte // for Postings; refers to the key
}

// Escapes in a label name, see doc.go.
const (
	escape     = 0x00
	escapeEnd  = 0x01
	escapeZero = 0xff
)

// AppendHeader appends the key of a part's header.
func AppendHeader(dst []byte, p Part) []byte {
	return append(AppendPart(dst, Index, p), byte(Header))
}

// AppendSummary appends the key of a part's summary.
func AppendSummary(dst []byte, p Part) []byte {
	return append(AppendPart(dst, Index, p), byte(Summary))
}

// AppendName appends the key of the postings of a label name with any value.
func AppendName(dst []byte, p Part, name string) []byte {
	return append(append(AppendPart(dst, Index, p), byte(Names)), name...)
}

// AppendBlock appends the key of a block of the sections Symbols, Labels, Times, Days and Shards.
func AppendBlock(dst []byte, p Part, s Section, block uint32) []byte {
	dst = append(AppendPart(dst, Index, p), byte(s))
	return binary.BigEndian.AppendUint32(dst, block)
}

// SetBlock changes the block number in a key made by AppendBlock with an empty dst.
func SetBlock(key []byte, block uint32) { binary.BigEndian.PutUint32(key[partLen+1:], block) }

// AppendPosting appends the key of the postings of a label.
func AppendPosting[S ~string | ~[]byte](dst []byte, p Part, name, value S) []byte {
	return append(AppendPostings(dst, p, name), value...)
}

// AppendPostings appends the common prefix of the postings keys of a label name.
func AppendPostings[S ~string | ~[]byte](dst []byte, p Part, name S) []byte {
	dst = append(AppendPart(dst, Index, p), byte(Postings))
	for i := range len(name) {
		dst = append(dst, name[i])
		if name[i] == escape {
			dst = append(dst, escapeZero)
		}
	}
	return append(dst, escape, escapeEnd)
}

// PostingsSpan returns the key range of the postings of a label name, for the values with a prefix.
func PostingsSpan(p Part, name, prefix string) (start, end []byte) {
	start = AppendPosting(nil, p, name, prefix)
	return start, successor(start)
}

// SectionSpan returns the key range of a section of a part.
func SectionSpan(p Part, s Section) (start, end []byte) {
	start = append(AppendPart(make([]byte, 0, partLen+1), Index, p), byte(s))
	return start, successor(start)
}

// ParseIndex decodes an index key.
func ParseIndex(key []byte) (IndexKey, error) {
	c, p, rest, err := ParsePart(key)
	if err != nil {
		return IndexKey{}, err
	}
	if c != Index || len(rest) == 0 {
		return IndexKey{}, fmt.Errorf("%w: %x does not belong to an index", errKey, clip(key))
	}
	k := IndexKey{Part: p, Section: Section(rest[0])}
	rest = rest[1:]
	switch k.Section {
	case Header, Summary:
		if len(rest) == 0 {
			return k, nil
		}
	case Symbols, Labels, Times, Days, Shards:
		if len(rest) == 4 {
			k.Block = binary.BigEndian.Uint32(rest)
			return k, nil
		}
	case Names:
		k.Name = rest
		return k, nil
	case Postings:
		var ok bool
		if k.Name, k.Value, ok = cutName(rest); ok {
			return k, nil
		}
	}
	return IndexKey{}, fmt.Errorf("%w: %x in an index", errKey, clip(key))
}

// cutName unescapes a name. It copies the name only if it has escapes.
func cutName(b []byte) (name, rest []byte, ok bool) {
	for from := 0; ; {
		i := bytes.IndexByte(b[from:], escape)
		if i < 0 || from+i+1 >= len(b) {
			return nil, nil, false
		}
		piece := b[from : from+i]
		mark := b[from+i+1]
		from += i + 2
		switch {
		case mark == escapeEnd && name == nil:
			return piece, b[from:], true
		case mark == escapeEnd:
			return append(name, piece...), b[from:], true
		case mark == escapeZero:
			name = append(append(name, piece...), escape)
		default:
			return nil, nil, false
		}
	}
}
