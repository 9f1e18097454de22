package keys

import (
	"encoding/binary"
	"fmt"
)

// Names of the node's own facts. None is a prefix of another.
const (
	formatName    = "format"
	tombstoneName = "tombstone/"
	droppedName   = "dropped"
	deletedName   = "deleted"
	importedName  = "imported"
	expiryName    = "expiry"
)

func appendNode(name string) []byte { return append([]byte{byte(Node)}, name...) }

// Format returns the key of the version and identity of the store.
func Format() []byte { return appendNode(formatName) }

// Dropped returns the key of the list of dropped shards.
func Dropped() []byte { return appendNode(droppedName) }

// Deleted returns the key of the number of the last completed deletion.
func Deleted() []byte { return appendNode(deletedName) }

// Imported returns the key of the count that the last import has in the change log.
func Imported() []byte { return appendNode(importedName) }

// Expiry returns the key of the policies of retention by selector.
func Expiry() []byte { return appendNode(expiryName) }

// Tombstone returns the key of a tombstone.
func Tombstone(seq uint64) []byte {
	return binary.BigEndian.AppendUint64(appendNode(tombstoneName), seq)
}

// TombstoneBounds returns the key range of tombstones: lower is inclusive, upper is exclusive.
func TombstoneBounds() (lower, upper []byte) {
	lower = appendNode(tombstoneName)
	return lower, successor(lower)
}

// ParseTombstone decodes the key of a tombstone.
func ParseTombstone(key []byte) (seq uint64, err error) {
	prefix := appendNode(tombstoneName)
	if len(key) != len(prefix)+8 || string(key[:len(prefix)]) != string(prefix) {
		return 0, fmt.Errorf("%w: %x is not a tombstone", errKey, clip(key))
	}
	return binary.BigEndian.Uint64(key[len(prefix):]), nil
}
