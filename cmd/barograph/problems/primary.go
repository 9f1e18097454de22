package problems

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	primaryDownAlert, secondaryDownAlert = "BarographPrimaryDown", "BarographSecondaryDown"
	// Outside Alertmanagers get such an alert every pageInterval, and resolve it if they have not for pageLifetime.
	pageInterval = 10 * time.Second
	pageLifetime = 4 * time.Minute
)

// siteAlarms returns the alarm about the other site, if there is one and this node is among the announcers.
func (m *Monitor) siteAlarms() []alertmanager.Alarm {
	list := m.list.Load()
	if list == nil {
		return nil
	}
	i := slices.IndexFunc(*list, func(p Problem) bool { return p.ID == primaryDown || p.ID == secondaryDown })
	if i < 0 || !m.announces() {
		return nil
	}

	p, name := (*list)[i].At(m.opts.ExternalURL), primaryDownAlert
	if p.ID == secondaryDown {
		name = secondaryDownAlert
	}
	return []alertmanager.Alarm{{Alert: name, ID: p.ID, Text: p.Text, Advice: strings.TrimSpace(p.Mend + " " + p.Command)}}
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
