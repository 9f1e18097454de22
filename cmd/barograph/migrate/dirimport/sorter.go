package dirimport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/spool"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// sortBits is the number of top bits of a fingerprint that select its bucket.
const sortBits = 8

// sorter sorts more series than fit in memory. A bucket has bundles, each after its length in four bytes.
type sorter struct {
	spool   *spool.Spool
	buckets map[series.Shard]*spool.Bucket
}

func newSorter(sp *spool.Spool) *sorter {
	return &sorter{spool: sp, buckets: map[series.Shard]*spool.Bucket{}}
}

// encoder has the memory for adding to a sorter. A text import has a sorter for each day, so they share it.
type encoder struct {
	writer bundle.Writer
	buf    []byte
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

// add adds sorted series.
func (s *sorter) add(all []chunk.Series) error {
	e := encoders.Get().(*encoder)
	for i, one := range all {
		bucket := one.Fingerprint.Shard(sortBits)
		if s.buckets[bucket] == nil {
			s.buckets[bucket] = s.spool.NewBucket()
		}
		last := i+1 == len(all) || all[i+1].Fingerprint.Shard(sortBits) != bucket
		parts := bundle.Split(one)
		for _, part := range parts {
			if err := e.writer.Add(part); err != nil {
				return fmt.Errorf("sort %s: %w", one.Labels, err)
			}
			if last || len(parts) > 1 || e.writer.Full() {
				e.buf = e.writer.Finish(append(e.buf[:0], 0, 0, 0, 0))
				binary.BigEndian.PutUint32(e.buf, uint32(len(e.buf)-4))
				if err := s.buckets[bucket].Append(e.buf); err != nil {
					return err
				}
			}
		}
	}
	encoders.Put(e) // After an error it may have a part of a bundle.
	return nil
}

// readWith is read, after adding series in any order. If these are all, they are only sorted.
func (s *sorter) readWith(last []chunk.Series, each func([]chunk.Series) error) error {
	last = chunk.JoinSeries(last)
	if len(s.buckets) == 0 {
		return each(last)
	}
	if err := s.add(last); err != nil {
		return err
	}
	return s.read(each)
}

// read passes on the sorted series of one bucket after another.
func (s *sorter) read(each func([]chunk.Series) error) error {
	for _, bucket := range slices.Sorted(maps.Keys(s.buckets)) {
		var all []chunk.Series
		for block, err := range s.buckets[bucket].Blocks() {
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

// Sorter sorts the series of a restore. It implements restore.Sorter, and must be closed.
type Sorter struct{ pending *sorter }

// Add adds copies of sorted series.
func (s *Sorter) Add(all []chunk.Series) error {
	if s.pending == nil {
		s.pending = newSorter(spool.New(defaultBufferBytes))
	}
	return s.pending.add(all)
}

// Drain passes on each series once, in ascending order and in several pieces, and empties the Sorter.
func (s *Sorter) Drain(each func([]chunk.Series) error) error {
	if s.pending == nil {
		return nil
	}
	err := s.pending.read(each)
	return errors.Join(err, s.Close())
}

// Close empties the Sorter, and frees its temporary file.
func (s *Sorter) Close() error {
	if s.pending == nil {
		return nil
	}
	defer func() { s.pending = nil }()
	return s.pending.spool.Close()
}
