package router

import (
	"sync"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	numStripes = 64
	firstSlots = 16
)

// stripe finds a part of the series by fingerprint. It is a hash table with open addressing and linear probing, at most
// three quarters full. A slot has the low half of the fingerprint, which also gives the start of the search, in its high
// bits, and the index plus one in its low bits; zero is an empty slot. The caller compares the labels.
type stripe struct {
	mu struct {
		sync.RWMutex
		slots []uint64 // the length is zero or a power of two
		used  int
	}
}

// stripeOf returns the stripe of a fingerprint, using other bits than slots and shards.
func (t *table) stripeOf(fp series.Fingerprint) *stripe { return &t.stripes[fp>>32%numStripes] }

func slotOf(fp series.Fingerprint, index uint32) uint64 { return uint64(fp)<<32 | uint64(index+1) }

// findLocked returns the index of the series with the fingerprint for which is returns true.
func (s *stripe) findLocked(fp series.Fingerprint, is func(index uint32) bool) (uint32, bool) {
	if s.mu.used == 0 {
		return 0, false
	}
	mask := uint32(len(s.mu.slots) - 1)
	for i := uint32(fp) & mask; s.mu.slots[i] != 0; i = (i + 1) & mask {
		if slot := s.mu.slots[i]; uint32(slot>>32) == uint32(fp) && is(uint32(slot)-1) {
			return uint32(slot) - 1, true
		}
	}
	return 0, false
}

func (s *stripe) insertLocked(fp series.Fingerprint, index uint32) {
	if 4*(s.mu.used+1) > 3*len(s.mu.slots) {
		s.resizeLocked(max(firstSlots, 2*len(s.mu.slots)))
	}
	s.putLocked(slotOf(fp, index))
	s.mu.used++
}

func (s *stripe) resizeLocked(n int) {
	old := s.mu.slots
	s.mu.slots = make([]uint64, n)
	for _, slot := range old {
		if slot != 0 {
			s.putLocked(slot)
		}
	}
}

func (s *stripe) putLocked(slot uint64) {
	mask := uint32(len(s.mu.slots) - 1)
	i := uint32(slot>>32) & mask
	for s.mu.slots[i] != 0 {
		i = (i + 1) & mask
	}
	s.mu.slots[i] = slot
}

// removeLocked removes an existing series. Later entries of its run move up, so that searches don't end too early.
func (s *stripe) removeLocked(fp series.Fingerprint, index uint32) {
	slots, mask := s.mu.slots, uint32(len(s.mu.slots)-1)
	hole := uint32(fp) & mask
	for slots[hole] != slotOf(fp, index) {
		hole = (hole + 1) & mask
	}
	for i := (hole + 1) & mask; slots[i] != 0; i = (i + 1) & mask {
		if from := uint32(slots[i]>>32) & mask; (i-from)&mask >= (i-hole)&mask {
			slots[hole] = slots[i]
			hole = i
		}
	}
	slots[hole] = 0
	s.mu.used--
	if len(slots) > firstSlots && 8*s.mu.used < len(slots) {
		s.resizeLocked(len(slots) / 2)
	}
}
