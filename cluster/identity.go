package cluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	identityFile = "node-id"
	// maxIdentity is more than a UUID and a newline.
	maxIdentity = 64
)

// Identity returns the ID of a data directory, and creates it at the first start; then made is true. The caller must
// hold the lock of the directory. A new ID gets the given origin.
func Identity(fs vfs.FS, dir string, origin Origin) (id placement.NodeID, made bool, err error) {
	path := fs.PathJoin(dir, identityFile)
	text, err := durable.Read(fs, path, maxIdentity)
	if errors.Is(err, os.ErrNotExist) {
		id := newUUID(origin)
		if err := durable.Replace(fs, path, []byte(id.String()+"\n")); err != nil {
			return placement.NodeID{}, false, fmt.Errorf("write the node's ID: %w", err)
		}
		return id, true, nil
	}
	if err != nil {
		return placement.NodeID{}, false, fmt.Errorf("read the node's ID: %w", err)
	}
	id, err = placement.ParseNodeID(strings.TrimSpace(string(text)))
	if err == nil && id == (placement.NodeID{}) {
		err = errors.New("it is zero")
	}
	if err != nil {
		return placement.NodeID{}, false, fmt.Errorf("%s: %w", path, err)
	}
	return id, false, nil
}

// An Origin says which release has created a data directory or a cluster. A feature that an upgrade must not turn on is on by default
// only from the origin that has introduced it.
//
// It is a part of the ID. So it is written together with that, never changes, outlives the nodes of a cluster, and does not disturb
// earlier releases.
type Origin int

// The origins, from the oldest.
const (
	// Inherited is an earlier release than 0.3.0, or any that has begun with existing data, such as a snapshot.
	Inherited Origin = iota
	Release030
	// Release040 includes later releases.
	Release040
)

// An inherited ID is a UUID of version 4 (RFC 9562). The others have version 8, whose meaning an application defines, and from
// release 0.4.0 on have release040Mark in the place of some random bytes.
const (
	plainUUID      = 4
	freshUUID      = 8
	release040Mark = "\xba\x70\x04\x00"
	markOffset     = 10
)

// OriginOf returns the origin of the data directory or the cluster with this ID.
func OriginOf(id placement.NodeID) Origin {
	switch {
	case id[6]>>4 != freshUUID:
		return Inherited
	case strings.HasPrefix(string(id[markOffset:]), release040Mark):
		return Release040
	}
	return Release030
}

// newClusterID returns the ID of a cluster that is bootstrapped among these members. It has the oldest origin of the live ones.
func newClusterID(members []member) placement.NodeID {
	origin := Release040
	for _, m := range members {
		if m.alive && m.foreign == "" {
			origin = min(origin, OriginOf(m.ID))
		}
	}
	return newUUID(origin)
}

// newUUID returns a random UUID with an origin.
func newUUID(origin Origin) (id placement.NodeID) {
	_, _ = rand.Read(id[:]) // It never returns an error.
	version := byte(freshUUID)
	switch origin {
	case Inherited:
		version = plainUUID
	case Release030:
	case Release040:
		copy(id[markOffset:], release040Mark)
	}
	id[6] = id[6]&0x0f | version<<4
	id[8] = id[8]&0x3f | 0x80
	return id
}
