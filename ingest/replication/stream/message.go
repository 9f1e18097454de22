package stream

import (
	"encoding/binary"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/frame"
)

// Conn is one end of a stream of messages. One goroutine sends and one receives. It fails once the context under which it
// was opened or served has ended.
type Conn interface {
	// Send sends a message, and does not keep msg.
	Send(msg []byte) error
	// Recv appends a message to dst[:0]. io.EOF means that the other end has closed the stream regularly.
	Recv(dst []byte) ([]byte, error)
	// CloseSend closes this end regularly.
	CloseSend() error
}

const version = 4

const (
	kindHello   = 1
	kindWelcome = 2
	kindFrames  = 3
	kindAcks    = 4
	kindBeat    = 5
	kindAnswer  = 6
)

// MaxMessage is the maximum size of a message in either direction.
const MaxMessage = 4 << 20

// Further limits for both ends.
const (
	// maxFloats is the maximum number of float samples in a frame. Senders use much shorter frames.
	maxFloats = 64 << 10
	// maxRest is the maximum size of a frame without float samples, as computed by size.
	maxRest = 8 << 20
	// maxText is the maximum length of an error text in an ack.
	maxText = 512
)

// open checks the kind of a message and returns its body.
func open(msg []byte, kind byte) ([]byte, error) {
	if len(msg) == 0 || len(msg) > MaxMessage {
		return nil, damaged("%d bytes", len(msg))
	}
	if msg[0] != kind {
		return nil, damaged("kind %d, want %d", msg[0], kind)
	}
	return msg[1:], nil
}

func appendHello(dst []byte) []byte { return append(dst, kindHello, version) }

func readHello(msg []byte) error {
	b, err := open(msg, kindHello)
	if err != nil {
		return err
	}
	if b, err = cutVersion(b); err == nil && len(b) > 0 {
		err = damaged("hello")
	}
	return err
}

func appendWelcome(dst []byte, refs uint32) []byte {
	return binary.AppendUvarint(append(dst, kindWelcome, version), uint64(refs))
}

func readWelcome(msg []byte) (refs uint32, err error) {
	b, err := open(msg, kindWelcome)
	if err != nil {
		return 0, err
	}
	if b, err = cutVersion(b); err != nil {
		return 0, err
	}
	c := cutter{fields.Of(b, errMessage)}
	n := c.Uvarint()
	if c.Err() != nil || len(c.Rest) > 0 || n > maxRefs {
		return 0, damaged("welcome")
	}
	return uint32(n), nil
}

func cutVersion(b []byte) ([]byte, error) {
	if len(b) == 0 {
		return nil, damaged("no version")
	}
	if b[0] != version {
		return nil, damaged("version %d, but this node speaks version %d", b[0], version)
	}
	return b[1:], nil
}

// numbered is an encoded frame with its number.
type numbered struct {
	seq  uint64
	body []byte
}

// begin begins a message with a status.
func begin(dst []byte, kind byte, w nodeStatus) []byte {
	flags := btoi(w.behind)*flagBehind | btoi(w.goodbye)*flagGoodbye | btoi(len(w.stopped) > 0)*flagStopped | btoi(w.hints)*flagHints
	if w.format == compactFormat {
		flags |= flagCompact
	}
	dst = binary.AppendUvarint(append(dst, kind, byte(flags)), w.epoch)
	if len(w.stopped) > 0 {
		dst = binary.AppendUvarint(dst, uint64(len(w.stopped)))
		for _, id := range w.stopped {
			dst = append(dst, id[:]...)
		}
	}
	return dst
}

// The flags of a status. Nodes before protocol version 7 know only the first one, and the last one needs version 10.
const (
	flagBehind = 1 << iota
	flagGoodbye
	flagStopped
	flagHints
	flagCompact
)

// appendBeat appends a heartbeat or the answer to one.
func appendBeat(dst []byte, kind byte, w nodeStatus, asked uint64) []byte {
	return binary.AppendUvarint(begin(dst, kind, w), asked)
}

// isBeat reports whether a message is a heartbeat or the answer to one.
func isBeat(msg []byte) bool { return len(msg) > 0 && (msg[0] == kindBeat || msg[0] == kindAnswer) }

func readBeat(msg []byte, kind byte) (w nodeStatus, asked uint64, err error) {
	b, err := open(msg, kind)
	if err != nil {
		return w, 0, err
	}
	c := cutter{fields.Of(b, errMessage)}
	w, asked = c.status(), c.Uvarint()
	if c.Err() != nil || len(c.Rest) > 0 {
		return w, 0, damaged("beat")
	}
	return w, asked, nil
}

// status reads the status at the beginning of a message.
func (c *cutter) status() nodeStatus {
	flags := c.Byte()
	if flags&^(flagBehind|flagGoodbye|flagStopped|flagHints|flagCompact) != 0 {
		c.Invalid()
	}
	w := nodeStatus{behind: flags&flagBehind != 0, goodbye: flags&flagGoodbye != 0, hints: flags&flagHints != 0, epoch: c.Uvarint()}
	if flags&flagCompact != 0 {
		w.format = compactFormat
	}
	if flags&flagStopped != 0 {
		w.stopped = make([]placement.NodeID, c.UpTo(maxStopped))
		for i := range w.stopped {
			copy(w.stopped[i][:], c.Bytes(uint64(len(w.stopped[i]))))
		}
		if len(w.stopped) == 0 {
			c.Invalid()
		}
	}
	return w
}

// appendFrame appends a frame: rest, which is empty or has everything except float samples as encoded by package frame, then
// the float samples.
func (format floatFormat) appendFrame(dst []byte, seq uint64, rest []byte, f *frame.Frame, known *table[sentValue]) []byte {
	dst = binary.AppendUvarint(dst, seq)
	begin := len(dst)
	dst = append(dst, 0, 0, 0, 0) // the length
	dst = binary.AppendUvarint(dst, uint64(len(rest)))
	dst = append(dst, rest...)
	if format == compactFormat {
		dst = appendCompactFloats(dst, f, known)
	} else {
		dst = appendFloats(dst, f, known)
	}
	binary.LittleEndian.PutUint32(dst[begin:], uint32(len(dst)-begin-4))
	return dst
}

// readFrames appends the frames of a message to dst. They refer to msg.
func readFrames(dst []numbered, msg []byte) (frames []numbered, w nodeStatus, err error) {
	b, err := open(msg, kindFrames)
	if err != nil {
		return dst, w, err
	}
	c := cutter{fields.Of(b, errMessage)}
	w = c.status()
	for len(c.Rest) > 0 {
		dst = append(dst, numbered{seq: c.Uvarint(), body: c.Bytes(uint64(c.Uint32()))})
	}
	if c.Err() != nil {
		return dst, w, damaged("frames are truncated")
	}
	return dst, w, nil
}

// An ack answers a frame.
type ack struct {
	seq      uint64
	rejected []frame.Rejected // sorted by position
	code     Code             // if not 0, the whole frame was rejected
	text     string
}

const (
	ackTaken    = 0
	ackRejected = 1
	ackRefused  = 2
)

func appendAck(dst []byte, a *ack) []byte {
	dst = binary.AppendUvarint(dst, a.seq)
	switch {
	case a.code != 0:
		text := excerpt.Head(a.text, maxText, "")
		dst = append(dst, ackRefused, byte(a.code))
		dst = binary.AppendUvarint(dst, uint64(len(text)))
		return append(dst, text...)
	case len(a.rejected) > 0:
		dst = append(dst, ackRejected)
		dst = binary.AppendUvarint(dst, uint64(len(a.rejected)))
		last := 0
		for _, r := range a.rejected {
			dst = binary.AppendUvarint(dst, uint64(r.Index-last))
			dst = append(dst, byte(r.Reason))
			last = r.Index
		}
		return dst
	}
	return append(dst, ackTaken)
}

// readAcks appends the acks of a message to dst.
func readAcks(dst []ack, msg []byte) ([]ack, error) {
	b, err := open(msg, kindAcks)
	if err != nil {
		return dst, err
	}
	c := cutter{fields.Of(b, errMessage)}
	for len(c.Rest) > 0 {
		a := ack{seq: c.Uvarint()}
		switch c.Byte() {
		case ackTaken:
		case ackRejected:
			a.rejected = c.rejected()
		case ackRefused:
			a.code = Code(c.Byte())
			a.text = string(c.Text())
			if a.code == 0 || a.code >= numCodes || len(a.text) > maxText {
				c.Invalid()
			}
		default:
			c.Invalid()
		}
		dst = append(dst, a)
	}
	if c.Err() != nil {
		return dst, damaged("acks are truncated")
	}
	return dst, nil
}

type cutter struct{ fields.Reader }

func (c *cutter) rejected() []frame.Rejected {
	n := c.Uvarint()
	if n == 0 || n > uint64(len(c.Rest)/2) {
		c.Invalid()
		return nil
	}
	list := make([]frame.Rejected, n)
	last := uint64(0)
	for i := range list {
		gap := c.Uvarint()
		if gap > MaxMessage || i > 0 && gap == 0 {
			c.Invalid()
			return nil
		}
		last += gap
		list[i] = frame.Rejected{Index: int(last), Reason: frame.Reason(c.Byte())}
		if list[i].Reason == 0 {
			c.Invalid()
		}
	}
	return list
}
