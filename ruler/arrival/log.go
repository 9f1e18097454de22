package arrival

import (
	"iter"
	"sync"
	"time"
)

const (
	// Young is the maximum age of a sample that counts as new rather than as imported history.
	Young = time.Minute
	// still is the pause after which the process is considered to have been suspended.
	still = 10 * time.Second
	// trouble is how long writes must fail before samples are considered missing.
	trouble = 5 * time.Second
	// spans is the number of time ranges that the horizon is divided into.
	spans = 360
)

// Log tracks the samples of one node. Times are Unix milliseconds. It is safe for concurrent use.
type Log struct {
	noting time.Duration // how long timestamps are recorded after the node became able to ingest
	width  int64         // of a span

	mu      sync.Mutex
	since   int64 // the process has run without a pause since then
	able    int64 // the node has been able to ingest since then
	failing int64 // start of the current run of failed writes, 0 if the last write succeeded
	failed  int64 // end of the last such run that was longer than trouble
	beat    int64 // last sign that the process runs
	recent  int64 // last arrival of a new sample, 0 for never
	spans   [spans]span

	writable int64 // last time at which all shards had a write quorum, 0 for never
	gap      QuorumGap

	asked    int64                // last request for a report about an outage
	followed map[uint64]*progress // by Series.Key
}

// span has the arrivals for one time range.
type span struct {
	start          int64
	oldest, newest int64 // timestamps of the samples
	last           int64 // last arrival
}

// NewLog returns the log of a process that starts now. For the duration of noting, it records timestamps that are up to
// horizon old.
func NewLog(now int64, noting, horizon time.Duration) *Log {
	return &Log{noting: noting, width: max(1, horizon.Milliseconds()/spans), since: now, able: now, beat: now}
}

// Came records a batch from outside. newest is the largest of times, which come in pieces and are iterated only if the log
// needs them.
func (l *Log) Came(now, newest int64, times iter.Seq[[]int64]) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.look(now)
	if newest > now-Young.Milliseconds() {
		l.recent = now
	}
	before := max(l.able, l.gap.To) // No outage has later samples.
	if l.failing == 0 && now > before+l.noting.Milliseconds() {
		return
	}
	if l.failing != 0 {
		before = now
	}
	for some := range times {
		l.note(now, before, some)
	}
}

// note records the samples with timestamps earlier than before.
func (l *Log) note(now, before int64, times []int64) {
	s := &l.spans[0]
	var noted [256]int64 // The series of a target have the same timestamps.
	for _, t := range times {
		at := &noted[uint64(t)*0x9e3779b97f4a7c15>>56]
		if t >= before || t == *at && t != 0 {
			continue
		}
		*at = t
		if t < s.start || t >= s.start+l.width {
			start := t - t%l.width
			s = &l.spans[uint64(start/l.width)%spans]
			if start < s.start { // The slot belongs to a later span now.
				s = &span{start: start}
			} else if start > s.start {
				*s = span{start: start, oldest: t, newest: t}
			}
		}
		s.oldest, s.newest, s.last = min(s.oldest, t), max(s.newest, t), now
	}
}

// Took records whether a write succeeded, from outside or not.
func (l *Log) Took(now int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.look(now)
	switch {
	case !ok && l.failing == 0:
		l.failing = now
	case ok && l.failing != 0:
		if l.fails(now) {
			l.able, l.failed, l.followed = now, now, nil
		}
		l.failing = 0
	}
}

// fails reports whether writes have failed for longer than trouble.
func (l *Log) fails(now int64) bool { return l.failing != 0 && now-l.failing > trouble.Milliseconds() }

// Since returns the start of the process, or the end of its last pause. It must be called every second.
func (l *Log) Since(now int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.look(now)
	return l.since
}

// look detects that the process was suspended, with its machine for example, or that the clock was set.
func (l *Log) look(now int64) {
	if now-l.beat > still.Milliseconds() {
		l.since, l.able, l.failing, l.followed = now, now, 0, nil
	}
	if !l.follows(now) {
		l.followed = nil
	}
	l.beat, l.since, l.able = now, min(l.since, now), min(l.able, now)
}

// Report returns the state of the log, and the arrivals for an outage: the samples with timestamps in (from, to], and the backlog
// that began with them. from and to are 0 if there is no outage.
func (l *Log) Report(now, from, to int64) Report {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.look(now)
	r := Report{Since: l.since, Newest: l.since, Able: l.able, Failed: min(l.failed, now), Recent: l.recent, Follows: true, NoQuorum: l.gap}
	if from != 0 {
		l.asked = now
		r.Late, r.Gained = l.backlog(from)
	}
	if l.fails(now) {
		r.Able, r.Failed = now, now
	}
	for i := range l.spans {
		s := &l.spans[i]
		if s.last == 0 || s.newest <= from || s.oldest > to {
			continue
		}
		r.Last = max(r.Last, s.last)
		r.Oldest = older(r.Oldest, max(s.oldest, from+1))
	}
	return r
}

// Report is the state of one node's log, or of several merged. Times are Unix milliseconds, 0 for none.
type Report struct {
	Since  int64 `json:"since"`  // start of the process that has run the longest
	Newest int64 `json:"newest"` // start of the process that started last
	Able   int64 `json:"able"`   // start of the current period in which samples can be ingested
	Recent int64 `json:"recent,omitempty"`
	// Failed is the last time at which the writes of any node kept failing.
	Failed int64 `json:"failed,omitempty"`
	// Of the requested samples: the last arrival, and the oldest timestamp.
	Last   int64 `json:"last,omitempty"`
	Oldest int64 `json:"oldest,omitempty"`
	// Of the backlog: the last arrival of a sample that was more than Delay late, and the last gain on the present.
	Late   int64 `json:"late,omitempty"`
	Gained int64 `json:"gained,omitempty"`
	// Follows says that a node follows backlogs. It is always set, and only release 0.8.0 reads it.
	Follows bool `json:"follows,omitempty"`
	// NoQuorum is the last time in which all nodes have seen shards without a write quorum.
	NoQuorum QuorumGap `json:"noQuorum,omitzero"`
}

// Merge combines two reports.
func (r Report) Merge(o Report) Report {
	return Report{
		Since: min(r.Since, o.Since), Newest: max(r.Newest, o.Newest), Able: min(r.Able, o.Able), Failed: max(r.Failed, o.Failed),
		Recent: max(r.Recent, o.Recent), Last: max(r.Last, o.Last), Oldest: older(r.Oldest, o.Oldest),
		Late: max(r.Late, o.Late), Gained: max(r.Gained, o.Gained), Follows: true,
		NoQuorum: r.NoQuorum.intersect(o.NoQuorum),
	}
}

// older returns the earlier of two times; 0 means none.
func older(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
