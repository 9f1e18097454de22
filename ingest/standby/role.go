package standby

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/fields"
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
	// These repeat the fields of Site.
	Term        uint64 `json:"term,omitempty"`
	First       int64  `json:"first,omitempty"`
	Drill       bool   `json:"drill,omitempty"`
	HandingOver bool   `json:"handingOver,omitempty"`
}

// IsPrimary reports whether the node accepts writes.
func (r Role) IsPrimary() bool { return (r.Promoted != 0 || r.First != 0) && !r.HandingOver }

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
	if m.Number <= r.Number {
		return r, false
	}

	next = r
	next.Term, next.First, next.Drill = m.Site.Term, m.Site.First, m.Site.Drill
	next.Promoted, next.HandingOver = m.Promoted, m.Site.Phase == HandingOver
	if m.Promoted == 0 {
		next.Until = 0
	} else if m.Promoted != r.Promoted {
		next.Until = cmp.Or(m.Site.Until, m.Until())
	}
	if next == r {
		return r, false
	}

	next.Version, next.Number = roleVersion, m.Number
	return next, true
}

// RoleOf returns the role that a cursor records.
func RoleOf(m Cursor) Role {
	r, _ := Role{}.Next(m)
	r.Version, r.Number = roleVersion, m.Number
	return r
}

// Cursor returns a cursor that keeps the role, for a cluster that has lost its own.
func (r Role) Cursor() Cursor {
	m := Cursor{Number: r.Number, At: r.Until, Promoted: r.Promoted}
	m.Site = Site{Term: r.Term, First: r.First, Drill: r.Drill}
	if r.HandingOver {
		m.Site.Phase = HandingOver
	}
	return m
}

// Save writes the role to its file.
func (r Role) Save(fs vfs.FS, path string) error { return durable.Replace(fs, path, durable.Encode(r)) }
