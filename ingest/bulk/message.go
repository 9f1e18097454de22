package bulk

import (
	"encoding/binary"
	"errors"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// storeMethod takes an order and a bundle, and lossMethod a loss. Both return a reply.
	storeMethod = "bulk.store"
	lossMethod  = "bulk.loss"

	messageVersion = 1
	// The sender of an order with one of these versions expects counts after a successful reply: of the displaced samples, or of
	// everything in chunk.LeftOut.
	displacedVersion = 2
	conflictsVersion = 3
)

var errMessage = errors.New("malformed message of an import")

// order says after which placement and deletion an import takes place.
type order struct{ epoch, deletion uint64 }

func (o order) encode() []byte {
	return binary.AppendUvarint(binary.AppendUvarint([]byte{messageVersion}, o.epoch), o.deletion)
}

func decodeOrder(b []byte) (order, error) {
	r := fields.Of(b, errMessage)
	r.Version(messageVersion)
	o := order{epoch: r.Uvarint(), deletion: r.Uvarint()}
	return o, r.End()
}

// encodeStore returns the order of storeMethod, in a version that asks for counts.
func (o order) encodeStore(version byte) []byte {
	b := o.encode()
	b[0] = version
	return b
}

// decodeStoreOrder decodes the result of encode or encodeStore.
func decodeStoreOrder(b []byte) (_ order, version byte, _ error) {
	if len(b) == 0 || b[0] < messageVersion || b[0] > conflictsVersion {
		return order{}, 0, errMessage
	}
	o, err := decodeOrder(append([]byte{messageVersion}, b[1:]...))
	return o, b[0], err
}

// overtaken is the error of a replica that has a newer placement or a later deletion than an import. The other field is zero.
type overtaken order

func (*overtaken) Error() string { return errOvertaken.Error() }

// encodeReply encodes success as an empty order, and an overtaken import as what the replica knows. It returns other errors.
func encodeReply(err error) ([]byte, error) {
	if o, ok := errors.AsType[*overtaken](err); ok {
		return order(*o).encode(), nil
	}
	if err != nil {
		return nil, err
	}
	return order{}.encode(), nil
}

func decodeReply(b []byte) error {
	o, err := decodeOrder(b)
	if err != nil || o == (order{}) {
		return err
	}
	return (*overtaken)(&o)
}

// loss says that nodes have missed an import.
type loss struct {
	epoch uint64
	span  series.Span
	nodes []placement.NodeID
}

func (l loss) encode() []byte {
	b := binary.AppendUvarint([]byte{messageVersion}, l.epoch)
	b = binary.AppendVarint(binary.AppendVarint(b, l.span.Mint), l.span.Maxt)
	b = binary.AppendUvarint(b, uint64(len(l.nodes)))
	for _, id := range l.nodes {
		b = append(b, id[:]...)
	}
	return b
}

func decodeLoss(b []byte) (loss, error) {
	const idBytes = len(placement.NodeID{})
	r := fields.Of(b, errMessage)
	r.Version(messageVersion)
	l := loss{epoch: r.Uvarint(), span: series.Span{Mint: r.Varint(), Maxt: r.Varint()}}
	l.nodes = make([]placement.NodeID, r.Count(idBytes))
	for i := range l.nodes {
		copy(l.nodes[i][:], r.Bytes(uint64(idBytes)))
	}
	if l.span.Mint > l.span.Maxt {
		r.Invalid()
	}
	return l, r.End()
}
