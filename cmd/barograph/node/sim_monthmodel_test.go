package node

import (
	"slices"
	"sync"
	"time"
)

const (
	firstRetention = 90 * oneDay
	// expiryMargin is how long before its expiry the model stops demanding a sample. It covers the longest step.
	expiryMargin = 2 * time.Hour
)

// monthRetentions are all longer than the default, so that falling back to that loses samples.
var monthRetentions = []time.Duration{45 * oneDay, 60 * oneDay, firstRetention, 120 * oneDay}

// monthModel says what the cluster owes its users. It follows from what the operator has done and from the acknowledgements
// that clients have received, and never from what the nodes report about themselves.
type monthModel struct {
	ledger *books

	// Only the operator's goroutine uses these.
	retention        time.Duration // the shortest that a node may enforce
	longestRetention time.Duration // that a node may still have in force
	shutdowns        []period      // in which there was no cluster
	crashes          int           // Each may repeat a notification.
	pushed           int           // the last value of the pushed metric
	pages            []string      // the notifications that its alert has caused: firing or resolved

	mu struct {
		sync.Mutex
		keptFrom  time.Time // Older samples may have expired.
		outage    bool      // More nodes are down than a cluster tolerates.
		outageEnd time.Time
	}
}

type period struct{ from, to time.Time }

// applyRetention notes that a retention may be enforced from now on.
func (m *monthModel) applyRetention(d time.Duration) {
	m.retention = d
	m.expire()
}

// expire releases the cluster from keeping the samples that are past the retention.
func (m *monthModel) expire() {
	oldest := time.Now().Add(expiryMargin - m.retention)
	m.release(func(key sampleKey, _ *sent) bool { return key.t <= oldest.UnixMilli() })

	m.mu.Lock()
	defer m.mu.Unlock()
	if oldest.After(m.mu.keptFrom) {
		m.mu.keptFrom = oldest
	}
}

// loseWritesSince releases the cluster from having the samples that came too late for a backup.
func (m *monthModel) loseWritesSince(backedUp time.Time) {
	m.release(func(_ sampleKey, s *sent) bool { return s.acked.After(backedUp) })
}

// release treats samples like those that were never acknowledged: they may be missing, but not wrong.
func (m *monthModel) release(matches func(sampleKey, *sent) bool) {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	for key, s := range m.ledger.mu.samples {
		if matches(key, s) {
			s.acked = time.Time{}
		}
	}
}

// kept returns the time range of which the cluster must have all samples.
func (m *monthModel) kept() period {
	m.mu.Lock()
	defer m.mu.Unlock()
	return period{m.mu.keptFrom, time.Now()}
}

// countBounds returns how many samples a query that began at some time must and may find in a left-open range.
func (m *monthModel) countBounds(p period, began time.Time) (least, most int) {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	for key, s := range m.ledger.mu.samples {
		if key.t <= p.from.UnixMilli() || key.t > p.to.UnixMilli() {
			continue
		}
		most++
		if !s.acked.IsZero() && began.Sub(s.acked) >= seenAfter {
			least++
		}
	}
	return least, most
}

func (m *monthModel) beginOutage() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.outage = true
}

func (m *monthModel) endOutage() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.outage = false
	m.mu.outageEnd = time.Now()
}

func (m *monthModel) hadOutageSince(t time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.outage || m.mu.outageEnd.After(t)
}

// overdue reports whether a request that was first tried at some time should have succeeded by now.
func (m *monthModel) overdue(began time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.mu.outage && min(time.Since(began), time.Since(m.mu.outageEnd)) > serviceTimeout
}

// noteShutdown notes that there has been no cluster from some time until now.
func (m *monthModel) noteShutdown(since time.Time) {
	m.shutdowns = append(m.shutdowns, period{since, time.Now()})
}

// wasShutDown reports whether a shutdown explains that no rule was evaluated in a period.
func (m *monthModel) wasShutDown(p period) bool {
	return slices.ContainsFunc(m.shutdowns, func(s period) bool {
		return p.from.After(s.from.Add(-maxRuleLag)) && p.to.Before(s.to.Add(maxRuleLag))
	})
}
