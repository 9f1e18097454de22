package frame

import (
	"encoding/binary"
	"sync"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/base/zstdpool"
)

var decompressor = zstdpool.Decoder(MaxBytes)

// Decoder decodes the frames of a log, in their order.
type Decoder struct {
	base   bases[basesPage]  // of version 2
	tracks bases[tracksPage] // of version 3
	epoch  uint32
}

// NewDecoder returns a decoder for the start of a log.
func NewDecoder() *Decoder {
	return &Decoder{base: bases[basesPage]{keep: true}, tracks: bases[tracksPage]{keep: true}}
}

// Unpacked is a frame whose self-contained part is decoded. It may be reused.
type Unpacked struct {
	frame   *Frame
	columns columns
	gens    reader
	log     bool
	deltas  bool // It is of version 3.
	epoch   uint32
	sum     uint32
}

var unpackeds = sync.Pool{New: func() any { return &Unpacked{} }}

func (u *Unpacked) release() {
	u.frame, u.gens = nil, reader{}
	if cap(u.columns.classes) <= maxScratch/16 {
		unpackeds.Put(u)
	}
}

// Decode decodes a frame into f, including self-contained ones. The samples of each series are in their original order; the
// order of series may differ. ErrLost means that an earlier frame is missing and this one can't be decoded without it.
func (d *Decoder) Decode(f *Frame, b []byte) error {
	u := unpackeds.Get().(*Unpacked)
	defer u.release()
	if err := u.Unpack(f, b); err != nil {
		return err
	}
	return d.Complete(u)
}

// Unpack does the first part of Decode, which takes most of the time and may run for many frames concurrently. Complete does
// the rest; until then f is not usable. After an error, don't call Complete.
func (u *Unpacked) Unpack(f *Frame, b []byte) error {
	u.frame = f
	f.Reset()
	if len(b) < header {
		return corruptf("%d bytes", len(b))
	}
	flags, at := b[1], header
	u.log = flags&flagLog != 0 && len(b) >= logHeader
	if u.deltas = b[0] == versionDeltas; b[0] != version && !(u.deltas && u.log) {
		return corruptf("version %d", b[0])
	}
	if u.log {
		u.epoch, u.sum = binary.LittleEndian.Uint32(b[header:]), binary.LittleEndian.Uint32(b[header+4:])
		flags, at = flags&^flagLog, logHeader
	}
	return u.unpack(b[at:], flags)
}

// Complete finishes an unpacked frame. It must be called in the order of the log.
func (d *Decoder) Complete(u *Unpacked) error {
	if !u.log {
		u.complete(&bases[basesPage]{})
		return nil
	}
	if u.epoch != d.epoch {
		d.base.forget()
		d.tracks.forget()
		d.epoch = u.epoch
	}
	sum, ok := uint32(0), true
	switch {
	case len(u.frame.Refs) == 0:
	case u.deltas:
		var all digest
		all, ok = u.columns.decodeDeltas(u.frame, u.gens, &d.tracks)
		sum = all.sum()
	default:
		sum = u.complete(&d.base)
	}
	if !ok || sum != u.sum {
		return ErrLost
	}
	return nil
}

// Decode decodes a self-contained frame into f, reusing its memory. It does not validate label bytes; the code that defines
// the series does. After an error f is not usable.
func Decode(f *Frame, b []byte) error {
	u := unpackeds.Get().(*Unpacked)
	defer u.release()
	if err := u.Unpack(f, b); err != nil {
		return err
	}
	if u.log {
		return corruptf("a frame of a log")
	}
	u.complete(&bases[basesPage]{})
	return nil
}

func (u *Unpacked) unpack(b []byte, flags byte) (err error) {
	if flags&^flagZstd != 0 {
		return corruptf("flags %#x", flags)
	}
	f, r := u.frame, reader{fields.Of(b, ErrCorrupt)}
	if u.deltas {
		u.columns.shape(&r, f, versionDeltas)
		u.gens = u.columns.deltas(&r, f)
	} else {
		u.columns.shape(&r, f, version)
		u.gens = u.columns.values(&r, f)
	}
	if err := r.Err(); err != nil {
		return err
	}
	if flags&flagZstd != 0 {
		if f.body, err = decompressor().DecodeAll(r.Rest, f.body[:0]); err != nil {
			return corruptf("%v", err)
		}
		r.Rest = f.body
	}
	r.others(f)
	return r.End()
}

func (u *Unpacked) complete(base *bases[basesPage]) (sum uint32) {
	if len(u.frame.Refs) == 0 {
		return 0
	}
	return u.columns.decodeValues(u.frame, u.gens, base).sum()
}
