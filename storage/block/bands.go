package block

import (
	"bytes"
	"iter"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// MaxBandBits is the largest Meta.BandBits.
const MaxBandBits = 5

// A band is an aligned run of shards whose series are one range of ordinals.
type band struct {
	// first is the lowest shard that it can have, and is in the keys of its chunk rows.
	first series.Shard
	// Its shards that have series are header.shards[lo:hi].
	lo, hi int
	// Its ordinals are those from start up to end.
	start, end uint32
}

// bandOf returns band.first for a shard.
func (m *Meta) bandOf(s series.Shard) series.Shard { return s >> m.BandBits << m.BandBits }

// bandAt returns the band that has an ordinal.
func (h *header) bandAt(ordinal uint32) band {
	i, found := slices.BinarySearch(h.starts, ordinal)
	if !found {
		i--
	}
	return h.bandAround(i)
}

// bandAround returns the band of h.shards[i].
func (h *header) bandAround(i int) band {
	b := band{first: h.bandOf(h.shards[i]), lo: i, hi: i + 1}
	for b.lo > 0 && h.shards[b.lo-1] >= b.first {
		b.lo--
	}
	for b.hi < len(h.shards) && h.bandOf(h.shards[b.hi]) == b.first {
		b.hi++
	}
	b.start, b.end = h.starts[b.lo], h.starts[b.hi]
	return b
}

// bands yields the bands that have series, in order.
func (h *header) bands() iter.Seq[band] {
	return func(yield func(band) bool) {
		for i := 0; i < len(h.shards); {
			b := h.bandAround(i)
			if !yield(b) {
				return
			}
			i = b.hi
		}
	}
}

// seriesOf returns the number of series of h.shards[i].
func (h *header) seriesOf(i int) uint32 { return h.starts[i+1] - h.starts[i] }

// touches reports whether h.shards[i] may have series of a set, which may have another number of shards than the part.
func (h *header) touches(i int, set *series.ShardSet) bool {
	first, last := h.shards[i].Fingerprints(h.ShardBits)
	for n := int(first.Shard(set.Bits)); n <= int(last.Shard(set.Bits)); n++ {
		if set.Contains(series.Shard(n)) {
			return true
		}
	}
	return false
}

// seriesWithin returns how many series of a band are in shards that touch a set.
func (h *header) seriesWithin(b band, set *series.ShardSet) (n uint32) {
	for i := b.lo; i < b.hi; i++ {
		if h.touches(i, set) {
			n += h.seriesOf(i)
		}
	}
	return n
}

// within returns the ordinals of all shards that touch a set. It reads nothing unless the set divides a band.
func (p *Part) within(r pebble.Reader, h *header, set *series.ShardSet) (*roaring.Bitmap, error) {
	ordinals := roaring.New()
	var single []*roaring.Bitmap
	for b := range h.bands() {
		wanted := h.seriesWithin(b, set)
		if wanted == b.end-b.start {
			ordinals.AddRange(uint64(b.start), uint64(b.end))
			continue
		}
		for i := b.lo; i < b.hi && wanted > 0; i++ {
			if !h.touches(i, set) {
				continue
			}
			own, err := p.shardOrdinals(r, h, i)
			if err != nil {
				return nil, err
			}
			single = append(single, own)
		}
	}

	if len(single) == 0 {
		return ordinals, nil
	}
	return roaring.FastOr(append(single, ordinals)...), nil
}

// shardPostings are the cached ordinals of a shard.
type shardPostings struct{ *roaring.Bitmap }

func (s shardPostings) size() int64 { return bitmapSize(s.Bitmap) }

// shardOrdinals returns the ordinals of h.shards[i]. The result is read-only.
func (p *Part) shardOrdinals(r pebble.Reader, h *header, i int) (*roaring.Bitmap, error) {
	b := h.bandAround(i)
	if h.BandBits == 0 {
		all := roaring.New()
		all.AddRange(uint64(b.start), uint64(b.end))
		return all, nil
	}

	postings, err := cachedBlock(p, r, keys.Shards, uint32(h.shards[i]), "shard", func(row []byte) (shardPostings, error) {
		ordinals, err := decodePostings(bytes.Clone(row), b.end)
		if err == nil && (ordinals.GetCardinality() != uint64(h.seriesOf(i)) || ordinals.Minimum() < b.start) {
			err = decodeErrorf("its series do not agree with the header")
		}
		return shardPostings{ordinals}, err
	})
	return postings.Bitmap, err
}

// checkBand returns an error unless a series belongs to the band in which the part has it.
func (p *Part) checkBand(b band, ordinal uint32, f series.Fingerprint) error {
	if p.meta.bandOf(f.Shard(p.meta.ShardBits)) != b.first {
		return p.wrongShard(ordinal)
	}
	return nil
}

func (p *Part) wrongShard(ordinal uint32) error {
	return p.readError("labels", decodeErrorf("series %d is in the wrong shard", ordinal))
}

// bandWriter records in which shards the series of a new part are.
type bandWriter struct {
	// first is that of the current band, and current has the ordinals of each of its shards, or nil.
	first   series.Shard
	current [1 << MaxBandBits]*roaring.Bitmap
	// done has those of header.shards, unless each shard is a band.
	done []*roaring.Bitmap
}

// add adds the next series, and reports whether it begins another band than the one before.
func (w *bandWriter) add(h *header, shard series.Shard, ordinal uint32) (begins bool) {
	begins = h.bandOf(shard) != w.first
	if begins {
		w.endBand(h)
		w.first = h.bandOf(shard)
	}

	own := &w.current[shard-w.first]
	if *own == nil {
		*own = roaring.New()
	}
	(*own).Add(ordinal)
	return begins
}

// endBand adds the shards of the current band to the header.
func (w *bandWriter) endBand(h *header) {
	for i, ordinals := range w.current {
		if ordinals == nil {
			continue
		}
		h.shards = append(h.shards, w.first+series.Shard(i))
		h.starts = append(h.starts, h.count()+uint32(ordinals.GetCardinality()))
		if h.BandBits > 0 {
			ordinals.RunOptimize()
			w.done = append(w.done, ordinals)
		}
	}
	clear(w.current[:])
}

func (w *bandWriter) write(to *indexWriter, h *header) error {
	for i, ordinals := range w.done {
		if err := to.postings(keys.AppendBlock(nil, h.Part, keys.Shards, uint32(h.shards[i])), ordinals); err != nil {
			return err
		}
	}
	return nil
}
