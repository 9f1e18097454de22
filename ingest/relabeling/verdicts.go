package relabeling

import (
	"math/rand/v2"
	"sync/atomic"
)

// verdicts remembers which rule drops a metric, without locks and in fixed memory. An entry is one word: the upper 48 bits of its
// key, and the index of the rule plus 2, so that it is never 0. The lower bits of the key choose its bucket. A full bucket loses
// a random entry.
type verdicts [1 << 15][4]atomic.Uint64

const verdictMask = 1<<16 - 1

// keyOf returns the key for the hash of a name in a step. The step after the last one stands for the outcome of all rules.
func keyOf(hash uint64, step int) uint64 { return hash ^ uint64(step)*0x9e3779b97f4a7c15 }

func (v *verdicts) bucket(key uint64) *[4]atomic.Uint64 { return &v[key%uint64(len(v))] }

func (v *verdicts) get(key uint64) (dropped int, known bool) {
	bucket := v.bucket(key)
	for i := range bucket {
		if entry := bucket[i].Load(); entry != 0 && (entry^key)&^verdictMask == 0 {
			return int(entry&verdictMask) - 2, true
		}
	}
	return Kept, false
}

func (v *verdicts) put(key uint64, dropped int) {
	bucket := v.bucket(key)
	at := rand.IntN(len(bucket))
	for i := range bucket {
		if entry := bucket[i].Load(); entry == 0 || (entry^key)&^verdictMask == 0 {
			at = i
			break
		}
	}
	bucket[at].Store(key&^verdictMask | uint64(dropped+2))
}

// note records the outcome for a series of a metric. Once one was kept, the metric counts as kept.
func (v *verdicts) note(key uint64, dropped int) {
	if before, known := v.get(key); !known || dropped == Kept && before != Kept {
		v.put(key, dropped)
	}
}
