package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/hashicorp/memberlist"

	"github.com/barograph-db/barograph/cluster/placement"
)

const metadataVersion = 1

// metadata describes a node, and is sent with its address. doc.go has the encoding.
type metadata struct {
	protocol uint8 // highest supported version
	lowest   uint8
	weight   uint32
	started  uint64 // When the process joined first, in Unix ms. Of two nodes with the same ID, the later one stops.

	rpcAddr, name, zone, region, software string

	clusterID placement.NodeID // zero if it is unknown
}

func (m *metadata) texts() []*string {
	return []*string{&m.rpcAddr, &m.name, &m.zone, &m.region, &m.software}
}

// encode returns the encoded metadata, or an error if they are too large.
func (m *metadata) encode() ([]byte, error) {
	b := []byte{metadataVersion, m.protocol, m.lowest}
	b = binary.AppendUvarint(b, uint64(m.weight))
	b = binary.AppendUvarint(b, m.started)
	for _, s := range m.texts() {
		b = binary.AppendUvarint(b, uint64(len(*s)))
		b = append(b, *s...)
	}
	if len(b) > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("the metadata of the node (name, zone, region, RPC address, version) has %d bytes: must be up to %d",
			len(b), memberlist.MetaMaxSize)
	}
	if m.clusterID != noCluster && len(b)+len(m.clusterID) <= memberlist.MetaMaxSize {
		b = append(b, m.clusterID[:]...)
	}
	return b, nil
}

var errMalformed = errors.New("malformed")

// decodeMetadata decodes metadata. Later versions may only add fields at the end, which it ignores.
func decodeMetadata(b []byte) (m metadata, err error) {
	if len(b) < 3 || len(b) > memberlist.MetaMaxSize {
		return metadata{}, errMalformed
	}
	if b[0] != metadataVersion {
		return metadata{}, fmt.Errorf("metadata of version %d: can only read %d", b[0], metadataVersion)
	}
	m.protocol, m.lowest = b[1], b[2]
	weight, b, err := uvarint(b[3:])
	if err != nil || weight > math.MaxUint32 {
		return metadata{}, errMalformed
	}
	m.weight = uint32(weight)
	if m.started, b, err = uvarint(b); err != nil {
		return metadata{}, err
	}
	for _, s := range m.texts() {
		var text []byte
		if text, b, err = sized(b, memberlist.MetaMaxSize); err != nil {
			return metadata{}, err
		}
		*s = string(text)
	}
	if len(b) >= len(m.clusterID) {
		m.clusterID = placement.NodeID(b)
	}
	return m, nil
}

// uvarint decodes a number, and returns the remaining bytes.
func uvarint(b []byte) (uint64, []byte, error) {
	v, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, errMalformed
	}
	return v, b[n:], nil
}

// sized decodes bytes that follow their length, and returns the remaining ones.
func sized(b []byte, limit uint64) (text, rest []byte, err error) {
	n, b, err := uvarint(b)
	if err != nil || n > limit || n > uint64(len(b)) {
		return nil, nil, errMalformed
	}
	return b[:n:n], b[n:], nil
}
