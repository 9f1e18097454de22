package notify

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/ruler/rules"
)

const (
	// patience is the number of rejected alerts in a row after which the rest of their request is rejected as a whole: an
	// Alertmanager that rejects everything costs some 50 requests for a batch, not 500.
	patience = 16
	// plainFor is how long an Alertmanager gets plain names before UTF-8 names are tried again: it may have been upgraded.
	plainFor = time.Hour
	// maxLogged limits the rejections of one batch that are logged separately.
	maxLogged = 5
)

// offered is the result of sending a batch.
type offered struct {
	taken   int
	refused []refused
	left    []*entry // to be retried, in order
	err     error    // why they are retried
}

// refused are alerts that were rejected together: a single one, or the rest of a batch that is rejected entirely.
type refused struct {
	alerts []*entry
	why    error
}

// offer sends a batch. A rejected request is split in halves and sent again, until each rejected alert is alone and the
// others are known to have arrived. Alertmanager itself stores the valid alerts of a request that it answers with 400, and
// gets them twice, which does no harm. If a proxy rejected the request, or another receiver stores all or nothing, they
// arrive only this way.
func (s *sender) offer(ctx context.Context, batch []*entry) (o offered) {
	row := 0 // of rejected alerts in a row
	for parts := [][]*entry{batch}; len(parts) > 0; {
		last := len(parts) - 1
		part := parts[last]
		err := s.post(ctx, part)
		var no *refusal
		switch {
		case err == nil:
			o.taken += len(part)
			row = 0
		case !errors.As(err, &no):
			for len(parts) > 0 {
				o.left = append(o.left, parts[len(parts)-1]...)
				parts = parts[:len(parts)-1]
			}
			o.err = err
			return o
		case len(part) > 1 && no.ofAlerts() && row < patience:
			parts[last] = part[len(part)/2:]
			parts = append(parts, part[:len(part)/2])
			continue
		default:
			o.refused = append(o.refused, refused{part, err})
			row += len(part)
		}
		parts = parts[:last]
	}
	return o
}

// post sends alerts in one request. If a single alert is rejected for its names, it is sent again with plain names, as are
// all alerts from then on.
func (s *sender) post(ctx context.Context, part []*entry) error {
	to, began := s.target.Load(), time.Now()
	plain := began.Before(s.plainUntil)
	err := to.post(ctx, s.url, part, plain)
	if err == nil {
		s.metrics.latency.Observe(time.Since(began).Seconds())
	}
	var no *refusal
	if plain || len(part) > 1 || !errors.As(err, &no) || !no.ofAlerts() || part[0].alert.plain() {
		return err
	}
	if again := to.post(ctx, s.url, part, true); again != nil {
		if errors.As(again, &no) {
			return err // The names were not the problem, or not the only one.
		}
		return again
	}
	s.plainUntil = time.Now().Add(plainFor)
	s.logger.Warn("Alertmanager rejected label names such as host.name; sending host_name instead. Alertmanager 0.27 and newer accept them",
		"alert", rules.Shorten(part[0].alert.Labels.String()), "err", err)
	return nil
}

// ofAlerts reports whether a rejection may concern only some of the alerts, or their number. Other statuses concern the
// client or the URL, and are the same for any alert.
func (r *refusal) ofAlerts() bool {
	switch r.status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	}
	return false
}

// drop counts and logs rejected alerts.
func (s *sender) drop(all []refused) {
	more := 0
	for i, r := range all {
		n := len(r.alerts)
		s.metrics.errors.Add(float64(n))
		s.metrics.dropped[dropRefused].Add(float64(n))
		if i >= maxLogged {
			more += n
			continue
		}
		s.logger.Error("Alertmanager rejected alerts; dropping them", "alerts", n, "first", rules.Shorten(r.alerts[0].alert.Labels.String()), "err", r.why)
	}
	if more > 0 {
		s.logger.Error("Alertmanager rejected more alerts of the same batch; dropping them", "alerts", more)
	}
}
