package cluster

import (
	"encoding/binary"
	"errors"
)

// Filling is the progress of the shards that a node is copying. The zero value means none.
type Filling struct {
	Shards int `json:"shards"`
	// DaysDone are copied, and DaysLeft are not.
	DaysDone int `json:"daysDone"`
	DaysLeft int `json:"daysLeft"`
	// Bytes and Samples were copied.
	Bytes   int64 `json:"bytes"`
	Samples int64 `json:"samples"`
}

const (
	fillingKey     = "filling"
	fillingVersion = 1
	maxDays        = 1 << 20
)

// PublishFilling publishes the progress of this node.
func (c *Cluster) PublishFilling(f Filling) error {
	var value []byte
	if f.Shards > 0 {
		value = f.append(nil)
	}
	return c.pool.Publish(fillingKey, value)
}

func (f *Filling) append(b []byte) []byte {
	b = append(b, fillingVersion)
	for _, n := range []int64{int64(f.Shards), int64(f.DaysDone), int64(f.DaysLeft), f.Bytes, f.Samples} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

var errFilling = errors.New("decode the copy progress of a node: malformed")

func decodeFilling(b []byte) (f Filling, err error) {
	if len(b) == 0 || b[0] != fillingVersion {
		return f, errFilling
	}
	b = b[1:]
	take := func(most uint64) int64 {
		v, n := binary.Uvarint(b)
		if n <= 0 || v > most {
			err = errFilling
			return 0
		}
		b = b[n:]
		return int64(v)
	}
	f.Shards, f.DaysDone, f.DaysLeft = int(take(1<<16)), int(take(maxDays)), int(take(maxDays))
	f.Bytes, f.Samples = take(1<<62), take(1<<62)
	if err != nil || len(b) > 0 {
		return Filling{}, errFilling
	}
	return f, nil
}
