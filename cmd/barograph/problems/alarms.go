package problems

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// maxAnnouncers is how many nodes announce a problem of the whole cluster. They can't agree on one, and one may reach no receiver.
const maxAnnouncers = 3

const (
	primaryDownAlert, secondaryDownAlert = "BarographPrimaryDown", "BarographSecondaryDown"
	// Outside Alertmanagers get such an alert every pageInterval, and resolve it if they have not for pageLifetime.
	pageInterval = 10 * time.Second
	pageLifetime = 4 * time.Minute
)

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
		if p.Severity != Critical || !kindOf(p.ID).impairsRules {
			continue
		}
		if p.Node == m.opts.Flags.Name || p.Node == "" && m.announces() {
			p = p.At(m.opts.ExternalURL)
			alarms = append(alarms, alertmanager.Alarm{ID: p.ID, Node: p.Node, Text: p.Text, Advice: strings.TrimSpace(p.Mend + " " + p.Command)})
		}
	}
	return alarms
}

// siteAlarms returns the alarm about the other site, if there is one and this node is among the announcers.
func (m *Monitor) siteAlarms() []alertmanager.Alarm {
	list := m.list.Load()
	if list == nil {
		return nil
	}
	i := slices.IndexFunc(*list, func(p Problem) bool { return p.ID == primaryDown.id || p.ID == secondaryDown.id })
	if i < 0 || !m.announces() {
		return nil
	}

	p, name := (*list)[i].At(m.opts.ExternalURL), primaryDownAlert
	if p.ID == secondaryDown.id {
		name = secondaryDownAlert
	}
	return []alertmanager.Alarm{{Alert: name, ID: p.ID, Text: p.Text, Advice: strings.TrimSpace(p.Mend + " " + p.Command)}}
}

// lossAlarms returns the alarm about lost samples, unless that problem is muted. It can last for days, in which the announcers change,
// and a former one must not resolve it.
func (m *Monitor) lossAlarms() []alertmanager.Alarm {
	list := m.list.Load()
	if list == nil {
		return nil
	}
	i := slices.IndexFunc(*list, func(p Problem) bool { return p.ID == samplesLost.id && !p.Muted })
	if i < 0 {
		return nil
	}

	p := (*list)[i].At(m.opts.ExternalURL)
	return []alertmanager.Alarm{{
		Alert: alertmanager.SamplesLostAlert, ID: p.ID, Text: p.Text, Delegated: !m.announces(),
		Advice: "Alerts that depend on those samples may fire or resolve falsely. " + strings.TrimSpace(p.Mend+" "+p.Command),
	}}
}

// diskAlarms returns the alarms of a disk that has stalled or failed. They are urgent, since the node may be about to exit.
func (m *Monitor) diskAlarms() (alarms []alertmanager.Alarm) {
	f, flags := m.sources.Load().Fitness, m.opts.Flags
	if f == nil {
		return nil
	}
	add := func(id, text string) {
		if !slices.Contains(m.opts.File().Barograph.Problems.Mute, id) {
			alarms = append(alarms, alertmanager.Alarm{ID: id, Node: flags.Name, Text: text, Advice: checkDisk + " " + kernelLog, Urgent: true})
		}
	}

	if f.Own() == fitness.Stalled {
		add(diskStalled.id, stallText(flags.Name, flags.Cluster.Name == ""))
	}
	if err := f.Failure(); err != nil {
		add(logFailed.id, fmt.Sprintf("%s could not write to its disk: %v. It exits if the file is a log or a manifest.", flags.Name, err))
	}
	return alarms
}

// announces reports whether this node is among the living nodes with the lowest IDs.
func (m *Monitor) announces() bool {
	own := m.sources.Load().Cluster
	if own == nil {
		return true
	}
	others := peers.Others(own) // sorted by ID
	return len(others) < maxAnnouncers || own.Self().Compare(others[maxAnnouncers-1]) < 0
}

// PageOutside sends the alarm about the other site to outside Alertmanagers, until ctx ends. It lets the alert expire instead of
// resolving it, since other nodes may still be sending the same one.
func (m *Monitor) PageOutside(ctx context.Context, send func([]notify.Alert)) error {
	for backoff.Sleep(ctx, pageInterval) {
		if m.opts.File().Barograph.Notifications.Off() {
			continue
		}
		for _, alarm := range m.siteAlarms() {
			now := m.opts.Clock.Now()
			send([]notify.Alert{{
				Labels:      labels.FromStrings(labels.AlertName, alarm.Alert, "severity", "critical", "id", alarm.ID),
				Annotations: labels.FromStrings("summary", alarm.Text, "description", alarm.Advice),
				StartsAt:    now, EndsAt: now.Add(pageLifetime), GeneratorURL: m.opts.ExternalURL,
			}})
		}
	}
	return nil
}
