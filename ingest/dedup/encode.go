package dedup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
)

// docs/internals/formats/dedup.md defines the encoding of commands, answers and snapshots.
const (
	version = 1

	kindElect = 1
	kindHear  = 2

	// maxText limits the values of the two labels.
	maxText = 256
	// maxPairs limits the number of pairs, regardless of the options.
	maxPairs = 1 << 16
	// maxHearings is the maximum number of reports in a command.
	maxHearings = 1 << 10
)

var errFormat = errors.New("elections of HA pairs are corrupt")

func (c command) encode() []byte {
	if len(c.heard) > 0 {
		dst := binary.AppendUvarint([]byte{version, kindHear}, uint64(len(c.heard)))
		for _, h := range c.heard {
			dst = appendHeard(fields.AppendText(fields.AppendText(dst, h.pair), h.replica), h.at, h.quiet, h.newest)
			dst = binary.AppendVarint(dst, h.oldest)
		}
		return dst
	}
	e := c.elect
	dst := fields.AppendText(fields.AppendText([]byte{version, kindElect}, e.pair), e.replica)
	dst = binary.AppendUvarint(dst, e.seq)
	dst = binary.AppendVarint(binary.AppendVarint(dst, e.at), e.after)
	return binary.AppendUvarint(dst, e.most)
}

func appendTerm(dst []byte, t term) []byte {
	dst = binary.AppendUvarint(fields.AppendText(dst, t.replica), t.seq)
	dst = binary.AppendVarint(appendHeard(dst, t.heard, t.quiet, t.newest), t.after)
	return binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(dst, t.usual), t.away.from), t.away.to)
}

func appendHeard(dst []byte, at int64, quiet bool, newest int64) []byte {
	dst = append(binary.AppendVarint(dst, at), 0)
	if quiet {
		dst[len(dst)-1] = 1
	}
	return binary.AppendVarint(dst, newest)
}

func encodeAnswer(s status, t term) []byte { return appendTerm([]byte{version, byte(s)}, t) }

func (s *terms) encode() []byte {
	dst := binary.AppendUvarint([]byte{version}, s.seq)
	dst = binary.AppendUvarint(dst, uint64(len(s.pairs)))
	for _, name := range slices.Sorted(maps.Keys(s.pairs)) {
		dst = appendTerm(fields.AppendText(dst, name), s.pairs[name])
	}
	return dst
}

type reader struct{ fields.Reader }

func read(data []byte) *reader {
	r := &reader{fields.Of(data, errFormat)}
	r.Version(version)
	return r
}

// text reads a text that must not be empty.
func (r *reader) text() string {
	n := r.UpTo(maxText)
	if n == 0 {
		r.Invalid()
	}
	return string(r.Bytes(n))
}

func (r *reader) bool() bool {
	b := r.Byte()
	if b > 1 {
		r.Invalid()
	}
	return b == 1
}

func (r *reader) term() term {
	return term{
		replica: r.text(), seq: r.Uvarint(), heard: r.Varint(), quiet: r.bool(), newest: r.Varint(), after: r.Varint(),
		usual: r.Varint(), away: absence{r.Varint(), r.Varint()},
	}
}

func decodeCommand(data []byte) (c command, err error) {
	r := read(data)
	switch r.Byte() {
	case kindElect:
		c.elect = election{
			pair: r.text(), replica: r.text(), seq: r.Uvarint(), at: r.Varint(), after: r.Varint(), most: r.Uvarint(),
		}
	case kindHear:
		n := r.UpTo(maxHearings)
		if n == 0 {
			r.Invalid()
		}
		for range n {
			c.heard = append(c.heard, hearing{pair: r.text(), replica: r.text(), at: r.Varint(), quiet: r.bool(), newest: r.Varint(), oldest: r.Varint()})
		}
	default:
		r.Invalid()
	}
	if err := r.End(); err != nil {
		return command{}, fmt.Errorf("decode command: %w", err)
	}
	return c, nil
}

// noTerm is the encoding of a missing term.
const noTerm = "\x00\x00\x00\x00\x00\x00\x00\x00\x00"

// decodeAnswer decodes the answer to an election, with the pair's term if there is one.
func decodeAnswer(data []byte) (s status, t term, err error) {
	r := read(data)
	s = status(r.Byte())
	if s > bad {
		r.Invalid()
	}
	if string(r.Rest) == noTerm {
		return s, term{}, nil
	}
	t = r.term()
	if err := r.End(); err != nil {
		return bad, term{}, fmt.Errorf("decode answer: %w", err)
	}
	return s, t, nil
}

// decodeTerms decodes a snapshot. An empty one is the initial state.
func decodeTerms(data []byte) (terms, error) {
	s := terms{pairs: map[string]term{}}
	if len(data) == 0 {
		return s, nil
	}
	r := read(data)
	s.seq = r.Uvarint()
	last := ""
	for range r.UpTo(maxPairs) {
		if r.Err() != nil {
			break
		}
		name := r.text()
		t := r.term()
		if name <= last || t.seq == 0 || t.seq > s.seq {
			r.Invalid()
		}
		last = name
		s.pairs[name] = t
	}
	if err := r.End(); err != nil {
		return terms{}, fmt.Errorf("decode elections: %w", err)
	}
	return s, nil
}
