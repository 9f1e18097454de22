package alertmanager

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

const (
	// The other site's log is fetched every logInterval. After a failure, or if a retry waits for it, that is minLogInterval.
	logInterval    = 10 * time.Second
	minLogInterval = time.Second
	// siteTimeout is how long the other site gets to send a notification, and how long it may be silent before it counts as gone.
	siteTimeout = time.Minute
	// logTimeout is how long a retry, or a new dispatcher of the primary, waits for the log. Without it, they would repeat the other
	// site's notifications.
	logTimeout = 5 * time.Second
	// disconnectedAfter is the time without a log after which the next one counts as a reconnection.
	disconnectedAfter = 2 * logInterval
)

// otherSite is what a dispatcher knows about the other one of two active sites. Only watch runs in a goroutine of its own.
type otherSite struct {
	pair    Pair
	clock   *wallclock.Clock
	began   time.Time
	latest  atomic.Pointer[siteLog]
	changed chan struct{} // capacity 1: latest has changed
	wanted  chan struct{} // capacity 1: a retry is waiting for the log

	// log is the one that the current round uses.
	log *siteLog
	// needsSilences is set if the other site may not know that some silences have ended.
	needsSilences bool
	// takenOver is set while this secondary notifies without waiting, because the primary is gone.
	takenOver bool
	// ends is the result of ownEnds for the round at endsAt.
	ends   map[state.Hash]map[state.Hash]int64
	endsAt time.Time
}

// siteLog is the state of the other site at one moment. It is immutable.
type siteLog struct {
	// own and other are the hashes of the cluster IDs. other is 0 before the first response.
	own, other state.Hash
	entries    map[state.Hash]*state.Entry
	firing     state.Set // keys of alerts
	kept       state.Set // keys of the alerts that its rules have yet to find again
	silences   []*state.Silence
	ends       map[state.Hash]map[state.Hash]int64 // see endsIn

	// fetched is when the last successful request began, or else the dispatcher.
	fetched time.Time
	// reconnected is when the other site last responded after a failure of the link, or zero.
	reconnected time.Time
	// tried is set once a request has ended. wasFirst is set if this site notified first when the last one began, and failed if it failed.
	tried, wasFirst, failed bool
}

func newOtherSite(pair Pair, clock *wallclock.Clock) *otherSite {
	o := &otherSite{
		pair: pair, clock: clock, began: clock.Now(), changed: make(chan struct{}, 1), wanted: make(chan struct{}, 1), needsSilences: true,
	}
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
		began := o.clock.Now()
		wait := time.Duration(0)
		if o.fetch(ctx) {
			wait = min(logInterval-o.clock.Since(began), logInterval)
		}
		signal(o.changed)

		if !backoff.Sleep(ctx, minLogInterval) {
			return
		}
		select {
		case <-time.After(wait - minLogInterval):
		case <-o.wanted:
		case <-ctx.Done():
			return
		}
	}
}

// fetch replaces latest, and reports whether the other site has responded.
func (o *otherSite) fetch(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, siteTimeout)
	defer cancel()

	began, first, last := o.clock.Now(), o.pair.NotifiesFirst(), o.latest.Load()
	own, other, records, err := o.pair.Alerting(ctx)

	next := *last
	if err == nil {
		next = decodeSiteLog(records)
		next.own, next.other, next.fetched, next.reconnected = state.HashOf(nil, own), state.HashOf(nil, other), began, last.reconnected
		if last.failed && o.clock.Since(last.fetched) > disconnectedAfter {
			next.reconnected = o.clock.Now()
		}
	}
	next.tried, next.wasFirst, next.failed = true, first, err != nil
	o.latest.Store(&next)
	return err == nil
}

// signal sends on a channel with a capacity of 1, unless it is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// decodeSiteLog ignores the records that it cannot read, which may come from a later release.
func decodeSiteLog(records map[string][]byte) siteLog {
	log := siteLog{entries: map[state.Hash]*state.Entry{}, ends: map[state.Hash]map[state.Hash]int64{}}
	for _, text := range records {
		switch r, err := state.DecodeRecord(text); {
		case err != nil:
			log.addSiteRecord(text)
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

// siteRecord is what a catalog carries only for the other active site. It is never stored.
type siteRecord struct {
	Ends *laneEnds `json:"ends,omitempty"`
	Kept state.Set `json:"kept,omitempty"`
}

func (l *siteLog) addSiteRecord(text []byte) {
	var r siteRecord
	if json.Unmarshal(text, &r) != nil {
		return
	}
	if r.Ends != nil {
		l.ends[r.Ends.Key] = r.Ends.Sent
	}
	if r.Kept != nil {
		l.kept = state.NewSet(r.Kept)
	}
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

// readOtherSite begins a round with the newest log of the other site, and reports whether that is new.
func (d *dispatcher) readOtherSite(now time.Time) bool {
	o := d.other
	latest := o.latest.Load()
	if latest == o.log {
		return false
	}
	o.log = latest
	d.logTakeover(now)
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
	return true
}

// logTakeover logs when a secondary begins to notify in place of the primary, and when it stops.
func (d *dispatcher) logTakeover(now time.Time) {
	o := d.other
	gone := now.Sub(o.log.fetched) >= siteTimeout
	switch {
	case gone && !o.takenOver && !o.log.wasFirst:
		o.takenOver = true
		d.opts.Logger.Warn("The primary does not respond, or evaluates no rules; this site sends all notifications from now on")
	case !gone && o.takenOver:
		o.takenOver = false
		d.opts.Logger.Info("The other site sends notifications again")
	}
}
