package standby

import (
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/durable"
	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/storage/fields"
)

// Role says whether a node with settings to follow belongs to a standby. The nodes agree on that, but a node learns it only some time
// after its start. So it begins as what it was last, which it keeps in a file.
type Role struct {
	Version int `json:"version"`
	// Number is that of the cursor that decided it.
	Number uint64 `json:"number"`
	// Promoted is when the standby became the region, in ms, or 0; and Until the time up to which it had the region's samples.
	Promoted int64 `json:"promoted,omitempty"`
	Until    int64 `json:"until,omitempty"`
}

const (
	roleVersion = 1
	maxRole     = 1 << 10 // bytes
)

// ReadRole reads the role that a node had last: that of a standby, if there is no file.
func ReadRole(fs vfs.FS, path string) (r Role, err error) {
	text, err := durable.Read(fs, path, maxRole)
	if errors.Is(err, os.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = durable.Decode(text, &r)
	}
	if err == nil && r.Version != roleVersion {
		err = fmt.Errorf("%w %d", fields.ErrVersion, r.Version)
	}
	if err != nil {
		return Role{}, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// Next returns the role after a cursor, and whether it is another one. Shortly after the start the cursor may be an old one, which
// changes nothing.
func (r Role) Next(m Cursor) (next Role, differs bool) {
	if m.Number <= r.Number || m.Promoted == r.Promoted {
		return r, false
	}
	next = Role{Version: roleVersion, Number: m.Number, Promoted: m.Promoted}
	if m.Promoted != 0 {
		next.Until = m.Until()
	}
	return next, true
}

// Cursor returns a cursor that keeps the role, for a cluster that has lost its own.
func (r Role) Cursor() Cursor {
	return Cursor{Cursor: feed.Cursor{Number: r.Number, At: r.Until}, Promoted: r.Promoted}
}

// Save writes the role to its file.
func (r Role) Save(fs vfs.FS, path string) error { return durable.Replace(fs, path, durable.Encode(r)) }
