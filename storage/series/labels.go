package series

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"
)

// Labels is a label set in the canonical encoding described in the package documentation. It is immutable.
type Labels []byte

// errLabels marks errors about invalid label bytes.
var errLabels = errors.New("label bytes are not canonical")

// Pair is one label.
type Pair struct{ Name, Value []byte }

// AppendPair appends a label to canonical label bytes. The caller must ensure the order.
func AppendPair[S ~string | ~[]byte](dst Labels, name, value S) Labels {
	dst = binary.AppendUvarint(dst, uint64(len(name)))
	dst = append(dst, name...)
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	return append(dst, value...)
}

// FromLabels appends the canonical form of ls to dst.
func FromLabels(dst Labels, ls labels.Labels) Labels {
	ls.Range(func(l labels.Label) {
		if l.Value != "" {
			dst = AppendPair(dst, l.Name, l.Value)
		}
	})
	return dst
}

// FromStrings returns the label bytes of alternating names and values; for tests and constants. It panics if the number of
// strings is odd.
func FromStrings(ss ...string) Labels { return FromLabels(nil, labels.FromStrings(ss...)) }

// FromPairs appends the canonical form of pairs to dst. It sorts pairs in place and drops those with an empty value.
// Duplicate names are an error.
func FromPairs(dst Labels, pairs []Pair) (Labels, error) {
	slices.SortFunc(pairs, func(a, b Pair) int { return bytes.Compare(a.Name, b.Name) })
	for i, p := range pairs {
		if i > 0 && bytes.Equal(p.Name, pairs[i-1].Name) {
			return dst, fmt.Errorf("label %q is given twice", p.Name)
		}
		if len(p.Value) > 0 {
			dst = AppendPair(dst, p.Name, p.Value)
		}
	}
	return dst, nil
}

// Fingerprint returns the fingerprint of the label set.
func (l Labels) Fingerprint() Fingerprint { return Fingerprint(xxhash.Sum64(l)) }

// next returns the first label of l and the rest. ok is false at the end and for invalid bytes.
func (l Labels) next() (name, value []byte, rest Labels, ok bool) {
	// Both lengths nearly always fit in one byte.
	if len(l) > 0 && l[0] < 0x80 {
		nameEnd := int(l[0]) + 1
		if nameEnd < len(l) && l[nameEnd] < 0x80 {
			end := nameEnd + 1 + int(l[nameEnd])
			if end <= len(l) {
				return l[1:nameEnd:nameEnd], l[nameEnd+1 : end : end], l[end:], true
			}
		}
	}

	if name, rest, ok = cut(l); !ok {
		return nil, nil, nil, false
	}
	value, rest, ok = cut(rest)
	return name, value, rest, ok
}

func cut(b []byte) (field, rest []byte, ok bool) {
	if len(b) > 0 && b[0] < 0x80 { // The length nearly always fits in one byte.
		if n := int(b[0]) + 1; n <= len(b) {
			return b[1:n:n], b[n:], true
		}
		return nil, nil, false
	}
	n, k := binary.Uvarint(b)
	if k <= 0 || n > uint64(len(b)-k) || b[k-1] == 0 { // A canonical length has no trailing zero byte.
		return nil, nil, false
	}
	end := k + int(n)
	return b[k:end:end], b[end:], true
}

// All yields the labels in order. The slices refer to l.
func (l Labels) All() func(yield func(name, value []byte) bool) {
	return func(yield func(name, value []byte) bool) {
		for len(l) > 0 {
			name, value, rest, ok := l.next()
			if !ok || !yield(name, value) {
				return
			}
			l = rest
		}
	}
}

// Get returns the value of the label, nil if there is none. The slice refers to l.
func (l Labels) Get(name string) []byte {
	for n, v := range l.All() {
		if string(n) == name {
			return v
		}
	}
	return nil
}

// Len returns the number of labels.
func (l Labels) Len() int {
	n := 0
	for range l.All() {
		n++
	}
	return n
}

// Validate returns an error unless l is canonical. It must be called once for bytes from disk or network.
func (l Labels) Validate() error {
	var last []byte
	for first := true; len(l) > 0; first = false {
		name, value, rest, ok := l.next()
		if !ok {
			return fmt.Errorf("%w: cut short", errLabels)
		}
		if len(name) == 0 || len(value) == 0 {
			return fmt.Errorf("%w: empty name or value", errLabels)
		}
		if !first && bytes.Compare(last, name) >= 0 {
			return fmt.Errorf("%w: %q after %q", errLabels, name, last)
		}
		last, l = name, rest
	}
	return nil
}

// Labels converts to the type of the Prometheus library. b is scratch space.
func (l Labels) Labels(b *labels.ScratchBuilder) labels.Labels {
	b.Reset()
	for n, v := range l.All() {
		b.Add(string(n), string(v))
	}
	return b.Labels()
}

// String returns the set as {a="b", c="d"}.
func (l Labels) String() string {
	b := labels.NewScratchBuilder(8)
	return l.Labels(&b).String()
}

// CompareBytes compares label sets by their canonical bytes. This order is for joining, not for display.
func CompareBytes(a, b Labels) int { return bytes.Compare(a, b) }

// The reserved label that marks a series whose samples are deltas: each has what happened since its start timestamp.
const (
	TemporalityLabel = "__temporality__"
	Delta            = "delta"
)

// IsDelta reports whether the series has deltas.
func (l Labels) IsDelta() bool {
	for name, value := range l.All() {
		if string(name) >= TemporalityLabel {
			return string(name) == TemporalityLabel && string(value) == Delta
		}
	}
	return false
}
