package problems

import (
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ruler/alertmanager"
)

// impairing has the problems that may keep rules from firing, including the rule that would report them. See also diskAlarms.
var impairing = []string{"writes-fail", "queries-fail", raftStateFailed, "disk-full", "disk-waiting", ruleStateFull}

// maxAnnouncers is how many nodes announce a problem of the whole cluster. They can't agree on one, and one may reach no receiver.
const maxAnnouncers = 3

// Alarms returns the problems that this node must send directly: its own, and those of the cluster if it is among the announcers.
func (m *Monitor) Alarms() (alarms []alertmanager.Alarm) {
	alarms = append(m.siteAlarms(), m.lossAlarms()...)
	if isStandby(m.opts.Standby()) { // It has no rules of its own.
		return alarms
	}

	alarms = append(alarms, m.diskAlarms()...)
	list := m.list.Load()
	if list == nil {
		return alarms
	}
	for _, p := range *list {
		if p.Severity != Critical || !slices.Contains(impairing, p.ID) {
			continue
		}
		if p.Node == m.opts.Flags.Name || p.Node == "" && m.announces() {
			p = p.At(m.opts.ExternalURL)
			alarms = append(alarms, alertmanager.Alarm{ID: p.ID, Node: p.Node, Text: p.Text, Advice: strings.TrimSpace(p.Mend + " " + p.Command)})
		}
	}
	return alarms
}

// lossAlarms returns the alarm about lost samples, unless that problem is muted. It can last for days, in which the announcers change,
// and a former one must not resolve it.
func (m *Monitor) lossAlarms() []alertmanager.Alarm {
	list := m.list.Load()
	if list == nil {
		return nil
	}
	i := slices.IndexFunc(*list, func(p Problem) bool { return p.ID == samplesLost && !p.Muted })
	if i < 0 {
		return nil
	}

	p := (*list)[i].At(m.opts.ExternalURL)
	return []alertmanager.Alarm{{
		Alert: alertmanager.SamplesLostAlert, ID: p.ID, Text: p.Text, Delegated: !m.announces(),
		Advice: "Alerts that depend on those samples may fire or resolve falsely. " + strings.TrimSpace(p.Mend+" "+p.Command),
	}}
}

// announces reports whether this node is among the living nodes with the lowest IDs.
func (m *Monitor) announces() bool {
	member := m.member.Load()
	if member == nil {
		return true
	}
	others := peers.Others(member.Cluster) // sorted by ID
	return len(others) < maxAnnouncers || member.Cluster.Self().Compare(others[maxAnnouncers-1]) < 0
}
