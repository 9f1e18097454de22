package dedup

import (
	"math"
	"strings"
)

// term is the replicated state of a pair.
type term struct {
	seq     uint64 // grows with every change of any pair; 0 means no term
	replica string // elected replica
	heard   int64  // when it was last heard, in milliseconds by a node's clock
	quiet   bool   // the node that heard it then has not heard it since
	newest  int64  // newest reported timestamp of its samples
	after   int64  // only samples later than this are accepted
	usual   int64  // usual interval between samples around a silence, in milliseconds; 0 if unknown
	away    absence
}

// absence is an unusually long time between two timestamps of an elected replica. The zero value means none.
type absence struct{ from, to int64 }

// has reports whether the absence contains a timestamp.
func (a absence) has(at int64) bool { return a.from < at && at < a.to }

// overlaps reports whether a node accepted samples from the absence.
func (a absence) overlaps(h hearing) bool { return h.oldest < a.to && h.newest > a.from }

// unusual records the interval between two samples, and reports whether it is at least 1.5 times the usual one.
func (t *term) unusual(from, to int64) bool {
	if from == math.MinInt64 {
		return false // There was no previous sample.
	}
	took := to - from
	if t.usual > 0 && took > t.usual+t.usual/2 {
		t.usual += t.usual / 2 // The scrape interval may have increased.
		return true
	}
	t.usual = max(took, t.usual-t.usual/16)
	return false
}

// hear applies a node's report about the elected replica.
func (t *term) hear(h hearing) {
	last := t.newest
	t.newest = max(last, h.newest)
	if t.away.overlaps(h) {
		if t.away.to = h.oldest; h.oldest-t.away.from <= t.usual {
			t.away = absence{}
		}
	}
	if h.at < t.heard {
		return
	}
	t.heard = h.at
	switch {
	case h.quiet:
		t.quiet = true
	case !t.quiet:
		t.unusual(last, t.newest)
	case h.oldest <= h.newest: // It is back. If it had only been disconnected, it would send the samples of that time.
		if t.quiet = false; t.unusual(last, h.oldest) {
			t.away = absence{last, h.oldest}
		}
	}
}

// over reports whether a term has ended. heard is when this node itself last heard the replica. A committed time far in the
// future comes from a wrong clock and is ignored.
func (t term) over(heard, now, failover int64) bool {
	quiet := now - max(t.heard, heard)
	return quiet >= failover || quiet < -failover
}

// action says what to do with samples of a replica.
type action uint8

const (
	take action = iota
	leave
	propose // the replica for election
)

// judge returns the action for samples that arrive now. A replica that returns shortly before the end of its term must be
// elected again: other nodes could consider the term over before they hear of it.
func (t term) judge(replica string, heard, now, failover int64) action {
	switch {
	case t.seq == 0, t.over(heard, now, failover):
		return propose
	case t.replica != replica:
		return leave
	case t.over(heard, now, failover-slack.Milliseconds()):
		return propose
	}
	return take
}

// bound returns the time after which samples of another replica may be accepted. newest is the newest sample of this term
// known here. Unless the replica was reported as quiet, other nodes may have accepted samples until reach after it was last
// heard.
func (t term) bound(newest, now, reach int64) int64 {
	if t.seq == 0 {
		return math.MinInt64
	}
	newest = max(t.after, t.newest, newest)
	if !t.quiet {
		newest = max(newest, min(t.heard+reach, now))
	}
	return newest
}

// tells returns this node's report about an elected replica that it last heard at heard, and whether the report is due:
// rarely while the replica sends, once when it falls silent, and when it returns.
func (t term) tells(heard, oldest, newest, now int64, set *Settings) (h hearing, due bool) {
	if heard == math.MinInt64 {
		return hearing{}, false
	}
	h = hearing{replica: t.replica, at: heard, oldest: oldest, newest: newest, quiet: now-heard >= set.Update.Milliseconds()}
	switch {
	case t.away.overlaps(h):
		due = true
	case h.quiet:
		due = heard > t.heard || heard == t.heard && !t.quiet || newest > t.newest
	default:
		due = heard >= t.heard+set.Update.Milliseconds() || t.quiet && heard >= t.heard && oldest <= newest
	}
	return h, due
}

// wants reports whether buffered samples of a standby must be written, and after which timestamp: those since it was
// elected, and those from an absence of the elected replica once that has settled.
func (t term) wants(l leftOut, settled bool) (after int64, ok bool) {
	if t.replica == l.replica {
		return t.after, l.newest > t.after
	}
	return t.away.from, t.away.has(l.newest) && settled
}

// fate says what to do with a buffered request.
type fate uint8

const (
	hold fate = iota
	write
	forget
	giveUp
)

// fate returns what to do with samples that a standby sent at came.
func (t term) fate(l leftOut, v *view, came, now, most int64) fate {
	newest := v.newest
	if t.quiet {
		newest = t.newest // Whether there was an absence is known only once the replica's return is reported.
	}
	_, wanted := t.wants(l, v.absenceSettled(now))
	switch {
	case !wanted && (t.replica == l.replica || l.newest <= max(t.newest, newest) && !t.away.has(l.newest)):
		return forget
	case now-came > most:
		return giveUp
	case wanted:
		return write
	}
	return hold
}

// command changes the Table: it has one election, or reports.
type command struct {
	elect election
	heard []hearing // if not empty, there is no election
}

// election proposes a replica, provided that the term of its pair still has number seq.
type election struct {
	pair, replica string
	seq           uint64
	at, after     int64
	most          uint64 // maximum number of pairs; beyond it only forgotten ones make room
}

// hearing is a node's report about an elected replica.
type hearing struct {
	pair, replica string
	at            int64
	quiet         bool  // the replica has been silent since
	oldest        int64 // oldest timestamp accepted since it was last quiet; later than newest if there is none
	newest        int64 // newest timestamp accepted
}

// status is the result of a command.
type status uint8

const (
	taken status = iota
	outdated
	full
	bad
)

// forgetAfter is the time without samples after which a pair may be replaced by another.
const forgetAfter = 24 * 3600 * 1000

// terms is the state of the Table. It depends only on the commands.
type terms struct {
	seq   uint64
	pairs map[string]term
}

// hold performs an election.
func (s *terms) hold(e election) (status, term) {
	now, known := s.pairs[e.pair]
	if now.seq != e.seq {
		return outdated, now
	}
	if !known && !s.makeRoom(e.pair, min(e.most, maxPairs), e.at) {
		return full, term{}
	}
	s.seq++
	if known && now.replica == e.replica {
		now.seq, now.heard = s.seq, e.at
	} else {
		now = term{seq: s.seq, replica: e.replica, heard: e.at, newest: e.after, after: e.after}
	}
	s.pairs[e.pair] = now
	return taken, now
}

// hear applies reports about replicas that are still elected.
func (s *terms) hear(hs []hearing) {
	for _, h := range hs {
		t, ok := s.pairs[h.pair]
		if !ok || t.replica != h.replica {
			continue
		}
		before := t
		if t.hear(h); t != before {
			s.seq++
			t.seq = s.seq
			s.pairs[h.pair] = t
		}
	}
}

// makeRoom reports whether there is room for one more pair.
func (s *terms) makeRoom(pair string, most uint64, at int64) bool {
	if s.hasRoom(pair, most) {
		return true
	}
	for name, t := range s.pairs {
		if at-t.heard > forgetAfter {
			delete(s.pairs, name)
		}
	}
	return s.hasRoom(pair, most)
}

// hasRoom reports whether a pair can be added. A scope gets another pair only while it has fewer than are still free, so it
// never takes more than half of what the others have left.
func (s *terms) hasRoom(pair string, most uint64) bool {
	needed := uint64(len(s.pairs))
	if prefix, _ := splitPair(pair); prefix != "" {
		for name := range s.pairs {
			if strings.HasPrefix(name, prefix) {
				needed++
			}
		}
	}
	return needed < most
}
