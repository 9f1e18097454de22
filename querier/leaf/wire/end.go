package wire

import (
	"encoding/binary"
	"time"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/changes"
)

func appendEnd(dst []byte, items int, r leaf.Reading) []byte {
	dst = binary.AppendUvarint(dst, uint64(items))
	for _, n := range []int64{r.Series, r.Samples, r.Bytes, r.Waited.Microseconds(), r.Worked.Microseconds()} {
		dst = binary.AppendUvarint(dst, uint64(max(n, 0)))
	}
	if r.Stamp != (changes.Stamp{}) {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.Stamp.Life), r.Stamp.Count)
	}
	return dst
}

// decodeEnd checks the number of received items against the end's, and returns the node's work. Nodes of other versions
// may send fewer figures, or more, which are ignored.
func decodeEnd(body []byte, items int) (r leaf.Reading, err error) {
	d := decode(body)
	if n := d.Uvarint(); d.Err() == nil && n != uint64(items) {
		return r, malformed("%d items arrived, %d were sent", items, n)
	}
	var figures [5]int64
	for i := range figures {
		if len(d.Rest) == 0 {
			return r, d.Err()
		}
		figures[i] = d.number()
	}
	r = leaf.Reading{
		Series: figures[0], Samples: figures[1], Bytes: figures[2], Whole: true,
		Waited: time.Duration(figures[3]) * time.Microsecond, Worked: time.Duration(figures[4]) * time.Microsecond,
	}
	if len(d.Rest) > 0 {
		r.Stamp = changes.Stamp{Life: d.Uvarint(), Count: d.Uvarint()}
	}
	return r, d.Err()
}
