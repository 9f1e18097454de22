package remotewrite

import (
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
)

// plain1 is pairs1 for AppendPlain.
func plain1(dst, b []byte) (_ []byte, ok bool) {
	if len(b) > maxPairs { // Fewer bytes can't have too many labels.
		return dst, false
	}
	for {
		dst, b = copySmallLabels(dst, b)
		if len(b) == 0 {
			return dst, true
		}

		p, size := shortLabel(b)
		if size == 0 {
			f, end, err := protobuf.Next(b, 0)
			if err == nil {
				p, err = label1(f.B)
			}
			if err != nil {
				return dst, false
			}
			size = end
		}
		dst, ok = ingest.AppendPlainPair(dst, p.Name, p.Value)
		if !ok {
			return dst, false
		}
		b = b[size:]
	}
}

// The name and the value of a small label fit into so many bytes, each together with its length.
const smallName, smallValue = 32, 64

// copySmallLabels appends the small labels at the start of b to dst, and returns the rest of b. It only has to drop the tags
// and the size of each:
//
//	| tag | size | tag | length | name | tag | length | value |  ─►  | length | name | length | value |
//
// A node does this for every label of every sample that it forwards. Copies of a constant size need no call and no branch, so
// it copies too much, within the capacity of both slices, and the next copy overwrites the excess.
func copySmallLabels(dst, b []byte) (_, rest []byte) {
	const nameTag, valueTag = 1<<3 | protobuf.BytesType, 2<<3 | protobuf.BytesType
	const framing = 4 // three tags and the size
	const window = framing + smallName + smallValue

	for len(b) > framing && cap(b) >= window && cap(dst)-len(dst) >= window {
		in, out := (*[window]byte)(b[:window]), (*[window]byte)(dst[len(dst):cap(dst)])
		size, nameBytes := 2+int(in[1]), 1+int(in[3])
		if in[0] != nameTag || in[2] != nameTag || nameBytes > smallName {
			break
		}
		valueAt := framing + nameBytes
		valueBytes := 1 + int(in[valueAt])
		complete := valueAt+valueBytes == size && size <= len(b)
		if in[valueAt-1] != valueTag || valueBytes > smallValue || !complete {
			break
		}

		name, value := [smallName]byte(in[3:]), [smallValue]byte(in[valueAt:])
		*(*[smallName]byte)(out[:]) = name
		*(*[smallValue]byte)(out[nameBytes:]) = value
		dst, b = dst[:len(dst)+nameBytes+valueBytes], b[size:]
	}
	return dst, b
}
