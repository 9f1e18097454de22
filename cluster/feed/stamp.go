package feed

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/changes"
)

const stampVersion = 1

var errStamp = errors.New("malformed stamp")

// stamp identifies the moment of a report; see doc.go.
type stamp struct {
	at     int64 // ms
	stamps map[placement.NodeID]changes.Stamp
	// deleted is the number of the last deletion.
	deleted uint64
}

func (m stamp) encode() []byte {
	b := binary.AppendUvarint(binary.AppendVarint([]byte{stampVersion}, m.at), m.deleted)
	b = binary.AppendUvarint(b, uint64(len(m.stamps)))
	for _, id := range slices.SortedFunc(maps.Keys(m.stamps), placement.NodeID.Compare) {
		s := m.stamps[id]
		b = binary.LittleEndian.AppendUint64(append(b, id[:]...), s.Life)
		b = binary.AppendUvarint(b, s.Count)
	}
	return b
}

func decodeStamp(b []byte) (m stamp, err error) {
	d := fields.Of(b, errStamp)
	d.Version(stampVersion)
	m.at, m.deleted, m.stamps = d.Varint(), d.Uvarint(), map[placement.NodeID]changes.Stamp{}
	for range d.Count(25) {
		var id placement.NodeID
		copy(id[:], d.Bytes(uint64(len(id))))
		m.stamps[id] = changes.Stamp{Life: d.Uint64(), Count: d.Uvarint()}
	}
	return m, d.End()
}

// Stamps identify a moment in the change logs of all nodes. As text, they are a stamp in base64.
type Stamps map[placement.NodeID]changes.Stamp

// MarshalText implements encoding.TextMarshaler.
func (s Stamps) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, stamp{stamps: s}.encode()), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Stamps) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return err
	}
	c, err := decodeStamp(b)
	*s = c.stamps
	return err
}
