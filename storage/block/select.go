package block

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Select returns the matching series, sorted by series.Compare, with their chunks that overlap the time range; series
// without such chunks are left out, and so may those be that have no sample on its days. With sel.SkipChunks no chunk is read, and
// the time range is compared only with the days of each series or, without a summary, with the range of the whole part.
func (p *Part) Select(r pebble.Reader, sel series.Selector) ([]chunk.Series, error) {
	if !p.meta.overlaps(sel.Mint, sel.Maxt) {
		return nil, nil
	}
	p.cache.metrics.selects.Inc()
	seeker := &indexSeeker{Reader: r, part: p}
	defer seeker.release()
	days, err := p.daysOf(seeker, sel)
	if err != nil {
		return nil, err
	}

	s := selection{part: p, reader: seeker, sel: sel, days: days}
	if err := s.run(); err != nil {
		return nil, err
	}
	return s.result, nil
}

// selection is a Select in progress. It resolves matchers to ordinals, ordinals to labels, and those to chunks, always in
// the order of ordinals and thus of keys.
type selection struct {
	part   *Part
	reader pebble.Reader
	sel    series.Selector
	days   dayRange
	header *header
	// matching are the matching series of all days and shards. They are read-only.
	matching *roaring.Bitmap
	// team is set if this is one worker's share of the chunk rows.
	team *team

	// picks are the series still selected, by ordinal.
	picks      []pick
	result     []chunk.Series // in the order of picks until order is called
	labelBytes int64          // allocated for the result
}

// pick is a selected series: its ordinal and its index in the result.
type pick struct{ ordinal, place uint32 }

func (s *selection) run() error {
	if err := s.find(); err != nil || len(s.picks) == 0 || s.sel.SkipChunks {
		return err
	}
	if err := s.readAllChunks(); err != nil {
		return err
	}
	s.closeGaps()
	return nil
}

// search finds the matching series and sorts them.
func (s *selection) search() error {
	if err := s.match(); err != nil || len(s.picks) == 0 {
		return err
	}
	if err := s.readLabels(); err != nil || len(s.picks) == 0 {
		return err
	}
	s.order()
	return nil
}

func (s *selection) take(bytes int64) error {
	if s.sel.Take == nil {
		return nil
	}
	if err := s.sel.Take(bytes); err != nil {
		return fmt.Errorf("select from part %s: %w", s.part.meta.Part, err)
	}
	return nil
}

// limit is the maximum number of series.
func (s *selection) limit() int {
	if s.sel.Limit > 0 {
		return min(s.sel.Limit, len(s.picks))
	}
	return len(s.picks)
}

// request describes what the series of the selection depend on, besides shards.
func (s *selection) request() []byte {
	text := s.days.appendTo(nil)
	if s.days != (dayRange{}) {
		text = strconv.AppendBool(text, s.sel.SkipChunks)
	}
	return series.AppendMatchersKey(text, s.sel.Matchers)
}

// match evaluates the matchers and keeps the ordinals of the requested days and shards.
func (s *selection) match() (err error) {
	s.header, err = s.part.header(s.reader)
	if err != nil {
		return err
	}
	var within *roaring.Bitmap
	if s.sel.Shards != nil {
		within, err = s.part.within(s.reader, s.header, s.sel.Shards)
		if err != nil || within.IsEmpty() {
			return err // An import leaves many parts with a few shards each.
		}
	}

	s.matching, err = s.part.matching(s.reader, s.sel)
	if err != nil {
		return err
	}
	matching, err := s.liveWithin(within)
	if err != nil {
		return err
	}
	if err := s.narrow(matching); err != nil {
		return err
	}

	n := int(matching.GetCardinality())
	if err := s.take(int64(n) * int64(unsafe.Sizeof(pick{}))); err != nil {
		return err
	}
	s.picks = make([]pick, 0, n)
	for ordinals := matching.Iterator(); ordinals.HasNext(); {
		s.picks = append(s.picks, pick{ordinal: ordinals.Next()})
	}
	return nil
}

// liveWithin returns the matching series of the requested days among some ordinals, nil meaning all. The result is read-only unless
// ordinals are given.
func (s *selection) liveWithin(ordinals *roaring.Bitmap) (*roaring.Bitmap, error) {
	matching := s.matching
	if ordinals != nil {
		matching = roaring.And(matching, ordinals)
	}
	if !s.sel.SkipChunks && s.part.areRare(s.matching) {
		return matching, nil // Their chunks decide.
	}
	return s.part.liveOn(s.reader, s.days, matching)
}

// order sorts the result and updates the place of each pick. Picks are already sorted by band, and those of one metric even by
// shard. Both are ranges of fingerprints, so each is sorted separately. Two label sets may share a fingerprint.
func (s *selection) order() {
	bits := s.header.ShardBits
	if !slices.IsSortedFunc(s.result, func(a, b chunk.Series) int { return cmp.Compare(a.Fingerprint.Shard(bits), b.Fingerprint.Shard(bits)) }) {
		bits -= s.header.BandBits
	}

	type ranked struct {
		fingerprint series.Fingerprint
		labels      series.Labels
		pick        uint32
	}
	var run []ranked
	for from := 0; from < len(s.picks); from += len(run) {
		run = run[:0]
		of := s.result[from].Fingerprint.Shard(bits)
		for i := from; i < len(s.picks) && s.result[i].Fingerprint.Shard(bits) == of; i++ {
			run = append(run, ranked{s.result[i].Fingerprint, s.result[i].Labels, uint32(i)})
		}
		slices.SortFunc(run, func(a, b ranked) int { return series.Compare(a.fingerprint, a.labels, b.fingerprint, b.labels) })
		for i, r := range run {
			s.picks[r.pick].place = uint32(from + i)
			s.result[from+i] = chunk.Series{Fingerprint: r.fingerprint, Labels: r.labels}
		}
	}
}

// closeGaps removes series from the result that are no longer picked.
func (s *selection) closeGaps() {
	if len(s.picks) == len(s.result) {
		return
	}
	picked := make([]bool, len(s.result))
	for _, p := range s.picks {
		picked[p.place] = true
	}
	n := 0
	for i := range s.result {
		if picked[i] {
			s.result[n] = s.result[i]
			n++
		}
	}
	s.result = s.result[:n]
}
