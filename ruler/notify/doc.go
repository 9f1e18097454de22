// Package notify sends alerts to each of the Alertmanagers configured in the section alerting of prometheus.yml.
//
//	static_configs, ..._sd_configs ─► targets ─► relabel_configs ─► URLs of Alertmanagers
//	                                                     │
//	                                                     ▼
//	Send ─► external labels, ─► the set's ─────────► queue ─► sender ─► POST /api/v2/alerts
//	        alert_relabel_configs  alert_relabel_    queue ─► sender ─► POST /api/v2/alerts
//	                               configs           queue ─► sender ─► POST /api/v2/alerts
//
// # One queue for each
//
// Each Alertmanager has its own queue and sender, so that a slow or unavailable one does not delay others. A sender has one
// request in flight, so that alerts arrive in order.
//
// A new alert replaces the last queued one with the same labels if both are firing or both are resolved, so that an hour of
// repeated alerts is one entry in the queue. An alert that fired and was resolved since is two entries, which arrive in this
// order. Beyond Options.QueueSize the alert name with the most entries loses its oldest.
//
// # Retries
//
// Requests that fail are retried, with a backoff of up to 15 seconds, until the alert expires. A
// firing alert expires at its EndsAt, which the ruler keeps ahead of the clock; a resolved one 15 minutes after it was
// queued last.
//
// Only 400, 413 and 422 are rejections. They may concern only some of the alerts: the batch is split in
// halves and sent again until the rejected alerts are alone. They are dropped and logged. Alertmanager before 0.27 rejects
// label names such as host.name; then host_name is sent.
//
// # Reload
//
// An Alertmanager is identified by its URL, and keeps its queue as long as the URL is the same. One that discovery no longer
// finds has 10 seconds to accept its queue. If it is found again by then it keeps the queue: a changed discovery takes a
// moment to find its targets.
//
// Alerts are lost and counted while no Alertmanager is found. The ruler repeats firing and recently resolved alerts every
// minute.
package notify
