package rpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/fields"
)

// Versions are the versions of the protocol that a node supports, from Lowest to Highest.
type Versions struct{ Lowest, Highest uint8 }

// Supported is the range of protocol versions of this program. This package's own messages are the same in all of them.
var Supported = Versions{protocol.Oldest, protocol.Current}

// Common returns the highest version that both support, or 0.
func (v Versions) Common(o Versions) uint8 {
	common := min(v.Highest, o.Highest)
	if common < v.Lowest || common < o.Lowest {
		return 0
	}
	return common
}

func (v Versions) String() string {
	if v.Lowest == v.Highest {
		return fmt.Sprint("version ", v.Lowest)
	}
	return fmt.Sprintf("versions %d to %d", v.Lowest, v.Highest)
}

const (
	magic = "barorpc\n"
	// maxHello is the maximum size of the body of a hello or an answer, in bytes.
	maxHello = 2048
	// maxName is the maximum size of each text of an identity, in bytes.
	maxName = 255
	// purposeRaw is the purpose of a raw connection; smaller numbers are classes.
	purposeRaw = 255
)

// Identity is what a node tells about itself in the handshake.
type Identity struct {
	Cluster, Name, Region, Software string
	Node                            placement.NodeID
}

func (id Identity) String() string { return fmt.Sprintf("%s (%s)", id.Name, id.Node) }

// validate returns an error if the identity can't be sent.
func (id Identity) validate() error {
	if id.Node == (placement.NodeID{}) {
		return errors.New("no node ID")
	}
	for _, text := range id.texts() {
		if len(*text) > maxName {
			return fmt.Errorf("%d bytes of name, more than %d", len(*text), maxName)
		}
	}
	return nil
}

func (id *Identity) texts() [4]*string {
	return [...]*string{&id.Cluster, &id.Name, &id.Region, &id.Software}
}

// hello is the first message of the node that dials.
type hello struct {
	speaks  Versions
	purpose byte
	to      placement.NodeID
	from    Identity
	kind    string // kind of a raw connection
	window  uint32
}

// helloResponse is the response: welcome, or a refusal with its reason.
type helloResponse struct {
	refusal refusal
	words   string

	version byte
	from    Identity
	window  uint32
}

// appendHello appends a hello.
func appendHello(dst []byte, h *hello) []byte {
	return appendPacket(dst, func(b []byte) []byte {
		b = append(b, h.speaks.Lowest, h.speaks.Highest, h.purpose)
		b = append(b, h.to[:]...)
		b = appendIdentity(b, &h.from)
		b = appendText(b, h.kind)
		return binary.LittleEndian.AppendUint32(b, h.window)
	})
}

// decodeHello decodes the body of a hello. Its first two bytes are the same in all versions; the rest is only decoded
// if the nodes have a common version. Later versions may add bytes at the end, which are ignored.
func decodeHello(body []byte, own Versions) (h hello, err error) {
	d := decoder{fields.Reader{Rest: body}}
	h.speaks = Versions{d.Byte(), d.Byte()}
	if d.Err() == nil && own.Common(h.speaks) == 0 {
		return h, nil
	}
	h.purpose = d.Byte()
	copy(h.to[:], d.Bytes(16))
	d.identity(&h.from)
	h.kind = d.text()
	h.window = d.window()
	if d.Err() != nil {
		return hello{}, fmt.Errorf("decode hello: %w", d.Err())
	}
	return h, nil
}

// appendHelloResponse appends an answer.
func appendHelloResponse(dst []byte, a *helloResponse) []byte {
	return appendPacket(dst, func(b []byte) []byte {
		b = append(b, byte(a.refusal))
		if a.refusal != welcome {
			return append(b, shorten(a.words)...)
		}
		b = append(b, a.version)
		b = appendIdentity(b, &a.from)
		return binary.LittleEndian.AppendUint32(b, a.window)
	})
}

// decodeHelloResponse decodes the body of an answer.
func decodeHelloResponse(body []byte, own Versions) (a helloResponse, err error) {
	d := decoder{fields.Reader{Rest: body}}
	a.refusal = refusal(d.Byte())
	if d.Err() == nil && a.refusal != welcome {
		a.words = shorten(string(d.Rest))
		return a, nil
	}
	a.version = d.Byte()
	if d.Err() == nil && (a.version < own.Lowest || a.version > own.Highest) {
		d.Failf("version %d, and this node speaks %s", a.version, own)
	}
	d.identity(&a.from)
	a.window = d.window()
	if d.Err() != nil {
		return helloResponse{}, fmt.Errorf("decode answer: %w", d.Err())
	}
	return a, nil
}

func appendPacket(dst []byte, body func([]byte) []byte) []byte {
	dst = append(dst, magic...)
	begin := len(dst) + 2
	dst = body(append(dst, 0, 0))
	binary.LittleEndian.PutUint16(dst[begin-2:], uint16(len(dst)-begin))
	return dst
}

// readPacket reads the body of a hello or an answer, and no byte after it.
func readPacket(r io.Reader) ([]byte, error) {
	var head [len(magic) + 2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	if string(head[:len(magic)]) != magic {
		return nil, errors.New("it does not speak this protocol")
	}
	n := binary.LittleEndian.Uint16(head[len(magic):])
	if n > maxHello {
		return nil, fmt.Errorf("a handshake of %d bytes, more than %d", n, maxHello)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, err
	}
	return body, nil
}

func appendIdentity(dst []byte, id *Identity) []byte {
	dst = append(dst, id.Node[:]...)
	for _, text := range id.texts() {
		dst = appendText(dst, *text)
	}
	return dst
}

// appendText appends the length and up to 255 bytes of a text.
func appendText(dst []byte, text string) []byte {
	text = excerpt.Head(text, maxName, "")
	return append(append(dst, byte(len(text))), text...)
}

type decoder struct{ fields.Reader }

func (d *decoder) text() string { return string(d.Bytes(uint64(d.Byte()))) }

func (d *decoder) identity(id *Identity) {
	copy(id.Node[:], d.Bytes(16))
	for _, text := range id.texts() {
		*text = d.text()
	}
}

func (d *decoder) window() uint32 {
	n := d.Uint32()
	if n < minWindow || n > maxWindow {
		d.Failf("a window of %d bytes", n)
	}
	return n
}
