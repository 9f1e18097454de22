package promdata

import "github.com/prometheus/prometheus/tsdb/chunks"

// slot is the place of a series of the logs: its partition, and its position there. The zero value is no place.
type slot uint32

func makeSlot(partition uint8, index uint32) slot {
	return slot((index+1)<<partitionBits | uint32(partition))
}

func (s slot) partition() uint8 { return uint8(s) }
func (s slot) index() uint32    { return uint32(s>>partitionBits) - 1 }

const pageSlots = 16

// slots maps the references of series to their slots. The samples of a scrape mostly have consecutive references, so
// pages avoid the cache miss that a plain map would cost for each sample.
type slots struct {
	pages      map[chunks.HeadSeriesRef]*[pageSlots]slot
	last       *[pageSlots]slot // the result of the last lookup; nil if that page does not exist
	lastNumber chunks.HeadSeriesRef
}

func (s *slots) get(ref chunks.HeadSeriesRef) slot {
	if number := ref / pageSlots; number != s.lastNumber {
		s.last, s.lastNumber = s.pages[number], number
	}
	if s.last == nil {
		return 0
	}
	return s.last[ref%pageSlots]
}

func (s *slots) set(ref chunks.HeadSeriesRef, to slot) {
	if s.get(ref) == to {
		return
	}
	if s.last == nil {
		if s.pages == nil {
			s.pages = map[chunks.HeadSeriesRef]*[pageSlots]slot{}
		}
		s.last = new([pageSlots]slot)
		s.pages[s.lastNumber] = s.last
	}
	s.last[ref%pageSlots] = to
}
