package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/raft"

	"github.com/barograph-db/barograph/storage/base/fields"
)

// version of all encodings; docs/internals/formats/consensus.md describes them.
const version = 1

// Limits for decoding.
const (
	maxEntryBytes = 64 << 20 // one entry of the log
	maxServers    = 4096
	maxText       = 1024 // an ID or address
	maxStates     = 1024
)

// appendCommand appends the data of a log entry with a command.
func appendCommand(dst []byte, state string, command []byte) []byte {
	dst = append(dst, version)
	dst = fields.AppendText(dst, state)
	return append(dst, command...)
}

// decodeCommand decodes what appendCommand has appended. The results share memory with data.
func decodeCommand(data []byte) (state string, command []byte, err error) {
	d := decode(data)
	d.Version(version)
	state = string(d.text(MaxName))
	if d.Err() != nil {
		return "", nil, fmt.Errorf("decode command: %w", d.Err())
	}
	return state, d.Rest, nil
}

// appendEntry appends an entry of the log. Its index is not included; the key has it.
func appendEntry(dst []byte, l *raft.Log) []byte {
	dst = append(dst, version, byte(l.Type))
	dst = binary.AppendUvarint(dst, l.Term)
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	dst = binary.AppendVarint(dst, at)
	dst = fields.AppendText(dst, l.Data)
	return append(dst, l.Extensions...)
}

// decodeEntry decodes an entry into l, which shares no memory with data.
func decodeEntry(data []byte, index uint64, l *raft.Log) error {
	d := decode(data)
	if len(data) > maxEntryBytes {
		return fmt.Errorf("decode entry %d: %w: %d bytes", index, ErrTooLarge, len(data))
	}
	d.Version(version)
	*l = raft.Log{Index: index, Type: raft.LogType(d.Byte()), Term: d.Uvarint()}
	if l.Type > raft.LogConfiguration {
		d.Failf("type %d", l.Type)
	}
	if at := d.Varint(); at != 0 {
		l.AppendedAt = time.Unix(0, at).UTC()
	}
	l.Data = slices.Clone(d.text(maxEntryBytes))
	if d.Err() != nil {
		return fmt.Errorf("decode entry %d: %w", index, d.Err())
	}
	if len(d.Rest) > 0 {
		l.Extensions = slices.Clone(d.Rest)
	}
	return nil
}

// appendMeta appends the metadata of a snapshot. Its number is not included; the key has it.
func appendMeta(dst []byte, m *raft.SnapshotMeta) []byte {
	dst = append(dst, version)
	for _, v := range []uint64{m.Index, m.Term, m.ConfigurationIndex, uint64(m.Size), uint64(len(m.Configuration.Servers))} {
		dst = binary.AppendUvarint(dst, v)
	}
	for _, s := range m.Configuration.Servers {
		dst = append(dst, byte(s.Suffrage))
		dst = fields.AppendText(dst, s.ID)
		dst = fields.AppendText(dst, s.Address)
	}
	return dst
}

func decodeMeta(data []byte, maxSize int) (*raft.SnapshotMeta, error) {
	d := decode(data)
	d.Version(version)
	m := &raft.SnapshotMeta{Version: snapshotVersion}
	m.Index, m.Term, m.ConfigurationIndex = d.Uvarint(), d.Uvarint(), d.Uvarint()
	m.Size = int64(d.UpTo(uint64(maxSize)))
	servers := d.UpTo(maxServers)
	for range servers {
		suffrage := raft.ServerSuffrage(d.Byte())
		if suffrage > raft.Nonvoter {
			d.Failf("suffrage %d", suffrage)
		}
		s := raft.Server{Suffrage: suffrage, ID: raft.ServerID(d.text(maxText)), Address: raft.ServerAddress(d.text(maxText))}
		if d.Err() != nil {
			break
		}
		m.Configuration.Servers = append(m.Configuration.Servers, s)
	}
	if err := d.End(); err != nil {
		return nil, fmt.Errorf("decode the metadata of a snapshot: %w", err)
	}
	return m, nil
}

// appendStates appends the states, sorted by name, and a checksum.
func appendStates(dst []byte, states map[string][]byte) []byte {
	from := len(dst)
	dst = append(dst, version)
	dst = binary.AppendUvarint(dst, uint64(len(states)))
	for _, name := range slices.Sorted(maps.Keys(states)) {
		dst = fields.AppendText(dst, name)
		dst = fields.AppendText(dst, states[name])
	}
	return binary.LittleEndian.AppendUint64(dst, xxhash.Sum64(dst[from:]))
}

// decodeStates decodes what appendStates has appended. The results share memory with data.
func decodeStates(data []byte) (map[string][]byte, error) {
	if len(data) < 8 {
		return nil, fmt.Errorf("decode states: %w", fields.ErrShort)
	}
	body, sum := data[:len(data)-8], binary.LittleEndian.Uint64(data[len(data)-8:])
	if xxhash.Sum64(body) != sum {
		return nil, errors.New("decode states: wrong checksum")
	}
	d := decode(body)
	d.Version(version)
	n := d.UpTo(maxStates)
	states := map[string][]byte{}
	last := ""
	for range n {
		name := string(d.text(MaxName))
		if name <= last {
			d.Failf("state %q follows %q", name, last)
		}
		state := d.text(uint64(len(body)))
		if d.Err() != nil {
			break
		}
		states[name], last = state, name
	}
	if err := d.End(); err != nil {
		return nil, fmt.Errorf("decode states: %w", err)
	}
	return states, nil
}

type decoder struct{ fields.Reader }

func decode(b []byte) decoder { return decoder{fields.Reader{Rest: b}} }

// text returns a string of at most so many bytes.
func (d *decoder) text(most uint64) []byte { return d.Bytes(d.UpTo(most)) }
