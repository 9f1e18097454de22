package protocol

import (
	"encoding/json"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	cacheFile     = "version"
	maxCacheBytes = 4 << 10
)

// Cached is the version that a node has saved in its data directory.
type Cached struct {
	// Cluster is the name of the cluster that has the version. It is empty on a standalone node.
	Cluster string `json:"cluster"`
	Version uint8  `json:"protocol"`
	// Former is what Raised has replaced. It stays until the node has started, and so has written the files that Version implies.
	Former *Cached `json:"former,omitempty"`
}

// Raised returns the version Oldest, in place of an earlier one. cluster is the name to use if no version was saved.
func (c Cached) Raised(cluster string) Cached {
	if c.Version != 0 {
		cluster = c.Cluster
	}
	return Cached{Cluster: cluster, Version: Oldest, Former: &c}
}

// OfFiles returns the version that says which files the data directory must have.
func (c Cached) OfFiles() Cached {
	if c.Former != nil {
		return *c.Former
	}
	return c
}

// ReadCached reads the saved version. It returns zero if the file can't be read, since Raft has the version too.
func ReadCached(fs vfs.FS, dir string) (Cached, error) {
	path := fs.PathJoin(dir, cacheFile)
	text, err := durable.Read(fs, path, maxCacheBytes)
	var c Cached
	if err != nil || json.Unmarshal(text, &c) != nil {
		return Cached{}, nil
	}
	if c.Version > Current {
		return Cached{}, fmt.Errorf("%s has version %d: %w", path, c.Version, ErrTooNew)
	}
	return c, nil
}

// For returns the version if it was saved for this cluster, and otherwise 0.
func (c Cached) For(cluster string) uint8 {
	if c.Cluster != cluster {
		return 0
	}
	return c.Version
}

// Save replaces the saved version.
func (c Cached) Save(fs vfs.FS, dir string) error {
	return durable.Replace(fs, fs.PathJoin(dir, cacheFile), durable.Encode(c))
}
