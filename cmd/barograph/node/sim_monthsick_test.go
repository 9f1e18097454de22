package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A sick node does no more harm than a dead one, and a fault that all nodes share takes none of them away.

const (
	// briefSickness is how long a fault lasts in a step without +hour. A stalled node has exited by then.
	briefSickness = 90 * time.Second
	// sickCheckInterval is the time between two checks while a fault lasts.
	sickCheckInterval = 10 * time.Minute
	// briefSicknesses is how many a month has, beside the one that lasts for an hour.
	briefSicknesses = 1

	noLeaderAlarm = "BarographNoLeader"
)

// A faultExtent says which nodes have a fault.
type faultExtent string

const (
	onLeader   faultExtent = "leader"
	onFollower faultExtent = "follower"
	besideDead faultExtent = "beside-dead"
	onAll      faultExtent = "all"
)

// sicknesses has a procedure for each fault and extent, with names like stall-disk@leader.
var sicknesses = func() (all []procedure) {
	faults := []struct {
		name string
		run  func(*month, faultExtent)
	}{
		{"fill-disk", (*month).fillDisks},
		{"stall-disk", (*month).stallDisks},
		{"set-clock", (*month).setClocks},
		{"delete-wal", dataLoss{damage: deleteWAL}.run},
		{"garble-frames", dataLoss{damage: garbleFrames}.run},
		{"revert-store", dataLoss{damage: revertStore, flushes: true}.run},
		{"revert-volume", dataLoss{damage: revertVolume, needsWitness: true}.run},
	}
	for _, extent := range []faultExtent{onLeader, onFollower, besideDead, onAll} {
		for _, fault := range faults {
			all = append(all, procedure{
				name: fault.name + "@" + string(extent),
				possible: func(s plannedState) bool {
					return s.upgraded() && s.allWhole()
				},
				run: func(m *month) {
					m.awaitRest()
					m.startCanaries()
					fault.run(m, extent)
					m.stopCanaries()
				},
			})
		}
	}
	return all
}()

// addSicknesses inserts them into a schedule. Consecutive seeds take turns with the one that lasts for an hour.
func addSicknesses(seed uint64, steps []monthStep) []monthStep {
	rng := rand.New(rand.NewPCG(seed, 3))
	insert := func(sickness procedure, hour bool) {
		for _, i := range rng.Perm(len(steps)) {
			if state := steps[i].after; state.allows(sickness) {
				planner := monthPlanner{rng: rng, state: state}
				step := planner.add(sickness)
				step.hour, step.crash = hour, rng.IntN(2) == 0
				steps = slices.Insert(steps, i+1, *step)
				return
			}
		}
	}

	insert(sicknesses[seed%uint64(len(sicknesses))], true)
	for range briefSicknesses {
		insert(sicknesses[rng.IntN(len(sicknesses))], false)
	}
	return steps
}

func TestConsecutiveMonthsHaveEverySickness(t *testing.T) {
	const firstSeed = 1000
	var forAnHour []string
	for i := range uint64(len(sicknesses)) {
		for _, step := range drawSchedule(firstSeed + i) {
			if step.hour {
				forAnHour = append(forAnHour, step.name)
			}
		}
	}
	for _, sickness := range sicknesses {
		require.Contains(t, forAnHour, sickness.name)
	}
}

// chooseSick returns the nodes that get a fault. It takes another one down if the extent says so.
func (m *month) chooseSick(extent faultExtent) []*simNode {
	switch extent {
	case onAll:
		return m.byRole()
	case onLeader:
		m.step.role = theLeader
	case onFollower:
		m.step.role = aFollower
	case besideDead:
		m.absent = m.some(1)[0]
		m.delist(m.absent)
		m.halt(m.absent)
	}
	return m.byRole()[:1]
}

// reviveDead starts the node that chooseSick has taken down, if any, and waits until all is well.
func (m *month) reviveDead() {
	if n := m.absent; n != nil {
		m.enlist(n)
		m.boot(n, m.settings)
		m.absent = nil
	}
	m.awaitRest()
}

// endure lets a fault last. It calls check at once, at intervals, and at the end.
func (m *month) endure(check func()) {
	end := time.Now().Add(briefSickness)
	if m.step.hour {
		end = time.Now().Add(overAnHour)
	}

	check()
	for time.Now().Before(end) {
		m.abortIfWrong()
		time.Sleep(min(sickCheckInterval, time.Until(end)))
		check()
	}
}

// checkNoWrongResult queries each node that clients use. It may refuse, or warn.
func (m *month) checkNoWrongResult() {
	for _, n := range *m.load.targets.Load() {
		if err := m.checkCount(n, m.model.kept()); err != nil {
			m.note("%s has no complete result: %v", n.name, err)
		}
	}
}

// checkUnharmed checks what a cluster owes while a fault lasts that it must tolerate.
func (m *month) checkUnharmed() {
	m.flipCanaries()
	m.checkNoWrongResult()
}

// setClocks gives each sick node another wrong time. Nodes that agreed on one would make it the cluster's time.
func (m *month) setClocks(extent faultExtent) {
	offsets := []time.Duration{-oneDay, -10 * time.Minute, 10 * time.Minute, 60 * oneDay, 400 * oneDay}
	order := m.faults.Perm(len(offsets))
	sick := m.chooseSick(extent)
	for i, n := range sick {
		m.note("FAULT: the clock of %s is %s ahead", n.name, offsets[order[i]])
		n.clockOffset.Store(int64(offsets[order[i]]))
	}

	m.endure(m.checkUnharmed)
	m.check()

	m.note("the clocks are right again")
	for _, n := range sick {
		n.clockOffset.Store(0)
	}
	m.reviveDead()
}

// A diskFault keeps a node from storing anything.
type diskFault struct {
	name  string
	set   func(n *simNode, broken bool)
	exits bool // A node exits if the others can do without it.
}

func (m *month) fillDisks(extent faultExtent) {
	m.breakDisks(extent, diskFault{name: "full", set: func(n *simNode, broken bool) { n.full.Store(broken) }})
}

func (m *month) stallDisks(extent faultExtent) {
	kind := []stallKind{stallSyncs, stallWrites}[m.faults.IntN(2)]
	set := func(n *simNode, broken bool) {
		if broken {
			n.stall.set(kind)
		} else {
			n.stall.set(noStall)
		}
	}
	m.breakDisks(extent, diskFault{name: "stalled for " + string(kind), set: set, exits: true})
}

func (m *month) breakDisks(extent faultExtent, fault diskFault) {
	m.model.crashes++ // As after a death, a notification may be repeated.
	m.webhook.forget(impairedAlarm)
	if extent == onLeader || extent == onFollower {
		m.breakOneDisk(m.chooseSick(extent)[0], fault)
	} else {
		m.breakQuorum(extent, fault)
	}
}

// breakOneDisk checks that the other nodes keep all guarantees. Clients ignore the readiness of the sick one, and keep trying it.
func (m *month) breakOneDisk(n *simNode, fault diskFault) {
	all := m.nodes
	m.delist(n)
	m.load.setTargets(all)
	exits := n.exits.Load()
	n.mayExit.Store(fault.exits)
	m.note("FAULT: the disk of %s is %s", n.name, fault.name)
	fault.set(n, true)

	var restarting sync.WaitGroup
	repair := sync.OnceFunc(func() {
		m.note("the disk of %s works again", n.name)
		fault.set(n, false)
		restarting.Wait()
		n.mayExit.Store(false)
		m.nodes = all
	})
	defer repair() // Even a month that fails has to stop the node.

	restarts := int32(0)
	m.endure(func() {
		if n.exits.Load() > exits+restarts { // Its supervisor starts it on the same disk, which may block.
			restarts++
			restarting.Go(func() { m.start(n) })
		}
		m.checkUnharmed()
	})
	m.awaitAlarm()
	m.check()
	if fault.exits && n.exits.Load() == exits {
		m.fail("%s has not exited", n.name)
	}

	repair()
	m.startAll(m.nodes)
	m.awaitRest()
}

// breakQuorum breaks more disks than a cluster tolerates. Somebody must be paged, and the cluster must recover by itself.
func (m *month) breakQuorum(extent faultExtent, fault diskFault) {
	// The receiver would refuse a backlog of more than an hour.
	m.stopOrderlyClients()
	m.checkSent()

	sick := m.chooseSick(extent)
	began := time.Now()
	m.model.beginOutage()
	for _, n := range sick {
		// A larger cluster moves the shards of the dead node, and can then spare another.
		n.mayExit.Store(fault.exits && extent == besideDead && m.step.before.members > minMembers)
		m.note("FAULT: the disk of %s is %s", n.name, fault.name)
		fault.set(n, true)
	}

	m.endure(func() {
		m.awaitAlarm()
		m.checkNoWrongResult()
	})

	m.note("the disks work again")
	for _, n := range sick {
		fault.set(n, false)
		n.mayExit.Store(false)
	}
	m.startAll(sick)
	m.reviveDead()
	m.endSickOutage(began)
}

func (m *month) awaitAlarm() {
	m.await("an alarm", canaryDeadline, func() error {
		if !slices.Contains(m.webhook.statuses(impairedAlarm), "firing") {
			return errors.New("nobody has been paged")
		}
		return nil
	})
}

// endSickOutage ends a time in which the cluster could store nothing, and may have had no leader.
func (m *month) endSickOutage(began time.Time) {
	m.model.endOutage()
	m.model.noteShutdown(began)
	m.startOrderlyClients()
	m.canaries.afterOutage = true

	m.await("the end of "+noLeaderAlarm, pagingDeadline, func() error {
		got := m.webhook.statuses(noLeaderAlarm)
		if len(got) > 0 && got[len(got)-1] != "resolved" {
			return fmt.Errorf("its notifications are %v", got)
		}
		return nil
	})
	m.flipCanaries()
	m.webhook.forget(noLeaderAlarm)
}
