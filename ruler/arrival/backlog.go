package arrival

import (
	"iter"
	"time"
)

// A request does not say which sender it comes from, and the oldest timestamp that arrives may belong to a sender that is always
// late, which would hide all others. So the log follows single series: one of each batch that has none that is followed yet. That
// covers every sender and each of its shards, however few series it has and on whichever nodes its requests arrive.

const (
	// Delay is how late a sample may arrive and still be current. Senders buffer incomplete requests: a Prometheus does for 5 s.
	Delay = 8 * time.Second
	// Lead is how long before an outage a backlog may begin. Samples that are older belong to an import.
	Lead = time.Minute
	// MaxFollowed limits the number of series that a log follows. Further ones are ignored.
	MaxFollowed = 1 << 15

	// minGain is the step in which a series gains on the present.
	minGain = 5 * time.Second
	// maxSetbacks is how often a series may fall back and count its gains from there. After that it must beat its smallest lag,
	// so that a lag that only fluctuates stops counting.
	maxSetbacks = 3
	// followTimeout is how long series are followed after the leader has last asked about an outage.
	followTimeout = 3 * time.Minute
)

// Series has the range of timestamps that a batch has for one series.
type Series struct {
	Key            uint64 // identifies the series within this process
	Oldest, Newest int64
}

// progress of a series that arrives late.
type progress struct {
	origin       int64 // its oldest timestamp when it was first seen
	seen, gained int64 // when it last arrived, and when it last gained on the present
	lag          int64 // the lag that the next gain is measured against
	setbacks     int8
	losing       bool // it has fallen back since its last gain
}

// advance records that the series was stored with a lag.
func (p *progress) advance(now, lag int64) {
	switch step := minGain.Milliseconds(); {
	case lag <= p.lag-step:
		p.lag, p.gained, p.losing = lag, now, false
	case p.losing:
		p.lag = max(p.lag, lag)
	case lag >= p.lag+step && p.setbacks < maxSetbacks:
		p.lag, p.losing = lag, true
		p.setbacks++
	}
}

// Follow records the series of a sender's batch once its write has ended. A write that has failed shows that the sender is still
// there, but not that it advances. all is iterated only after an outage.
func (l *Log) Follow(now int64, stored bool, all iter.Seq[Series]) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.look(now)
	if !l.follows(now) {
		return
	}
	var newest Series
	known := false
	for s := range all {
		if now-s.Newest <= Delay.Milliseconds() {
			continue
		}
		if p := l.followed[s.Key]; p != nil {
			p.seen, known = now, true
			if stored {
				p.advance(now, now-s.Newest)
			}
		} else if s.Newest > newest.Newest { // Older ones may have timestamps of their own.
			newest = s
		}
	}
	if known || newest.Newest == 0 || len(l.followed) >= MaxFollowed {
		return
	}
	if l.followed == nil {
		l.followed = map[uint64]*progress{}
	}
	l.followed[newest.Key] = &progress{origin: newest.Oldest, seen: now, lag: now - newest.Newest}
}

// follows reports whether a backlog may be arriving.
func (l *Log) follows(now int64) bool {
	return now <= l.able+l.noting.Milliseconds() || now <= l.asked+followTimeout.Milliseconds()
}

// Followed returns the number of series that the log follows.
func (l *Log) Followed() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.followed)
}

// backlog returns Report.Late and Report.Gained for an outage that began at a time.
func (l *Log) backlog(begin int64) (late, gained int64) {
	for _, p := range l.followed {
		if p.origin >= begin-Lead.Milliseconds() {
			late, gained = max(late, p.seen), max(gained, p.gained)
		}
	}
	return late, gained
}
