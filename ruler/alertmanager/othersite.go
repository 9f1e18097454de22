package alertmanager

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/wallclock"
)

const (
	// The other site's log is fetched every logInterval, and after a failure every logRetryInterval.
	logInterval      = 10 * time.Second
	logRetryInterval = 2 * time.Second
	// siteTimeout is how long the other site gets to send a notification, and how long it may be silent before it counts as gone.
	siteTimeout = time.Minute
	// firstLogTimeout is how long a new dispatcher of the primary waits for the log. Without it, it would repeat the secondary's
	// notifications.
	firstLogTimeout = 5 * time.Second
)

// otherSite is what a dispatcher knows about the other one of two active sites. Only watch runs in a goroutine of its own.
type otherSite struct {
	pair    Pair
	clock   *wallclock.Clock
	began   time.Time
	latest  atomic.Pointer[siteLog]
	changed chan struct{} // capacity 1: latest has changed

	// log is the one that the current round uses.
	log *siteLog
	// needsSilences is set if the other site may not know that some silences have ended.
	needsSilences bool
}

// siteLog is the state of the other site at one moment. It is immutable.
type siteLog struct {
	// own and other are the hashes of the cluster IDs. other is 0 before the first response.
	own, other state.Hash
	entries    map[state.Hash]*state.Entry
	firing     state.Set // keys of alerts
	silences   []*state.Silence

	// fetched is when the last successful request began, or else the dispatcher.
	fetched time.Time
	// tried is set once a request has ended, and wasFirst if this site notified first when that one began.
	tried, wasFirst bool
}

func newOtherSite(pair Pair, clock *wallclock.Clock) *otherSite {
	o := &otherSite{pair: pair, clock: clock, began: clock.Now(), changed: make(chan struct{}, 1), needsSilences: true}
	o.log = &siteLog{fetched: o.began}
	o.latest.Store(o.log)
	return o
}

// changes returns the channel that announces a new log. It is nil for a nil receiver.
func (o *otherSite) changes() <-chan struct{} {
	if o == nil {
		return nil
	}
	return o.changed
}

// watch fetches the log until ctx ends. Its errors are those of the link, which the site reports.
func (o *otherSite) watch(ctx context.Context) {
	for {
		began, first := o.clock.Now(), o.pair.NotifiesFirst()
		next, wait := *o.latest.Load(), logRetryInterval

		limited, cancel := context.WithTimeout(ctx, siteTimeout)
		own, other, records, err := o.pair.Alerting(limited)
		cancel()
		if err == nil {
			next, wait = decodeSiteLog(records), min(logInterval-o.clock.Since(began), logInterval)
			next.own, next.other, next.fetched = state.HashOf(nil, own), state.HashOf(nil, other), began
		}

		next.tried, next.wasFirst = true, first
		o.latest.Store(&next)
		select {
		case o.changed <- struct{}{}:
		default:
		}
		if !backoff.Sleep(ctx, max(wait, logRetryInterval)) {
			return
		}
	}
}

// decodeSiteLog ignores the records that it cannot read, which may come from a later release.
func decodeSiteLog(records map[string][]byte) siteLog {
	log := siteLog{entries: map[state.Hash]*state.Entry{}}
	for _, text := range records {
		switch r, err := state.DecodeRecord(text); {
		case err != nil:
		case r.Alert != nil && !r.Alert.Resolved:
			log.firing = append(log.firing, state.HashOf(r.Alert.Labels))
		case r.Silence != nil:
			log.silences = append(log.silences, r.Silence)
		case r.Entry != nil:
			log.entries[r.Entry.Key] = r.Entry
		}
	}
	log.firing = state.NewSet(log.firing)
	return log
}

// entry returns an entry of the log, which may be empty.
func (l *siteLog) entry(key state.Hash) *state.Entry {
	if e := l.entries[key]; e != nil {
		return e
	}
	return &state.Entry{Key: key}
}

// current reports whether the other site has responded recently.
func (l *siteLog) current(now time.Time) bool {
	return l.other != 0 && now.Sub(l.fetched) < siteTimeout
}

// readOtherSite begins a round with the newest log of the other site.
func (d *dispatcher) readOtherSite(now time.Time) {
	o := d.other
	latest := o.latest.Load()
	if latest == o.log {
		return
	}
	o.log = latest
	for _, l := range d.lanes {
		if !l.sending {
			d.adoptLog(l, now)
		}
	}

	// A silence that was removed here would come back from a site that still has its earlier version.
	o.needsSilences = !latest.current(now)
	for _, theirs := range latest.silences {
		if ours := d.view.Silences[theirs.ID]; ours != nil && ours.UpdatedAt > theirs.UpdatedAt {
			o.needsSilences = true
		}
	}
}
