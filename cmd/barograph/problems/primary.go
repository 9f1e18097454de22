package problems

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/notify"
	"github.com/barograph-db/barograph/storage/backoff"
)

const (
	primaryDownAlert = "BarographPrimaryDown"
	// Outside Alertmanagers get that alert every pageInterval, and resolve it if they have not for pageLifetime.
	pageInterval = 10 * time.Second
	pageLifetime = 4 * time.Minute
)

// primaryAlarms returns the alarm about the primary, if there is one and this node is among the announcers.
func (m *Monitor) primaryAlarms() []alertmanager.Alarm {
	list := m.list.Load()
	if list == nil {
		return nil
	}
	i := slices.IndexFunc(*list, func(p Problem) bool { return p.ID == primaryDown })
	if i < 0 || !m.announces() {
		return nil
	}
	p := (*list)[i].At(m.opts.ExternalURL)
	return []alertmanager.Alarm{{Alert: primaryDownAlert, ID: p.ID, Text: p.Text, Advice: p.Mend + " " + p.Command}}
}

// PageOutside sends the alarm about the primary to outside Alertmanagers, until ctx ends. It lets the alert expire instead of
// resolving it, since other nodes may still be sending the same one.
func (m *Monitor) PageOutside(ctx context.Context, send func([]notify.Alert)) error {
	for backoff.Sleep(ctx, pageInterval) {
		if m.opts.File().Barograph.Notifications.Off() {
			continue
		}
		for _, alarm := range m.primaryAlarms() {
			now := time.Now()
			send([]notify.Alert{{
				Labels:      labels.FromStrings(labels.AlertName, alarm.Alert, "severity", "critical", "id", alarm.ID),
				Annotations: labels.FromStrings("summary", alarm.Text, "description", alarm.Advice),
				StartsAt:    now, EndsAt: now.Add(pageLifetime), GeneratorURL: m.opts.ExternalURL,
			}})
		}
	}
	return nil
}
