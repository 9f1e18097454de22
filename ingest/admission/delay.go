package admission

import (
	"math"
	"runtime"
	"sync"
	"time"
)

const (
	// probeInterval is the shortest time between two measurements of the wait for a core.
	probeInterval = 100 * time.Millisecond
	// coreWaits is about how often a replicated write waits for a core. So the window shrinks as soon as the cores are busy: more
	// requests in flight would only cost cache misses and garbage collections.
	coreWaits = 10
	// staleAfter is the time without measurements after which the node counts as idle.
	staleAfter = 2 * time.Second
)

// average is a moving average over about one adjustInterval.
type average struct {
	value   float64
	updated time.Time
}

func (a *average) add(now time.Time, d time.Duration) {
	// Measurements that arrive at the same instant must count too.
	weight := 1 - math.Exp(-float64(max(now.Sub(a.updated), time.Millisecond))/float64(adjustInterval))
	a.value += (float64(d) - a.value) * weight
	a.updated = now
}

func (a *average) at(now time.Time) time.Duration {
	if now.Sub(a.updated) > max(staleAfter, 2*time.Duration(a.value)) {
		return 0
	}
	return time.Duration(a.value)
}

// meter measures the node's delay.
type meter struct {
	mu struct {
		sync.Mutex
		store, core average
		probed      time.Time // when the last probe began
		probing     bool
	}
}

// observe records a delay of the store.
func (m *meter) observe(d time.Duration) {
	now := time.Now()
	m.mu.Lock()
	m.mu.store.add(now, d)
	m.mu.Unlock()
	m.probeIfDue(now)
}

// probeIfDue is called for writes only, so that an idle node measures nothing.
func (m *meter) probeIfDue(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.mu.probing && now.Sub(m.mu.probed) >= probeInterval {
		m.mu.probed, m.mu.probing = now, true
		go m.probe()
	}
}

// probe measures the wait for a core. The store does not see all of it, because Go runs a goroutine that has just been woken
// ahead of the others. One that yields goes to the end of the run queue.
func (m *meter) probe() {
	runtime.Gosched()
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.core.add(now, now.Sub(m.mu.probed))
	m.mu.probing = false
}

func (m *meter) delay(now time.Time) time.Duration {
	store, core := m.waits(now)
	return max(store, coreWaits*core)
}

// waits returns the length of one wait for the store, and of one for a core.
func (m *meter) waits(now time.Time) (store, core time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if core = m.mu.core.at(now); m.mu.probing {
		core = max(core, now.Sub(m.mu.probed))
	}
	return m.mu.store.at(now), core
}
