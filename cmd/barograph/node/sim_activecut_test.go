package node

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// neighbours is a set of what a running site can be cut off from.
type neighbours uint8

const (
	fromPeer neighbours = 1 << iota
	fromTargets
	fromSenders
	fromReceivers

	fromAll = fromPeer | fromTargets | fromSenders | fromReceivers
)

func (n neighbours) has(some neighbours) bool { return n&some == some }

func (n neighbours) String() string {
	var names []string
	for i, name := range []string{"peer", "targets", "senders", "receivers"} {
		if n.has(1 << i) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// cutsPerSeed is chosen so that ten seeds in a row cut each site off from each combination.
const cutsPerSeed = 3

// TestCutOffSites cuts either of two active sites off from any combination of its peer, its targets, its senders and its receivers.
// An alert is delivered whenever a site sees it and reaches a receiver, and while the link works, none ends falsely. After a time
// without the link, both sites have all samples and the newest state of each pushed group.
func TestCutOffSites(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed == 0 {
		simulate(t, "TestCutOffSites", 1, monthLimit)
		return
	}

	bubble.Test(t, func(t *testing.T) {
		m := newActiveSites(t, *simSeed)
		defer m.shutDown()
		m.startPair()

		// The first seed begins with the worst case.
		const combinations = 2 * uint64(fromAll)
		const stride = 7
		for i := range uint64(cutsPerSeed) {
			number := ((m.seed-1)%combinations*cutsPerSeed + i) * stride % combinations
			m.faults = rand.New(rand.NewPCG(m.seed, i))
			m.cutOff(m.sites()[number/uint64(fromAll)], fromAll-neighbours(number%uint64(fromAll)))
			m.checkPair()
		}
	})
}

// sever cuts a site off until heal is called.
func (m *activeSites) sever(s *simSite, from neighbours) (heal func()) {
	m.note("FAULT: %s is cut off from its %s", s.name, from)
	var hosts []string
	if from.has(fromPeer) {
		for _, n := range s.other.nodes {
			hosts = append(hosts, n.name)
		}
	}
	if from.has(fromTargets) {
		hosts = append(hosts, "target")
	}
	if from.has(fromReceivers) {
		hosts = append(hosts, "webhook")
	}
	for _, n := range s.nodes {
		for _, host := range hosts {
			m.net.Cut(n.name, host)
			m.net.Cut(host, n.name)
		}
	}
	s.refusesClients.Store(from.has(fromSenders))

	return func() {
		m.note("%s is connected again", s.name)
		m.net.HealAll()
		s.refusesClients.Store(false)
	}
}

func (m *activeSites) cutOff(s *simSite, from neighbours) {
	if m.load.target.flag.Load()%2 == 0 {
		m.flipFlag()
	}
	m.pushAll(http.MethodPut, "nightly", "job_ok 0\n")
	m.pushAll(http.MethodPut, "ended", "ended_job 1\n")
	m.expectStory(firingStory("Odd"), firingStory("JobFailed"))

	// Nothing changes, but a blind site believes that Odd has ended.
	began, heal := time.Now(), m.sever(s, from)
	time.Sleep(m.between(time.Second, 3*time.Minute))
	m.expectStory(story{alert: "Odd", sloppy: from.has(fromPeer | fromTargets)})

	// The pushes reach only the sites that are not cut off from their senders.
	fresh := uniqueName("fresh")
	m.pushAll(http.MethodPut, "nightly", "job_ok 1\n")
	m.pushAll(http.MethodPut, fresh, fresh+" 1\n")
	m.pushAll(http.MethodDelete, "ended", "")
	m.finishBatch(m.reachable()...)
	ended := time.Now()

	// A blind site without the link may have sent the end already. With it, a site that has missed the push keeps its alert firing.
	m.expectStory(
		story{alert: "Odd", status: m.flipFlag()},
		story{alert: "JobFailed", status: "resolved", held: from.has(fromSenders) && !from.has(fromPeer)},
	)
	stories := []story{{alert: "Odd", status: m.flipFlag()}}
	if !from.has(fromSenders) && !from.has(fromReceivers) {
		m.send(s, http.MethodPut, "/metrics/job/one_sided", "one_sided 1\n")
		stories = append(stories, firingStory("OneSided"))
	}
	m.expectStory(stories...)

	time.Sleep(m.between(0, time.Minute))
	heal()
	m.repeats++
	if from&(fromTargets|fromSenders) != 0 {
		m.blind = append(m.blind, period{began, time.Now().Add(serviceTimeout)})
	}
	if from.has(fromTargets) && !from.has(fromPeer) { // That gap stays.
		m.holes = append(m.holes, period{began, time.Now().Add(serviceTimeout)})
	}
	m.recoverFromCut(s, from, fresh)
	m.endedAt = ended
	if from.has(fromSenders) && !from.has(fromPeer) {
		m.endedAt = time.Now()
	}
}

// recoverFromCut checks that the receiver ends up with the truth, and that both sites have the pushes.
func (m *activeSites) recoverFromCut(s *simSite, from neighbours, fresh string) {
	// While the link works, a site does not notice that it misses pushes, so they have to be repeated.
	pushedAgain := from.has(fromSenders) && !from.has(fromPeer)
	if pushedAgain {
		m.pushAll(http.MethodPut, "nightly", "job_ok 1\n")
		m.pushAll(http.MethodPut, fresh, fresh+" 1\n")
		m.pushAll(http.MethodDelete, "ended", "")
		m.send(s, http.MethodPut, "/metrics/job/batch", fmt.Sprintln("batch_done", m.load.batches))
	}
	m.send(s, http.MethodDelete, "/metrics/job/one_sided", "")

	time.Sleep(3 * time.Minute) // The gaps are filled by then.
	m.expectStory(
		story{alert: "Odd", status: "firing"},
		story{alert: "JobFailed", status: "resolved"},
		story{alert: "OneSided", status: "resolved"},
		story{alert: "Missing", status: "resolved", sloppy: from&(fromTargets|fromSenders) != 0 && !from.has(fromPeer|fromReceivers)},
	)

	for _, site := range m.sites() {
		for expr, want := range map[string][]float64{"job_ok": {1}, fresh: {1}, "ended_job": nil} {
			if got := m.valuesOf(site.nodes[0], expr, time.Now()); !slices.Equal(got, want) {
				m.fail("%s is %v at %s instead of %v", expr, got, site.name, want)
			}
		}
	}
	m.pushAll(http.MethodDelete, fresh, "")
}

// reachable returns the sites that clients reach.
func (m *activeSites) reachable() []*simSite {
	return slices.DeleteFunc(m.sites(), func(s *simSite) bool { return s.refusesClients.Load() })
}

func (m *activeSites) pushAll(method, job, text string) {
	for _, s := range m.reachable() {
		m.send(s, method, "/metrics/job/"+job, text)
	}
}

// story is what a receiver is to learn about an alert.
type story struct {
	alert string
	// status is that of all new notifications, and of the last one. If it is empty, there must be no new ones.
	status string
	// sloppy allows any new notifications before the last one.
	sloppy bool
	// held says that the status must not be sent yet.
	held bool
}

func firingStory(alert string) story { return story{alert: alert, status: "firing"} }

// expectStory waits until both sites have had the time to notify, and checks the notifications since the last call.
func (m *activeSites) expectStory(stories ...story) {
	time.Sleep(detectionDelay + max(m.timing.wait, m.timing.interval) + takeoverDeadline)

	for _, s := range stories {
		all := m.webhook.statuses(s.alert)
		pages := all[m.seen[s.alert]:]
		m.seen[s.alert] = len(all)
		if s.held {
			s.status = ""
		}

		last := "resolved"
		if len(all) > 0 {
			last = all[len(all)-1]
		}
		wrong := slices.ContainsFunc(pages, func(status string) bool { return status != s.status })
		if wrong && !s.sloppy || last != cmp.Or(s.status, last) {
			m.fail("%+v is expected, but the new notifications are %v, and the last one is %s", s, pages, last)
		}
	}
	m.abortIfWrong()
}

// During a broken link, one site gets another metric of a group. A later PUT to the other site removes it, and a POST does not.
func TestPushAcrossABrokenLinkReplacesTheGroup(t *testing.T) {
	testenv.Long(t)
	withIdlePair(t, func(t *testing.T, m *activeSites) {
		// The pushes arrive in even and in odd milliseconds.
		jobs := []string{"PUT0", "POST0", "PUT1", "POST1"}
		for _, job := range jobs {
			m.pushAll(http.MethodPut, job, "rows 1\n")
		}
		time.Sleep(time.Minute)

		heal := m.sever(m.standby, fromPeer)
		time.Sleep(30 * time.Second)
		for _, job := range jobs {
			m.send(m.primary, http.MethodPost, "/metrics/job/"+job, "errors 1\n")
		}
		time.Sleep(2 * time.Minute)
		for i, job := range jobs {
			const step = 2 * time.Millisecond
			time.Sleep(time.Until(time.Now().Truncate(step).Add(step + time.Duration(i/2)*time.Millisecond)))
			m.send(m.standby, job[:len(job)-1], "/metrics/job/"+job, "rows 2\n")
		}
		time.Sleep(time.Minute)
		heal()

		time.Sleep(10 * time.Minute)
		for _, site := range m.sites() {
			n := site.nodes[0]
			require.Equal(t, []float64{2, 2, 2, 2}, m.valuesOf(n, "rows", time.Now()), site.name)
			require.Empty(t, m.valuesOf(n, `errors{job=~"PUT."}`, time.Now()), site.name)
			require.Equal(t, []float64{1, 1}, m.valuesOf(n, `errors{job=~"POST."}`, time.Now()), site.name)
		}
	})
}
