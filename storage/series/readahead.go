package series

import "sync"

// ReadAhead lets a caller that selects one range of fingerprints after the other, in ascending order, lend memory to the storage.
// The storage uses it for what it has decompressed and will need again for later ranges. It never changes a result.
type ReadAhead struct {
	// Shards are those of all the selections together; nil means all.
	Shards *ShardSet
	// Current is set if several selections run at once, and has the shards of all of these.
	Current *ShardSet
	// Bytes is about how much memory may be kept for each distinct selector.
	Bytes int64
	// Take is called for that memory, in place of Selector.Take. It must not be nil.
	Take func(bytes int64) error
	// State belongs to the storage. The caller passes the same map, at first empty, to all selections.
	State *sync.Map
}
