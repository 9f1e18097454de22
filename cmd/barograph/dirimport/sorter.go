package dirimport

import (
	"encoding/binary"
	"fmt"

	"github.com/barograph-db/barograph/cmd/barograph/spool"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
)

// sortBits is the number of top bits of a fingerprint that select its bucket.
const sortBits = 8

// sorter sorts more series than fit in memory. A bucket has bundles, each after its length in four bytes.
type sorter struct {
	buckets [1 << sortBits]*spool.Bucket
	writer  bundle.Writer
	buf     []byte
}

func newSorter(sp *spool.Spool) *sorter {
	s := &sorter{}
	for i := range s.buckets {
		s.buckets[i] = sp.NewBucket()
	}
	return s
}

// add adds sorted series.
func (s *sorter) add(all []chunk.Series) error {
	for i, one := range all {
		bucket := one.Fingerprint.Shard(sortBits)
		last := i+1 == len(all) || all[i+1].Fingerprint.Shard(sortBits) != bucket
		parts := bundle.Split(one)
		for _, part := range parts {
			if err := s.writer.Add(part); err != nil {
				return fmt.Errorf("sort %s: %w", one.Labels, err)
			}
			if last || len(parts) > 1 || s.writer.Full() {
				s.buf = s.writer.Finish(append(s.buf[:0], 0, 0, 0, 0))
				binary.BigEndian.PutUint32(s.buf, uint32(len(s.buf)-4))
				if err := s.buckets[bucket].Append(s.buf); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// read passes on the sorted series of one bucket after another.
func (s *sorter) read(each func([]chunk.Series) error) error {
	for _, b := range s.buckets {
		var all []chunk.Series
		for block, err := range b.Blocks() {
			if err != nil {
				return err
			}
			for len(block) > 0 {
				end := 4 + binary.BigEndian.Uint32(block)
				some, err := bundle.Decode(block[4:end], nil)
				if err != nil {
					return fmt.Errorf("decode a temporary file: %w", err)
				}
				all, block = append(all, some...), block[end:]
			}
		}
		if err := each(chunk.JoinSeries(all)); err != nil {
			return err
		}
	}
	return nil
}
