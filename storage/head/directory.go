package head

import (
	"sync"

	"github.com/barograph-db/barograph/storage/series"
)

// directory finds series by fingerprint. It is a hash table with open addressing and linear probing, at most three quarters
// full. A slot has the low half of the fingerprint, which also gives the start of the search, in its high bits, and the
// series' index plus one in its low bits; zero is an empty slot. The caller compares the labels.
type directory struct {
	mu struct {
		sync.RWMutex
		slots []uint64
		used  int
	}
}

func slotOf(fp series.Fingerprint, index uint32) uint64 {
	return uint64(fp)<<32 | uint64(index+1)
}

func home(slot uint64) uint32 { return uint32(slot >> 32) }

func (d *directory) len() int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.mu.used
}

func (d *directory) bytes() int64 {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return 8 * int64(len(d.mu.slots))
}

// findLocked returns the index of the series with the fingerprint for which is returns true.
func (d *directory) findLocked(fp series.Fingerprint, is func(index uint32) bool) (uint32, bool) {
	if d.mu.used == 0 {
		return 0, false
	}
	mask := uint32(len(d.mu.slots) - 1)
	for i := uint32(fp) & mask; d.mu.slots[i] != 0; i = (i + 1) & mask {
		if slot := d.mu.slots[i]; home(slot) == uint32(fp) && is(uint32(slot)-1) {
			return uint32(slot) - 1, true
		}
	}
	return 0, false
}

func (d *directory) insertLocked(fp series.Fingerprint, index uint32) {
	if 4*(d.mu.used+1) > 3*len(d.mu.slots) {
		old := d.mu.slots
		d.mu.slots = make([]uint64, max(1024, 2*len(old)))
		for _, slot := range old {
			if slot != 0 {
				d.putLocked(slot)
			}
		}
	}
	d.putLocked(slotOf(fp, index))
	d.mu.used++
}

func (d *directory) putLocked(slot uint64) {
	mask := uint32(len(d.mu.slots) - 1)
	i := home(slot) & mask
	for d.mu.slots[i] != 0 {
		i = (i + 1) & mask
	}
	d.mu.slots[i] = slot
}

// removeLocked removes a series. Later entries of its run move up, so that searches don't end too early.
func (d *directory) removeLocked(fp series.Fingerprint, index uint32) {
	mask := uint32(len(d.mu.slots) - 1)
	hole := uint32(fp) & mask
	for d.mu.slots[hole] != slotOf(fp, index) {
		hole = (hole + 1) & mask
	}
	for i := (hole + 1) & mask; d.mu.slots[i] != 0; i = (i + 1) & mask {
		if from := home(d.mu.slots[i]) & mask; (i-from)&mask >= (i-hole)&mask {
			d.mu.slots[hole] = d.mu.slots[i]
			hole = i
		}
	}
	d.mu.slots[hole] = 0
	d.mu.used--
}
