package admission

import "time"

const (
	// adjustInterval is the time between two changes of the window.
	adjustInterval = 250 * time.Millisecond
	// The window shrinks above highDelay, and doubles below lowDelay.
	highDelay, lowDelay = 200 * time.Millisecond, 50 * time.Millisecond
	// calmFor is the time after a congestion in which a low delay is more likely a lull than spare capacity.
	calmFor = 3 * time.Second
	// slowWrite plus the allowance is longer than a write takes with one frozen node. It catches congestion that the delay does not show, such as
	// that of the network or of all disks.
	slowWrite = 2 * time.Second
	// The window stays between its initial size divided by maxShrink and multiplied by maxGrowth. Slow growth takes
	// growthSteps intervals to add the initial size.
	maxShrink, maxGrowth, growthSteps = 4, 64, 16
)

// window is the number of samples that may be in flight.
type window struct {
	initial, size int
	changed       time.Time // when it last shrank or doubled
	unproven      bool      // no write that was admitted since has ended
	congested     time.Time // when the node last was
}

// interval is what has happened since the last adjustment.
type interval struct {
	waited bool // a write was waiting
	// writes is the number of writes that ended, of those admitted after the window last changed. Earlier ones say nothing
	// about its present size.
	writes, slowWrites int
}

// adjust sets the size for the next interval.
func (w *window) adjust(now time.Time, delay time.Duration, inFlight int, last interval) {
	congested := delay > highDelay || 2*last.slowWrites > last.writes
	if congested {
		w.congested = now
	}
	if last.waited { // The window is in full use, even if the pacer has not refilled it yet.
		inFlight = w.size
	}
	switch w.unproven = w.unproven && last.writes == 0; {
	case congested && !w.unproven:
		w.size, w.changed, w.unproven = min(w.size, inFlight)*7/10, now, true
	case congested:
	case !last.waited:
		w.size = (w.size + w.initial) / 2
	case last.writes == 0: // The last change has had no effect yet, or writes are stuck.
	case delay < lowDelay && now.Sub(w.congested) > calmFor:
		w.size, w.changed, w.unproven = 2*w.size, now, true
	default:
		w.size += w.initial / growthSteps
	}
	w.size = min(max(w.size, w.initial/maxShrink, 1), w.initial*maxGrowth)
}
