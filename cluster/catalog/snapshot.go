package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/fields"
)

// The files that a snapshot directory has beside its store.
const (
	SnapshotFile = "snapshot.json"
	FileName     = "catalog"
)

const (
	snapshotVersion  = 1
	maxSnapshotBytes = 1 << 20
	maxShards        = 1 << 16
)

// Snapshot describes a snapshot of one node.
type Snapshot struct {
	Version int `json:"version"`
	// ClusterID identifies the cluster. A standalone node has its own ID here, and no ClusterName.
	ClusterID   string `json:"cluster_id"`
	ClusterName string `json:"cluster_name,omitempty"`
	NodeID      string `json:"node_id"`
	NodeName    string `json:"node_name"`
	// Time is when the snapshot began.
	Time time.Time `json:"time"`
	// ShardCount is the number of shards of the cluster, which is 1 for a standalone node.
	ShardCount int `json:"shard_count"`
	// Shards are those of which the node had a complete replica, in ascending order.
	Shards Shards `json:"shards"`
	// CatchingUp is set if the node had gaps: it was still waiting for some samples of these shards from other replicas.
	CatchingUp bool `json:"catching_up,omitempty"`
}

// Shards are shard numbers in ascending order.
type Shards []int

// maxRanges is the number of ranges after which Shards.String is abbreviated.
const maxRanges = 16

// String returns the shards as ranges, such as "0-3, 7, 12-15".
func (s Shards) String() string {
	var ranges []string
	for from := 0; from < len(s); {
		if len(ranges) == maxRanges {
			return fmt.Sprintf("%s and %d more", strings.Join(ranges, ", "), len(s)-from)
		}
		to := from
		for to+1 < len(s) && s[to+1] == s[to]+1 {
			to++
		}
		text := strconv.Itoa(s[from])
		if to > from {
			text += "-" + strconv.Itoa(s[to])
		}
		ranges, from = append(ranges, text), to+1
	}
	return strings.Join(ranges, ", ")
}

func (s *Snapshot) versioned() Snapshot {
	out := *s
	out.Version = snapshotVersion
	return out
}

func decodeSnapshot(text []byte) (*Snapshot, error) {
	if len(text) > maxSnapshotBytes {
		return nil, fmt.Errorf("the description of a snapshot has more than %d bytes", maxSnapshotBytes)
	}
	s := &Snapshot{}
	if err := durable.Decode(text, s); err != nil {
		return nil, err
	}
	switch {
	case s.Version != snapshotVersion:
		return nil, fmt.Errorf("%w %d", fields.ErrVersion, s.Version)
	case s.ShardCount < 1 || s.ShardCount > maxShards || bits.OnesCount(uint(s.ShardCount)) != 1:
		return nil, fmt.Errorf("a cluster cannot have %d shards", s.ShardCount)
	}
	for i, shard := range s.Shards {
		if shard < 0 || shard >= s.ShardCount || i > 0 && shard <= s.Shards[i-1] {
			return nil, fmt.Errorf("shard %d is out of range or out of order", shard)
		}
	}
	return s, nil
}

// WriteSnapshot adds a description and a catalog to a snapshot directory.
func WriteSnapshot(fs vfs.FS, dir string, s *Snapshot, c *Catalog) error {
	dated := *c
	dated.Time = s.Time.UnixMilli()
	if err := durable.Replace(fs, fs.PathJoin(dir, FileName), dated.Encode()); err != nil {
		return err
	}
	return s.save(fs, dir)
}

func (s *Snapshot) save(fs vfs.FS, dir string) error {
	return durable.Replace(fs, fs.PathJoin(dir, SnapshotFile), durable.Encode(s.versioned()))
}

// ReadSnapshot returns the description of a snapshot directory. It returns nil if there is none, as in a data directory or in
// a snapshot of release 0.2.0.
func ReadSnapshot(fs vfs.FS, dir string) (*Snapshot, error) {
	return readFile(fs, fs.PathJoin(dir, SnapshotFile), maxSnapshotBytes, decodeSnapshot)
}

// ReadSnapshotCatalog returns the catalog of a snapshot directory, with its Time, or nil if there is none.
func ReadSnapshotCatalog(fs vfs.FS, dir string) (*Catalog, error) {
	return readFile(fs, fs.PathJoin(dir, FileName), MaxBytes, Decode)
}

func readFile[T any](fs vfs.FS, path string, limit int64, decode func([]byte) (*T, error)) (*T, error) {
	data, err := durable.Read(fs, path, limit)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	v, err := decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return v, nil
}

// Missing names the shards of a cluster that none of a set of snapshots holds.
type Missing struct {
	ClusterID, ClusterName string
	ShardCount             int
	Shards                 Shards
}

// String returns a phrase such as `3 of the 16 shards of cluster "prod" (2, 8-9)`.
func (m Missing) String() string {
	return fmt.Sprintf("%d of the %d shards of cluster %.100q (%s)", len(m.Shards), m.ShardCount, cmp.Or(m.ClusterName, m.ClusterID), m.Shards)
}

// MissingShards returns an entry for each cluster of which the snapshots together lack shards. It ignores nil snapshots.
func MissingShards(snapshots ...*Snapshot) (all []Missing) {
	for i, s := range snapshots {
		if s == nil || slices.ContainsFunc(snapshots[:i], s.sameCluster) {
			continue
		}
		m := Missing{ClusterID: s.ClusterID, ClusterName: s.ClusterName, ShardCount: s.ShardCount}
		for shard, held := range s.held(snapshots) {
			if !held {
				m.Shards = append(m.Shards, shard)
			}
		}
		if len(m.Shards) > 0 {
			all = append(all, m)
		}
	}
	return all
}

func (s *Snapshot) sameCluster(o *Snapshot) bool {
	return o != nil && o.ClusterID == s.ClusterID && o.ShardCount == s.ShardCount
}

// held reports for each shard whether s or another snapshot of its cluster holds it.
func (s *Snapshot) held(others []*Snapshot) []bool {
	held := make([]bool, s.ShardCount)
	for _, o := range append([]*Snapshot{s}, others...) {
		if s.sameCluster(o) {
			for _, shard := range o.Shards {
				held[shard] = true
			}
		}
	}
	return held
}
