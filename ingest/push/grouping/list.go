package grouping

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// Lists keep which series each group has, so that a restart, or another node, goes on with them. Their values are in storage.
type Lists interface {
	// Put replaces the list of a group; an empty one ends the group. When it returns the list outlives a crash.
	Put(ctx context.Context, g Group, list []byte) error
	// All yields what there is, and Get the list of one group, nil if there is none. The bytes may not be changed.
	All() iter.Seq2[Group, []byte]
	Get(Group) []byte
	// Bytes is what all lists take, with the names of their groups.
	Bytes() int
	// Index has the keys of all groups that have a list.
	Index() *Index
}

// ErrFull is what Put returns when there is no room for another list.
var ErrFull = errors.New("there are too many lists of pushed series")

// The version is the first byte of a list; docs/internals/formats/push.md draws the rest. A list has the lowest one that can hold it.
const (
	listVersion       = 1
	scopedListVersion = 2
	turnsListVersion  = 3
)

// Turns says whether several processes take turns in a group. The list then keeps the series of all of them in Stay.
type Turns uint8

const (
	// NoTurns is also what a list says if it was written before the upgrade to 0.9.0 was finalized.
	NoTurns Turns = iota
	// TurnsByPut means that the last push has left out all other series.
	TurnsByPut
	// TurnsWithPost means that it may have left out only those of its metrics.
	TurnsWithPost
)

var errList = errors.New("the list of a group's series is damaged")

// List says which series a group has: those with these labels and one of these fingerprints. Both are of labels as they are stored.
type List struct {
	Common series.Labels
	// Stay are the series that go on, Ends those that a push has left out and that end after a while.
	Stay, Ends []series.Fingerprint
	// Scope is that of the user who pushed last, as EncodeScope returns it.
	Scope []byte
	Turns Turns
}

// Append encodes the list.
func (l List) Append(b []byte) []byte {
	switch {
	case l.Turns != NoTurns:
		b = fields.AppendText(append(b, turnsListVersion, byte(l.Turns)), string(l.Scope))
	case len(l.Scope) > 0:
		b = fields.AppendText(append(b, scopedListVersion), string(l.Scope))
	default:
		b = append(b, listVersion)
	}
	b = binary.AppendUvarint(b, uint64(len(l.Common)))
	b = append(b, l.Common...)
	b = binary.AppendUvarint(b, uint64(len(l.Stay)))
	for _, some := range [][]series.Fingerprint{l.Stay, l.Ends} {
		for _, fp := range slices.Sorted(slices.Values(some)) {
			b = binary.LittleEndian.AppendUint64(b, uint64(fp))
		}
	}
	return b
}

// DecodeList is the inverse of Append.
func DecodeList(b []byte) (l List, err error) {
	if len(b) == 0 || b[0] < listVersion || b[0] > turnsListVersion {
		return l, fmt.Errorf("%w: unknown version", errList)
	}
	version, b := b[0], b[1:]
	if version == turnsListVersion {
		if len(b) == 0 || Turns(b[0]) != TurnsByPut && Turns(b[0]) != TurnsWithPost {
			return l, fmt.Errorf("%w: unknown kind of turns", errList)
		}
		l.Turns, b = Turns(b[0]), b[1:]
	}
	var ok bool
	if version >= scopedListVersion {
		l.Scope, b, ok = cutField(b)
		if !ok || len(l.Scope) == 0 && version == scopedListVersion {
			return l, fmt.Errorf("%w: the scope is cut short", errList)
		}
	}
	if l.Common, b, ok = cutField(b); !ok {
		return l, fmt.Errorf("%w: labels are cut short", errList)
	}
	if err := l.Common.Validate(); err != nil {
		return l, fmt.Errorf("%w: %w", errList, err)
	}
	n, k := binary.Uvarint(b)
	if k <= 0 || len(b[k:])%8 != 0 || n > uint64(len(b)-k)/8 {
		return l, fmt.Errorf("%w: fingerprints are cut short", errList)
	}
	if l.Stay, err = decodeFingerprints(b[k:][:n*8]); err == nil {
		l.Ends, err = decodeFingerprints(b[k:][n*8:])
	}
	return l, err
}

func decodeFingerprints(b []byte) (all []series.Fingerprint, err error) {
	for ; len(b) > 0; b = b[8:] {
		fp := series.Fingerprint(binary.LittleEndian.Uint64(b))
		if n := len(all); n > 0 && all[n-1] >= fp {
			return nil, fmt.Errorf("%w: fingerprints are out of order", errList)
		}
		all = append(all, fp)
	}
	return all, nil
}

// HasEnds reports whether an encoded list is damaged, or has series that end.
func HasEnds(encoded []byte) bool {
	l, err := DecodeList(encoded)
	return err != nil || len(l.Ends) > 0
}
