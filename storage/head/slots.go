package head

import (
	"math"
	"sync"
)

// slots has the statistics of each slot in the head, without samples being flushed.
type slots struct {
	length int64
	mu     struct {
		sync.Mutex
		stats       map[int64]*slotStats // by start
		flushedMinT int64                // of the samples being flushed
		// floor is the start of the earliest slot that may have an acknowledged sample. Unlike the statistics, it is never too late,
		// not even for a moment. floorSinceFlush is the same for the changes since the last flush began.
		floor, floorSinceFlush int64
	}
}

// slotStats has the statistics of one slot, or a change to them.
type slotStats struct {
	samples int64
	bytes   int64 // of closed chunks and late samples
	minT    int64
	// flushedMinT is, in a change, the oldest of the samples that a flush has taken.
	flushedMinT int64
}

func newSlotStats() *slotStats { return &slotStats{minT: math.MaxInt64, flushedMinT: math.MaxInt64} }

func (s *slots) init(length int64) {
	s.length = length
	s.mu.stats = map[int64]*slotStats{}
	s.mu.flushedMinT, s.mu.floor, s.mu.floorSinceFlush = math.MaxInt64, math.MaxInt64, math.MaxInt64
}

// apply adds changes. A flush may subtract samples before the batch that appended them has added them: the figure is wrong
// for that moment, and is kept until the sum is zero.
func (s *slots) apply(changes map[int64]*slotStats, byFlush bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for start, c := range changes {
		if !byFlush {
			s.mu.floor, s.mu.floorSinceFlush = min(s.mu.floor, start), min(s.mu.floorSinceFlush, start)
		}

		f := s.mu.stats[start]
		if f == nil {
			f = newSlotStats()
			s.mu.stats[start] = f
		}
		f.samples += c.samples
		f.bytes += c.bytes
		f.minT = min(f.minT, c.minT)
		s.mu.flushedMinT = min(s.mu.flushedMinT, c.flushedMinT)
		if f.samples == 0 {
			delete(s.mu.stats, start)
		}
	}
}

// beginFlush is called before a flush takes the first sample.
func (s *slots) beginFlush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.floorSinceFlush = math.MaxInt64
}

// raiseFloor records that the samples which the slots before a time had when the flush began are gone.
func (s *slots) raiseFloor(before int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.floor = min(max(s.mu.floor, before), s.mu.floorSinceFlush)
}

// beginAfter reports whether all slots with samples begin after t. A read of earlier times then need not evaluate its matchers.
func (s *slots) beginAfter(t int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.floor > t
}

func (s *slots) endFlush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.flushedMinT = math.MaxInt64
}

func (s *slots) oldest() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.mu.flushedMinT
	for start, f := range s.mu.stats {
		// The fast path records no times. If the sum was zero in between, the slot may have only such samples.
		if f.minT == math.MaxInt64 && f.samples > 0 {
			t = min(t, start)
		}
		t = min(t, f.minT)
	}
	return t
}

func (s *slots) bytesBefore(t int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := int64(0)
	for start, f := range s.mu.stats {
		if start < t && t-start >= s.length {
			n += f.bytes
		}
	}
	return max(n, 0)
}

func (s *slots) counts() map[int64]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := make(map[int64]int64, len(s.mu.stats))
	for start, f := range s.mu.stats {
		if f.samples > 0 {
			counts[start] = f.samples
		}
	}
	return counts
}

func (s *slots) samples() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := int64(0)
	for _, f := range s.mu.stats {
		n += f.samples
	}
	return max(n, 0)
}
