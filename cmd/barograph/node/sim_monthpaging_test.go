package node

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

// With a leader, an unmuted alert that fires for five minutes is delivered, as long as one node reaches the working receivers.
// Whatever prevents a notification is a problem.

const (
	pagingDeadline = 5 * time.Minute
	// overASend is long enough for the notifications of the last check to be in the log.
	overASend = 5 * time.Second
	// stormGroups alerts of largeAlertBytes exceed the budget of posted alerts.
	stormGroups     = 300
	largeAlertBytes = 60_000
)

func paddedAlert(name string, group, bytes int, endsIn time.Duration) string {
	return fmt.Sprintf(`{"labels":{"alertname":%q,"note":"%d"},"annotations":{"text":%q},"endsAt":%q}`,
		name, group, strings.Repeat("x", bytes), time.Now().Add(endsIn).Format(time.RFC3339))
}

func uniqueName(prefix string) string { return fmt.Sprint(prefix, time.Now().UnixMilli()) }

// checkDelivery posts a new alert, which is too large for any room that a storm leaves by chance.
func (m *month) checkDelivery() {
	name := uniqueName("Urgent")
	m.command("/api/v2/alerts", "["+paddedAlert(name, 0, largeAlertBytes, pagingDeadline)+"]")
	m.await("an urgent alert", pagingDeadline, func() error { return m.comparePages(name, []string{"firing"}) })
}

func (m *month) awaitProblem(id string) {
	m.await("the problem "+id, pagingDeadline, func() error {
		if problems := m.problemsOf(m.nodes[0]); !strings.Contains(problems, `"`+id+`"`) {
			return errors.New(problems)
		}
		return nil
	})
}

// blockReceiver lets a firewall drop the packets to the receiver, except those of one node that is not the dispatcher.
func (m *month) blockReceiver() {
	time.Sleep(overASend)
	nodes := m.some(len(m.nodes))
	spared := slices.IndexFunc(nodes, func(n *simNode) bool { return n.running().metric("barograph_alertmanager_dispatching") == 0 })
	for i, n := range nodes {
		if i != spared {
			m.net.Cut(n.name, "webhook")
		}
	}
	m.checkDelivery()
	m.check()
	m.net.HealAll()
}

// editRoutes replaces a text in alertmanager.yml. The function that it returns undoes that, and reloads.
func (m *month) editRoutes(from, to string) (undo func()) {
	text, err := os.ReadFile(m.webhook.file)
	m.must("read alertmanager.yml", err)
	m.must("edit alertmanager.yml", os.WriteFile(m.webhook.file, []byte(strings.Replace(string(text), from, to, 1)), 0o600))
	return func() {
		m.must("restore alertmanager.yml", os.WriteFile(m.webhook.file, text, 0o600))
		m.must("reload", m.reloadEach())
	}
}

func (m *month) reloadEach() (err error) {
	for _, n := range m.nodes {
		err = errors.Join(err, n.running().node.Reload())
	}
	return err
}

// hangReceiver puts an integration that never responds ahead of the one that works.
func (m *month) hangReceiver() {
	const list = "webhook_configs: ["
	undo := m.editRoutes(list, fmt.Sprintf("%s{url: 'http://%s/hang'}, ", list, m.net.Host("webhook").IP()))
	m.must("reload", m.reloadEach())
	m.checkDelivery()
	m.check()
	m.awaitProblem("receiver-fails")
	undo()
}

// alertStorm posts alerts of one name in many groups. They exceed their budget if that has a reserve, which needs finalizing.
func (m *month) alertStorm() {
	const batch, duration = 50, time.Minute
	name, bytes := uniqueName("Storm"), 0
	if m.step.before.phase == upgradeFinal {
		bytes = largeAlertBytes
	}
	post := func(endsIn time.Duration, bytes int) {
		for first := 0; first < stormGroups; first += batch {
			var alerts []string
			for group := range batch {
				alerts = append(alerts, paddedAlert(name, first+group, bytes, endsIn))
			}
			m.note("storm: %v", m.nodes[0].request(http.MethodPost, "/api/v2/alerts", "["+strings.Join(alerts, ",")+"]", nil))
		}
	}

	post(duration, bytes)
	m.checkDelivery()
	if bytes > 0 {
		m.awaitProblem("alerts-refused")
	} else {
		m.await("the storm", pagingDeadline, func() error {
			if got := len(m.webhook.statuses(name)); got < stormGroups {
				return fmt.Errorf("%d of %d groups have arrived", got, stormGroups)
			}
			return nil
		})
	}
	post(0, 0)
}

// breakRoutes rolls out an invalid alertmanager.yml. The alert of a rule that is removed must end, however often reloads fail.
func (m *month) breakRoutes() {
	const namespace = "/config/v1/rules/brief"
	name := uniqueName("Removed")
	m.command(namespace, fmt.Sprintf("{name: g, interval: 15s, rules: [{alert: %s, expr: vector(1)}]}", name))
	m.await("the alert of a new rule", pagingDeadline, func() error { return m.comparePages(name, []string{"firing"}) })

	undo := m.editRoutes("receiver: hook", "receiver: typo")
	m.must("remove the rule", m.nodes[0].request(http.MethodDelete, namespace, "", nil))
	m.await("the end of its alert", pagingDeadline, func() error {
		if m.reloadEach() == nil {
			m.fail("an invalid alertmanager.yml was accepted")
		}
		time.Sleep(10 * time.Second)
		return m.comparePages(name, []string{"firing", "resolved"})
	})

	m.deploy()
	m.checkDelivery()
	m.awaitProblem("alertmanager-config")
	undo()
}
