package node

import (
	"sync"
	"time"
)

// Running nodes cost CPU time for every simulated second, so this file has the shortcuts by which a month fits into a test.

const (
	// overNotice is longer than a node waits between announcing its horizon and dropping samples.
	overNotice = 5 * time.Second
	// overLookback is long enough for a series without new samples to vanish from queries.
	overLookback = 6 * time.Minute
	// overHoldTime is long enough for the shards of a dead node to move to others.
	overHoldTime = 6 * time.Minute
	// overDropHold is long enough for nodes to drop the shards that have moved away.
	overDropHold = 12 * time.Minute
	// overAnHour is long enough for retention to act after a start, and for gossip to forget a node that has stopped.
	overAnHour = 63 * time.Minute
)

// skipDays lets days pass while all nodes are stopped, which costs nothing. Clients then deliver samples for those days. A
// member that was down stays down.
func (m *month) skipDays() {
	// Nodes that all stop at once have no quorum left to record a notification that has just been sent.
	time.Sleep(time.Second)

	m.backfillAtRandom()
	stopped := time.Now()
	m.stopLoad()
	var stopping sync.WaitGroup
	for _, n := range m.nodes {
		stopping.Go(func() { m.stop(n) })
	}
	stopping.Wait()

	time.Sleep(time.Duration(m.step.days)*oneDay + m.between(0, 6*time.Hour).Truncate(time.Second))
	m.model.expire()
	m.model.applyRetention(m.settings.retention) // A shorter one has waited for its 24 hours.
	m.model.noteShutdown(stopped)

	if !m.step.after.limited {
		m.sizeLimit = "0"
	}

	// Clients do not wait for the nodes to be ready.
	m.model.beginOutage()
	m.startLoad()
	for _, n := range m.nodes {
		m.boot(n, m.settings)
	}
	for _, n := range m.nodes {
		m.awaitWhole(n)
	}
	m.model.endOutage()

	for at := stopped.Add(oneDay / 2); at.Before(time.Now()); at = at.Add(oneDay) {
		m.backfill(at)
	}
	m.enforceRetention()
	m.awaitMerges()
	m.checkExpired()
	m.checkSent()
}

// linger stays in the present state until the retention has acted. One step of a month really waits for that.
func (m *month) linger() {
	if m.step.hour {
		time.Sleep(overAnHour)
		return
	}
	m.enforceRetention()
}

// enforceRetention has each node do at once the maintenance of its storage that it would do in an hour. Until then, it would
// not trust its clock enough to delete anything for its age.
func (m *month) enforceRetention() {
	m.model.expire()
	maintain := func(ahead time.Duration) {
		for _, n := range m.nodes {
			n.member().db.Maintain(m.t.Context(), time.Now().Add(ahead))
		}
	}

	// The hour begins with a node's first maintenance. It then announces what it will drop, and does so a little later.
	maintain(0)
	maintain(overAnHour)
	time.Sleep(overNotice)
	maintain(overAnHour)
}
