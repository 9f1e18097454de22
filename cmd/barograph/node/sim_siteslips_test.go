package node

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/ingest/standby"
)

const demotePath = "/api/v1/cluster/demote"

// beginDestructiveDrill starts a drill that deletes the rule group and the series of an object. They must come back.
func (m *twoSites) beginDestructiveDrill() {
	m.configure(m.standby, notificationsOff)
	m.promoteAsDrill()

	name := m.objects.names[0]
	m.send(m.standby, http.MethodDelete, "/config/v1/rules/objects/"+name, "")
	m.post(m.standby, fmt.Sprintf("/api/v1/admin/tsdb/delete_series?match[]=object_stored{job=%q}&start=%d", name, m.began.Add(-oneDay).Unix()), "")
}

func (m *twoSites) promoteAsDrill() {
	m.post(m.standby, promotePath, "")
	m.awaitStage(func(s standby.Site) bool { return s.Drill })
}

// failOverAfterDrill loses the primary before it has undone a drill. The operator ends that as usual, and then fails over.
func (m *twoSites) failOverAfterDrill() {
	drilled := time.Now()
	m.beginDestructiveDrill()
	m.crashSite(m.primary)
	m.post(m.standby, demotePath, "")
	m.awaitStandby(m.standby)
	m.configure(m.standby, notificationsOn)

	m.promote(m.standby)
	m.model.noteShutdown(drilled.Add(-m.every))
	m.startSite(m.primary)
}

// demotePrimaryInDrill runs demote at the wrong site, which is refused until the other one would page.
func (m *twoSites) demotePrimaryInDrill() {
	drilled := time.Now()
	m.beginDestructiveDrill()
	m.await("the primary to learn of the drill", serviceTimeout, func() error {
		if sites := m.primary.nodes[0].running().node.standbyStatus().Sites; len(sites) == 0 || !sites[0].Drill {
			return fmt.Errorf("it sees %+v", sites)
		}
		return nil
	})
	if err := m.primary.nodes[0].request(http.MethodPost, demotePath, "", nil); err == nil || !strings.Contains(err.Error(), "nobody would be paged") {
		m.fail("demote at the primary of a drill returns %v", err)
	}

	m.configure(m.standby, notificationsOn)
	m.post(m.primary, demotePath, "")
	m.awaitStandby(m.primary)
	m.model.noteShutdown(drilled.Add(-m.every))
}

// failOverWithUnseenAlert loses a primary that has announced an alert of which its standby knows nothing, and that then ends.
func (m *twoSites) failOverWithUnseenAlert() {
	cut, alert := time.Now(), uniqueName("Unseen")
	awaitPages := func(want ...string) {
		m.await("the notifications of "+alert, procedureTimeout, func() error { return m.comparePages(alert, want) })
	}

	heal := m.cut(m.standby)
	const lifetime = 4 * time.Minute
	m.post(m.primary, "/config/v1/rules/unseen", fmt.Sprintf("{name: unseen, interval: 15s, rules: [{alert: %s, expr: vector(time()) < %d}]}", alert, cut.Add(lifetime).Unix()))
	awaitPages("firing")
	m.crashSite(m.primary)
	heal()

	m.promote(m.standby)
	m.model.noteShutdown(cut.Add(-m.every))
	time.Sleep(lifetime)
	m.startSite(m.primary)
	awaitPages("firing", "resolved")
}

// loseBothInTurn loses the new primary too. The old one returns first, and is told to keep its role.
func (m *twoSites) loseBothInTurn() {
	crashed := time.Now()
	m.crashSite(m.primary)
	m.promote(m.standby)
	m.changeObjectsUnseen(m.standby)
	m.crashSite(m.standby)

	m.startSite(m.primary)
	m.post(m.primary, promotePath+"&force=true", "")
	m.model.noteShutdown(crashed.Add(-m.every))
	m.startSite(m.standby)
	m.awaitStandby(m.standby)
	if got := primaries(m.nodes); !slices.Equal(got, m.primary.nodes) {
		m.fail("the primaries are %s", names(got))
	}
}
