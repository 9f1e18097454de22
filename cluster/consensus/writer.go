package consensus

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Every write records which release has made it, and since when that release has used the store. Releases before 0.5.0 do not
// update that row, so it also has the number of the write. If that is outdated, one of them has run meanwhile.

// writerKey is the key of that row in Raft's stable store.
const writerKey = "Writer"

// writerRow is its value.
type writerRow struct {
	Write    uint64
	Since    int64 // Unix ms
	Protocol uint8
}

// Tenure says for how long this release has run on a node.
type Tenure struct {
	// Since is its first start after any other release has used the data directory.
	Since time.Time
	// FirstStart is set if that is this start.
	FirstStart bool
}

// Tenure returns for how long the release with Options.Protocol has used the store.
func (g *Group) Tenure() Tenure { return g.store.tenure }

func (s *store) loadWriter() error {
	value, err := s.Get([]byte(writerKey))
	if err != nil && !errors.Is(err, errNotFound) {
		return err
	}

	var last writerRow
	_, err = binary.Decode(value, binary.BigEndian, &last)
	if err == nil && last.Write == s.committing.writes && last.Protocol == s.opts.Protocol {
		s.tenure = Tenure{Since: time.UnixMilli(last.Since)}
	} else {
		s.tenure = Tenure{Since: time.Now().Truncate(time.Millisecond), FirstStart: true}
	}
	return nil
}

// setWriter adds the row to the write with a number.
func (s *store) setWriter(b *pebble.Batch, write uint64) error {
	if s.opts.Protocol == 0 {
		return nil
	}
	row := writerRow{Write: write, Since: s.tenure.Since.UnixMilli(), Protocol: s.opts.Protocol}
	value, err := binary.Append(nil, binary.BigEndian, row)
	if err != nil {
		return err
	}
	return b.Set(append([]byte{stableKey}, writerKey...), value, nil)
}
