package node

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest/standby"
)

const promotePath = "/api/v1/cluster/promote?wait=false"

// switchStages are the moments of a switch at which faults strike.
var switchStages = map[string]func(standby.Site) bool{
	"catching-up":  func(s standby.Site) bool { return s.Phase == standby.CatchingUp },
	"taking-over":  func(s standby.Site) bool { return s.Phase == standby.TakingOver },
	"handing-over": func(s standby.Site) bool { return s.Phase == standby.HandingOver },
	"merging":      func(s standby.Site) bool { return s.Resigned != 0 },
}

// siteProcedures returns the steps by their names, in which old and new mean the primary before and after the step.
func siteProcedures() map[string]func(*twoSites) {
	all := map[string]func(*twoSites){
		"switch":         func(m *twoSites) { m.switchTo(m.standby) },
		"switch-twice":   (*twoSites).switchTwice,
		"switch-backlog": (*twoSites).switchWithBacklog,
		"drill":          (*twoSites).drill,
		"drill-failover": (*twoSites).failOverAfterDrill,
		"drill-demote":   (*twoSites).demotePrimaryInDrill,
		"failover-alert": (*twoSites).failOverWithUnseenAlert,
		"failover-both":  (*twoSites).loseBothInTurn,
		"failover":       (*twoSites).failOverAndReturn,
		"failover-days":  (*twoSites).returnAfterDays,
		"failover-back":  (*twoSites).failBackAtOnce,
	}

	old := func(m *twoSites) *simSite { return m.primary }
	next := func(m *twoSites) *simSite { return m.standby }
	for name, site := range map[string]func(*twoSites) *simSite{"old": old, "new": next} {
		all["split:"+name] = func(m *twoSites) { m.splitBrain(site(m)) }
		all["return:crash-"+name] = func(m *twoSites) { m.crashOnReturn(site(m)) }
		for stage := range switchStages {
			all[stage+":crash-"+name] = func(m *twoSites) { m.interruptSwitch(stage, func() { m.powerCut(site(m)) }) }
		}
	}

	all["split:both"] = func(m *twoSites) { m.splitBrain(m.primary, m.standby) }
	for stage := range switchStages {
		all[stage+":cut"] = func(m *twoSites) { m.interruptSwitch(stage, m.linkOutage) }
	}
	return all
}

// drawSiteSteps returns the schedule of a seed. Standalone nodes are cheap, so they take all steps. The three seeds after theirs
// share them.
func drawSiteSteps(seed uint64) []string {
	shapes := len(siteSizes)
	round, place := (seed-1)/uint64(shapes), int((seed-1)%uint64(shapes))
	steps := slices.Sorted(maps.Keys(siteProcedures()))
	rand.New(rand.NewPCG(round, 3)).Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	if place == 0 {
		return steps
	}
	return steps[len(steps)*(place-1)/(shapes-1) : len(steps)*place/(shapes-1)]
}

func (m *twoSites) promote(s *simSite) {
	m.post(s, promotePath, "")
	m.await("the promotion of "+s.name, procedureTimeout, func() error {
		if n := len(primaries(s.nodes)); n < len(s.nodes) {
			return fmt.Errorf("%d of its nodes are primaries", n)
		}
		return nil
	})
}

// switchTo is a planned switch. The new primary must have everything at once, without a merge.
func (m *twoSites) switchTo(s *simSite) {
	m.changeObjects(s.other)
	m.promote(s)
	m.must("the objects after a planned switch", m.compareObjects(s.nodes[0], m.allTime()))
	m.await("the samples after a planned switch", serviceTimeout, func() error { return m.checkSamples(s.nodes[0], m.allTime()) })
}

func (m *twoSites) switchTwice() {
	m.switchTo(m.standby)
	m.awaitStandby(m.primary)
	m.switchTo(m.primary)
}

// switchWithBacklog switches while the destination of remote write has been down for longer than a promoted site goes back.
func (m *twoSites) switchWithBacklog() {
	const downtime = 12 * time.Minute
	client := &orderlyClient{metric: uniqueName("queued"), series: 3, interval: scrapeInterval}
	m.sending.receiver.setDown(true)
	stop := client.start(m.fleet, m.primary.nodes)
	time.Sleep(downtime)
	stop()

	m.switchTo(m.standby)
	m.sending.receiver.setDown(false)
	m.sending.receiver.await(client, m.began)
}

// drill promotes the standby with notifications disabled. It gets no writes, so its rules see every sender vanish.
func (m *twoSites) drill() {
	m.configure(m.standby, notificationsOff)
	m.promoteAsDrill()
	m.changeObjects(m.primary)
	time.Sleep(m.between(time.Minute, 8*time.Minute))
	if got := primaries(m.nodes); !slices.Equal(got, m.primary.nodes) {
		m.fail("the primaries during a drill are %s", names(got))
	}

	m.post(m.standby, demotePath, "")
	m.awaitStandby(m.standby)
	m.configure(m.standby, notificationsOn)
}

// failOver loses the primary with some changes that the standby lacks. An alert then changes without its knowledge.
func (m *twoSites) failOver() {
	m.changeObjectsUnseen(m.primary)
	crashed := time.Now()
	m.crashSite(m.primary)

	time.Sleep(m.between(5*time.Second, 8*time.Minute))
	if pages := m.webhook.statuses(primaryDownAlert); time.Since(crashed) > primaryDownDeadline && !endsFiring(pages) {
		m.fail("nobody was paged %s after the primary died: %v", time.Since(crashed), pages)
	}

	m.promote(m.standby)
	m.model.noteShutdown(crashed.Add(-m.every))
	m.changeObjects(m.standby)
	m.flipAlert(m.standby)
}

func (m *twoSites) failOverAndReturn() {
	m.failOver()
	m.startSite(m.primary)
}

// failBackAtOnce does not wait for the merge.
func (m *twoSites) failBackAtOnce() {
	m.failOverAndReturn()
	m.awaitStandby(m.primary)
	m.promote(m.primary)
}

// returnAfterDays lets days pass while both sites are stopped. Either may then start first, and find no other.
func (m *twoSites) returnAfterDays() {
	m.failOver()
	m.stopClients()
	stopped := time.Now()
	m.stopSite(m.standby)
	time.Sleep(m.between(oneDay, 5*oneDay).Truncate(time.Second))

	first := []*simSite{m.primary, m.standby}[m.faults.IntN(2)]
	m.startSite(first)
	m.startClients()
	time.Sleep(m.between(time.Second, 2*time.Minute))
	m.startSite(first.other)
	m.model.noteShutdown(stopped)
}

// crashOnReturn interrupts the merge after a failover.
func (m *twoSites) crashOnReturn(victim *simSite) {
	m.failOverAndReturn()
	m.awaitStage(switchStages["merging"])
	time.Sleep(m.between(0, 15*time.Second))
	m.powerCut(victim)
}

// splitBrain keeps some sites from reaching the other, and promotes the standby. Clients reach both.
func (m *twoSites) splitBrain(muted ...*simSite) {
	heal := m.cut(muted...)
	time.Sleep(m.between(10*time.Second, 3*time.Minute))
	m.changeObjectsUnseen(m.primary)
	m.promote(m.standby)
	m.changeObjects(m.standby)
	if slices.Contains(muted, m.primary) { // Otherwise it learns of the promotion, and yields.
		m.changeObjectsUnseen(m.primary)
	}
	time.Sleep(m.between(10*time.Second, 7*time.Minute))
	heal()
}

// interruptSwitch has a fault strike at a stage of a planned switch, which must then complete or revert by itself.
func (m *twoSites) interruptSwitch(stage string, fault func()) {
	m.changeObjects(m.primary)
	m.post(m.standby, promotePath, "")
	m.awaitStage(switchStages[stage])
	fault()
}

// awaitStage returns as soon as either site is in a state.
func (m *twoSites) awaitStage(state func(standby.Site) bool) {
	for began := time.Now(); !m.primary.has(state) && !m.standby.has(state); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > procedureTimeout {
			m.must("wait for a stage of the switch", errors.New("neither site has reached it"))
		}
	}
}

// faultLength is either shorter than all timeouts of a switch, or may exceed any of them.
func (m *twoSites) faultLength() time.Duration {
	longest := []time.Duration{20 * time.Second, 4 * time.Minute}[m.faults.IntN(2)]
	return m.between(time.Second, longest)
}

func (m *twoSites) powerCut(s *simSite) {
	m.crashSite(s)
	time.Sleep(m.faultLength())
	m.startSite(s)
}

func (m *twoSites) linkOutage() {
	heal := m.cut([][]*simSite{{m.primary}, {m.standby}, {m.primary, m.standby}}[m.faults.IntN(3)]...)
	time.Sleep(m.faultLength())
	heal()
}

// cut keeps some sites from connecting to the other one. If that is both, their open connections hang.
func (m *twoSites) cut(muted ...*simSite) (heal func()) {
	undo := []func(){m.net.HealAll}
	for _, s := range muted {
		m.note("FAULT: the link from %s to %s is cut", s.name, s.other.name)
		for _, from := range s.nodes {
			for _, to := range s.other.nodes {
				if len(muted) > 1 {
					m.net.Cut(from.name, to.name)
				} else {
					undo = append(undo, m.net.Block(from.name, to.name))
				}
			}
		}
	}

	return func() {
		m.note("the link is back")
		for _, f := range undo {
			f()
		}
	}
}
