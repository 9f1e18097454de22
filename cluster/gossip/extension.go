package gossip

import (
	"math"
	"sync"
	"time"
)

const (
	// maxExtension is the longest extension of a probe's timeout.
	maxExtension = 10 * time.Second
	// halfLife is the time in which the extension halves once its causes are gone.
	halfLife = 15 * time.Second

	// Each member above smallCluster adds perMember, up to maxForSize. A false suspicion is gossiped to all members, so it
	// costs more in a larger cluster.
	smallCluster = 12
	perMember    = 40 * time.Millisecond
	maxForSize   = 2 * time.Second

	// perDelay multiplies the longest recent delay, since the next one may be longer.
	perDelay = 3

	// Each false death adds perFalseDeath, except for the first falseDeathAllowance. So a single pause or short partition
	// in a small cluster does not slow down the detection of deaths.
	perFalseDeath       = 500 * time.Millisecond
	falseDeathAllowance = 2 * perFalseDeath
)

// extension computes how much longer than usual a probe waits for an answer. It is zero in a small, healthy cluster. Its
// methods may be called concurrently, with any other lock held.
type extension struct {
	mu struct {
		sync.Mutex
		members  int       // living ones, including this node
		lastTick time.Time // zero while there is no other member to gossip with
		delay    decaying  // the longest recent one, of this node or of an answer
		penalty  decaying  // for recent false deaths
	}
}

// decaying is a duration that halves every halfLife.
type decaying struct {
	value time.Duration
	set   time.Time
}

func (d decaying) at(now time.Time) time.Duration {
	return time.Duration(float64(d.value) * math.Exp2(-float64(now.Sub(d.set))/float64(halfLife)))
}

func (e *extension) setMembers(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if min(n, e.mu.members) <= 1 {
		e.mu.lastTick = time.Time{}
	}
	e.mu.members = n
}

// tick records that gossip runs, which it should do every gossipInterval. One missed interval is ordinary jitter; more
// is a scheduling delay.
func (e *extension) tick(now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.mu.lastTick.IsZero() {
		e.delayedLocked(now, now.Sub(e.mu.lastTick)-2*gossipInterval)
	}
	e.mu.lastTick = now
}

// answered records how long another node took to answer over a new stream.
func (e *extension) answered(now time.Time, took time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.delayedLocked(now, took-probeTimeout)
}

func (e *extension) delayedLocked(now time.Time, delay time.Duration) {
	if delay = min(delay, maxExtension/perDelay); delay > 0 && delay > e.mu.delay.at(now) {
		e.mu.delay = decaying{delay, now}
	}
}

// falseDeath records that a member was declared dead, but was running all the time.
func (e *extension) falseDeath(now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.penalty = decaying{min(e.mu.penalty.at(now)+perFalseDeath, maxExtension), now}
}

// forDelay returns the part of the extension that is due to delays.
func (e *extension) forDelay(now time.Time) time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	return (perDelay * e.mu.delay.at(now)).Truncate(10 * time.Millisecond)
}

func (e *extension) at(now time.Time) time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	forSize := min(perMember*time.Duration(max(e.mu.members-smallCluster, 0)), maxForSize)
	forFalseDeaths := max(e.mu.penalty.at(now)-falseDeathAllowance, 0)
	return min(forSize+perDelay*e.mu.delay.at(now)+forFalseDeaths, maxExtension).Truncate(10 * time.Millisecond)
}
