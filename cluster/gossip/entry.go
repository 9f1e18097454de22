package gossip

import (
	"encoding/binary"
	"fmt"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Limits of entries.
const (
	// MaxKey is the maximum size of a key in bytes.
	MaxKey = 64
	// MaxEntries is how many keys a node may publish.
	MaxEntries = 32
	// MaxEntryBytes is the maximum size of all keys and values of a node.
	MaxEntryBytes = 64 << 10

	// maxPacketEntry is the largest message that always fits into a packet with the cluster's name and the overhead of
	// encryption: 1400 bytes less 2+64, 45, some for framing, and a reserve.
	maxPacketEntry = 1024
	// maxState is the maximum size of the entries in one exchange of states. memberlist allows 20 MiB in all.
	maxState = 8 << 20
)

const entriesVersion = 1

// Entry is a value that a node has published in the gossip state. A newer version replaces older ones with the same key.
type Entry struct {
	Node    placement.NodeID
	Version uint64
	Key     string
	Value   []byte // Empty if deleted. It must not be changed.
}

func (f *Entry) size() int { return len(f.Key) + len(f.Value) }

// check returns an error if the key or the value is too large.
func (f *Entry) check() error {
	switch {
	case f.Key == "" || len(f.Key) > MaxKey:
		return fmt.Errorf("key %.80q: must have 1 to %d bytes", f.Key, MaxKey)
	case f.size() > MaxEntryBytes:
		return fmt.Errorf("fact %q has %d bytes: must have up to %d", f.Key, f.size(), MaxEntryBytes)
	}
	return nil
}

// appendEntry appends an encoded entry; see doc.go.
func appendEntry(b []byte, f *Entry) []byte {
	b = append(b, f.Node[:]...)
	b = binary.AppendUvarint(b, f.Version)
	b = binary.AppendUvarint(b, uint64(len(f.Key)))
	b = append(b, f.Key...)
	b = binary.AppendUvarint(b, uint64(len(f.Value)))
	return append(b, f.Value...)
}

// encodeEntry returns a message with one entry.
func encodeEntry(f *Entry) []byte {
	return appendEntry([]byte{entriesVersion}, f)
}

// decodeEntries decodes a message with any number of entries. Their values share memory with b.
func decodeEntries(b []byte) ([]Entry, error) {
	if len(b) == 0 {
		return nil, errMalformed
	}
	if b[0] != entriesVersion {
		return nil, fmt.Errorf("gossip entries of version %d: can only read %d", b[0], entriesVersion)
	}
	var facts []Entry
	for b = b[1:]; len(b) > 0; {
		var f Entry
		if len(b) < len(f.Node) {
			return nil, errMalformed
		}
		b = b[copy(f.Node[:], b):]
		var key []byte
		var err error
		if f.Version, b, err = uvarint(b); err != nil {
			return nil, err
		}
		if key, b, err = sized(b, MaxKey); err != nil {
			return nil, err
		}
		if f.Value, b, err = sized(b, MaxEntryBytes); err != nil {
			return nil, err
		}
		f.Key = string(key)
		if err := f.check(); err != nil {
			return nil, err
		}
		facts = append(facts, f)
	}
	return facts, nil
}
