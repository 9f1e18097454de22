package wire

import (
	"encoding/binary"
	"strings"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// maxFailure is the most bytes of an error's text that are sent.
const maxFailure = 4096

const (
	flagElsewhere = 1 << iota
	flagFallback
	flagStale
	flagLacks
	flagForgot
	flagUnconfirmed
)

func appendFailure(dst []byte, f leaf.Failure) []byte {
	flags := byte(0)
	if f.Elsewhere {
		flags |= flagElsewhere
	}
	if f.Fallback {
		flags |= flagFallback
	}
	text := excerpt.Head(f.Text, maxFailure, "")
	if f.Stale {
		flags |= flagStale
	}
	if f.Lacks != nil {
		flags |= flagLacks
		if f.Lacks.Forgot {
			flags |= flagForgot
		}
		if f.Lacks.Unconfirmed {
			flags |= flagUnconfirmed
		}
	}
	if dst = append(dst, f.Kind, flags); f.Stale {
		dst = binary.AppendUvarint(dst, f.Epoch)
	}
	if f.Lacks != nil {
		dst = binary.AppendVarint(binary.AppendVarint(dst, f.Lacks.Mint), f.Lacks.Maxt)
	}
	return append(dst, text...)
}

func validFailureFlags(flags byte) bool {
	describesGap := flags&(flagForgot|flagUnconfirmed) != 0
	return flags < flagUnconfirmed<<1 && (flags&flagLacks != 0 || !describesGap)
}

// decodeFailure returns the *leaf.Failure, or an error if it is malformed.
func decodeFailure(b []byte) error {
	if len(b) < 2 || len(b) > 2+3*binary.MaxVarintLen64+maxFailure || !validFailureFlags(b[1]) {
		return malformed("failure of %d bytes", len(b))
	}
	f := &leaf.Failure{
		Kind: b[0], Elsewhere: b[1]&flagElsewhere != 0, Fallback: b[1]&flagFallback != 0, Stale: b[1]&flagStale != 0,
	}
	d := decode(b[2:])
	if f.Stale {
		f.Epoch = d.Uvarint()
	}
	if b[1]&flagLacks != 0 {
		f.Lacks = &leaf.Lack{Mint: d.Varint(), Maxt: d.Varint(), Forgot: b[1]&flagForgot != 0, Unconfirmed: b[1]&flagUnconfirmed != 0}
	}
	if d.Err() != nil {
		return d.Err()
	}
	f.Text = strings.ToValidUTF8(string(d.Rest), "?")
	return f
}
