package node

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestActiveSites runs two active sites under load, while either is lost and their link fails. Alerts go on without a command.
// Once all is well again, both sites have all samples, silences and rule groups, and no notification was false.
func TestActiveSites(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed == 0 && *siteSteps == "" {
		simulate(t, "TestActiveSites", uint64(len(siteSizes)), monthLimit)
		return
	}

	seed, steps := cmp.Or(*simSeed, 1), strings.Fields(*siteSteps)
	if len(steps) == 0 {
		steps = drawActiveSteps(seed)
	}
	bubble.Test(t, func(t *testing.T) { newActiveSites(t, seed).run(steps) })
}

// activeSites is twoSites with mode: active. Its field standby is the secondary.
type activeSites struct {
	*twoSites
	load   activeLoad
	timing notificationTiming
	// groups has the names of the rule groups of objects.
	groups []string
	// seen has the number of each alert's notifications that have been checked.
	seen map[string]int
	// outstanding has the status of an alert's last change, if a second notification was allowed and has not come. A site keeps
	// its alerts for five minutes after an outage.
	outstanding map[string]string
	// repeats is how often a site has died and returned. endedAt is when the group of ended_job was last deleted.
	repeats int
	endedAt time.Time
	// holes are the periods in which neither site ran.
	holes []period
	// restarts are the periods after which rules do not wait for a fill: returns without a link.
	restarts []period
	// blind are the periods in which a running site lacked samples, so that its rules had other results.
	blind []period
}

// notificationTiming has the settings of the route.
type notificationTiming struct{ wait, interval time.Duration }

// The first timing is Alertmanager's default, with which the sites flush a group minutes apart.
var notificationTimings = []notificationTiming{{30 * time.Second, 5 * time.Minute}, {time.Second, 2 * time.Second}, {10 * time.Second, time.Minute}}

func newActiveSites(t *testing.T, seed uint64) *activeSites {
	m := &activeSites{twoSites: newTwoSites(t, seed), seen: map[string]int{}, outstanding: map[string]string{}}
	m.timing = notificationTimings[seed%uint64(len(notificationTimings))]
	m.note("notifications have the timing %+v", m.timing)

	routes, err := os.ReadFile(m.webhook.file)
	m.must("read alertmanager.yml", err)
	timing := fmt.Sprintf("group_wait: %s, group_interval: %s", m.timing.wait, m.timing.interval)
	routes = []byte(strings.Replace(string(routes), "group_wait: 1s, group_interval: 2s", timing, 1))
	m.must("write alertmanager.yml", os.WriteFile(m.webhook.file, routes, 0o600))

	m.startTarget()
	for _, s := range m.sites() {
		m.configureActive(s)
	}
	return m
}

func (m *activeSites) sites() []*simSite { return []*simSite{m.primary, m.standby} }

// configureActive adds mode: active, a scrape job and the rules to the configuration of twoSites.
func (m *activeSites) configureActive(s *simSite) {
	file := s.nodes[0].cfg.ConfigFile
	text, err := os.ReadFile(file)
	m.must("read the configuration", err)

	edited := strings.Replace(string(text), "follow: {", "follow: {mode: active, ", 1)
	edited += fmt.Sprintf("\nscrape_configs: [{job_name: target, scrape_interval: %s, static_configs: [{targets: ['%s:9100']}]}]\n",
		scrapeInterval, m.net.Host("target").IP())
	m.must("write the configuration", os.WriteFile(file, []byte(edited), 0o600))
	m.must("write the rules", os.WriteFile(filepath.Join(filepath.Dir(file), "rules.yml"), []byte(activeRules), 0o600))
}

func (m *activeSites) shutDown() {
	m.stopLoad()
	m.stopSite(m.primary)
	m.stopSite(m.standby)
	m.end()
	m.load.target.close()
	m.webhook.close()
	m.sending.receiver.close()
	m.report()
}

// startPair starts both sites and their load, and checks them.
func (m *activeSites) startPair() {
	m.startSite(m.primary)
	m.startSite(m.standby)
	m.startLoad()
	m.awaitPair()
	m.post(m.standby, "/api/v2/silences", longSilence("Silenced"))
	time.Sleep(sharingDelay)
	m.post(m.primary, "/config/v1/rules/team", activeAPIRules)
	m.changeShared(m.primary)
	m.changeShared(m.standby)
	m.expectPages("Always", exactlyOnce, "firing")
	m.checkPair()
}

func (m *activeSites) run(steps []string) {
	defer m.shutDown()
	m.note("schedule: %s", strings.Join(steps, " "))
	m.startPair()

	procedures := activeProcedures()
	for i, step := range steps {
		if procedures[step] == nil {
			m.must(step, errors.New("there is no such step"))
		}
		m.note("STEP %d: %s, while %s is the primary", i+1, step, m.primary.name)
		m.faults = rand.New(rand.NewPCG(m.seed, uint64(i)))
		procedures[step](m)
		m.checkPair()
	}

	// A false notification would come when alerts are no longer held.
	time.Sleep(pageTimeout + m.timing.interval)
	m.checkPair()
}

// activeProcedures returns the steps by their names.
func activeProcedures() map[string]func(*activeSites) {
	all := map[string]func(*activeSites){
		"calm":          (*activeSites).calm,
		"only-one-sees": (*activeSites).alertAtOneSite,
		"promote":       (*activeSites).swapRoles,
		"promote-twice": func(m *activeSites) { m.swapRoles(); m.swapRoles() },
		"failover":      (*activeSites).promoteDuringOutage,
		"split":         (*activeSites).promoteDuringCut,
		"lose-both":     (*activeSites).loseBoth,
		"convert":       (*activeSites).convertSecondary,
		"flap":          (*activeSites).flapLink,
		"cut:both":      func(m *activeSites) { m.cutLink(m.sites()...) },
	}
	for name, index := range map[string]int{"primary": 0, "secondary": 1} {
		all["lose:"+name] = func(m *activeSites) { m.loseSite(m.sites()[index]) }
		all["lose-apart:"+name] = func(m *activeSites) { m.returnWithoutLink(m.sites()[index]) }
		all["lose-twice:"+name] = func(m *activeSites) { m.crashWhileFilling(m.sites()[index]) }
		all["restart:"+name] = func(m *activeSites) { m.restartSite(m.sites()[index]) }
		all["rebuild:"+name] = func(m *activeSites) { m.rebuildSite(m.sites()[index]) }
		all["cut:"+name] = func(m *activeSites) { m.cutLink(m.sites()[index]) }
	}
	return all
}

// drawActiveSteps returns the schedule of a seed. Four seeds in a row share all steps, and standalone nodes take a double share.
func drawActiveSteps(seed uint64) []string {
	shapes := uint64(len(siteSizes))
	steps := slices.Sorted(maps.Keys(activeProcedures()))
	rand.New(rand.NewPCG((seed-1)/shapes, 4)).Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })

	share := len(steps) / int(shapes+1)
	if place := int((seed - 1) % shapes); place > 0 {
		return steps[(place-1)*share : place*share]
	}
	return steps[int(shapes-1)*share:]
}

// awaitPair waits until there is one primary, and neither site has anything left to copy or merge.
func (m *activeSites) awaitPair() {
	m.await("the sites to settle", 2*procedureTimeout, func() (err error) {
		up := primaries(m.nodes)
		if slices.Equal(up, m.standby.nodes) {
			m.primary, m.standby = m.standby, m.primary
		}
		if !slices.Equal(up, m.primary.nodes) {
			return fmt.Errorf("the primaries are [%s]", names(up))
		}

		for _, n := range m.nodes {
			if err := n.request(http.MethodGet, wholeProbe, "", nil); err != nil {
				return err
			}
			r := n.running().node.standbyStatus()
			if r.Active.Unfilled || r.Unmerged || r.Error != "" || r.Phase != "" || r.Active.Notifies != slices.Contains(up, n) {
				return fmt.Errorf("%s reports %+v, %+v", n.name, r, r.Active)
			}
		}
		return nil
	})
	m.note("%s is the primary, and both sites are complete", m.primary.name)
}
