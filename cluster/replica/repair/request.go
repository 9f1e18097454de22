package repair

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// The methods that other nodes may call. MaxMessage is the maximum size of their messages.
const (
	DigestMethod   = "repair.digest"
	LostMethod     = "repair.lost"
	RepairedMethod = "repair.repaired"
	checkMethod    = "repair.check"
	MaxMessage     = 4 << 20
)

const (
	version = 1
	// maxCells is how many digests a response may have; each has at most 18 bytes.
	maxCells = 1 << 17
	maxBits  = 16

	flagForgot = 1 << 0
)

// DigestRequest asks for one digest per shard and slot.
type DigestRequest struct {
	// Shards are shards of a placement, or parts of them, which have more bits.
	Shards *series.ShardSet
	// Mint and Maxt are inclusive, in milliseconds; Slot is the width of the slots from Mint on.
	Mint, Maxt, Slot int64
}

// list returns the shards of a set, sorted.
func list(set *series.ShardSet) []series.Shard { return slices.Collect(set.All()) }

func setOf(bits uint8, shards []series.Shard) *series.ShardSet {
	set := &series.ShardSet{Bits: bits}
	for _, s := range shards {
		set.Add(s)
	}
	return set
}

// slots returns the number of slots; the last one may be shorter.
func (q *DigestRequest) slots() int { return int((uint64(q.Maxt)-uint64(q.Mint))/uint64(q.Slot)) + 1 }

// slot returns the first and the last millisecond of a slot.
func (q *DigestRequest) slot(n int) (mint, maxt int64) {
	mint = q.Mint + int64(n)*q.Slot
	if q.Maxt-mint < q.Slot {
		return mint, q.Maxt
	}
	return mint, mint + q.Slot - 1
}

func (q *DigestRequest) encode() []byte {
	b := append(make([]byte, 0, 64), version, q.Shards.Bits)
	b = binary.AppendVarint(b, q.Mint)
	b = binary.AppendUvarint(b, uint64(q.Maxt)-uint64(q.Mint))
	b = binary.AppendUvarint(b, uint64(q.Slot))
	shards, next := list(q.Shards), 0
	b = binary.AppendUvarint(b, uint64(len(shards)))
	for _, s := range shards {
		b = binary.AppendUvarint(b, uint64(int(s)-next))
		next = int(s) + 1
	}
	return b
}

var errMessage = errors.New("malformed repair message")

func decodeDigestRequest(b []byte) (q DigestRequest, err error) {
	d := open(b)
	bits := d.Byte()
	q.Mint = d.Varint()
	width := d.UpTo(math.MaxInt64)
	if q.Mint > math.MaxInt64-int64(width) {
		return q, errMessage
	}
	q.Maxt = q.Mint + int64(width)
	q.Slot = int64(d.UpTo(math.MaxInt64))
	n := int(d.UpTo(1 << maxBits))
	if d.Err() != nil || bits > maxBits || q.Slot == 0 {
		return q, errMessage
	}
	if slots := width/uint64(q.Slot) + 1; slots > maxCells || n*int(slots) > maxCells {
		return q, fmt.Errorf("%w: more than %d digests", errMessage, maxCells)
	}
	q.Shards = &series.ShardSet{Bits: bits}
	for next := 0; n > 0; n-- {
		s := next + int(d.UpTo(1<<maxBits))
		if s >= 1<<bits {
			return q, errMessage
		}
		q.Shards.Add(series.Shard(s))
		next = s + 1
	}
	return q, d.End()
}

// digestResponse has the digests for a request, sorted by shard and then by slot.
type digestResponse struct {
	// forgot is set if the node has lost samples of this time range.
	forgot  bool
	digests []series.Digest
}

func (a *digestResponse) encode() []byte {
	flags := byte(0)
	if a.forgot {
		flags = flagForgot
	}
	b := append(make([]byte, 0, 2+10*len(a.digests)), version, flags)
	for _, d := range a.digests {
		b = binary.AppendUvarint(b, d.Samples)
		if d.Samples > 0 {
			b = binary.LittleEndian.AppendUint64(b, d.Sum)
		}
	}
	return b
}

// decodeDigestResponse decodes a response, which must have as many digests as there are cells.
func decodeDigestResponse(b []byte, cells int) (a digestResponse, err error) {
	d := open(b)
	flags := d.Byte()
	if flags > flagForgot || cells > len(d.Rest) {
		return a, errMessage
	}
	a.forgot = flags == flagForgot
	a.digests = make([]series.Digest, cells)
	for i := range a.digests {
		if n := d.UpTo(math.MaxInt64); n > 0 {
			a.digests[i] = series.Digest{Samples: n, Sum: d.Uint64()}
		}
	}
	return a, d.End()
}

// open reads the version of a message.
func open(b []byte) fields.Reader {
	r := fields.Of(b, errMessage)
	r.Version(version)
	return r
}
