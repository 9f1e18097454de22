package sender

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// lossLifetime is how long a loss is reported, and maxLosses how many are.
	lossLifetime = 60 * minute
	maxLosses    = 8
	// maxNameBytes is the length to which the cursor cuts the IDs of destinations.
	maxNameBytes = 64
)

// Cause says why a backlog was given up. It is stored in the cursor.
type Cause string

// The causes of a Loss.
const (
	// Removed means that the entry was removed, renamed or turned off, or has no name and got another URL.
	Removed Cause = "removed"
	// Expired means that the retention, by time, by size or by selector, has dropped the samples.
	Expired Cause = "expired"
	// Unconfirmed means that the receiver has refused requests with repeats, and that they were too many to divide. It may or may
	// not have their other samples.
	Unconfirmed Cause = "unconfirmed"
	// Untracked means that the nodes no longer knew what had been written since the last report. The range has the timestamps
	// that were not read again, which matter only if a writer was that far behind.
	Untracked Cause = "untracked"
)

// Loss is a backlog that will not be sent. Times are in milliseconds.
type Loss struct {
	// Destination is the ID, possibly shortened. It is empty if an earlier release wrote the queue.
	Destination string `json:"destination"`
	Cause       Cause  `json:"cause"`
	// Span covers the timestamps of the lost samples.
	series.Span
	// At is when it last grew.
	At int64 `json:"at"`
}

// unconfirmed is how a node tells the leader of a loss with the cause Unconfirmed.
type unconfirmed struct {
	series.Span
	// At is when it last grew.
	At int64 `json:"at"`
}

// current reports whether a leader has to record the loss. That lasts long enough for an election.
func (u unconfirmed) current(now int64) bool { return now-u.At < rejectionInterval.Milliseconds() }

// Losses returns the losses of the last hour. They are the same on all nodes.
func (s *Sender) Losses() []Loss { return recent(s.checkpoint().Lost, s.now()) }

func recent(all []Loss, now int64) []Loss {
	return slices.DeleteFunc(slices.Clone(all), func(l Loss) bool { return now-l.At >= lossLifetime })
}

// lose records that due times of a queue are given up. A loss that goes on is logged once.
func (l *leader) lose(q queue, cause Cause, lost series.Span) {
	now := l.now()
	if lost.Maxt = min(lost.Maxt, now); lost.Mint > lost.Maxt { // The future is due only as a precaution.
		return
	}
	all := l.saved.Lost
	if i := slices.IndexFunc(all, func(o Loss) bool { return o.Destination == q.Name && o.Cause == cause }); i >= 0 {
		lost = series.Span{Mint: min(lost.Mint, all[i].Mint), Maxt: max(lost.Maxt, all[i].Maxt)}
		all = slices.Delete(all, i, i+1)
		if cause != Removed {
			l.saved.Lost = append(all, Loss{q.Name, cause, lost, now})
			return
		}
	}
	l.opts.Logger.Error("Giving up samples whose delivery by remote write is not confirmed", "destination", q.Name, "cause", cause,
		"from", time.UnixMilli(lost.Mint).UTC(), "to", time.UnixMilli(lost.Maxt).UTC())
	l.saved.Lost = append(all[max(len(all)-maxLosses+1, 0):], Loss{q.Name, cause, lost, now})
}

// recordDoubts records what may not reach the destinations: the samples that nodes have given up without proof of delivery, and
// the writes that a report can't name. It must be called before the checkpoint learns the report.
func (l *leader) recordDoubts(r *report) {
	for key, q := range l.saved.Queues {
		for _, listing := range l.listed[key] {
			if listing.Unconfirmed.current(r.at) {
				l.lose(q, Unconfirmed, listing.Unconfirmed.Span)
			}
		}
		if untracked(r.Changed) {
			oldest := max(q.Start, r.at-l.opts.Retention().Milliseconds())
			l.lose(q, Untracked, series.Span{Mint: oldest, Maxt: l.saved.Known - rewind - 1})
		}
	}
}

// expire removes the times that have left the retention from a queue, and records them as lost. Times that a node has dropped
// by a rule or to free space are lost too, but stay due, since other series and replicas may still have them.
func (l *leader) expire(key string, q queue, now int64) queue {
	oldest := now - l.opts.Retention().Milliseconds()
	kept := oldest
	for _, listing := range l.listed[key] {
		kept = max(kept, listing.KeptFrom)
	}
	if lost, length := before(q.Backlog.From(q.Expired), kept); length > 0 {
		if d := find(l.destinations(), key); d != nil && d.Err == nil {
			d.counts.expired.Add(float64(length) / 1000)
		}
		l.lose(q, Expired, lost)
		if kept > oldest {
			q.Expired = kept
		}
	}
	q.Backlog = q.Backlog.From(oldest)
	return q
}

// before returns the range that covers the due times before t, and their total length.
func before(due feed.Backlog, t int64) (covered series.Span, length int64) {
	for _, r := range due {
		if r.Mint < t {
			covered = series.Span{Mint: due[0].Mint, Maxt: min(r.Maxt, t-1)}
			length += covered.Maxt + 1 - r.Mint
		}
	}
	return covered, length
}
