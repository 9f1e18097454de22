package site

import (
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
)

// OwnDeletions implements standby.Options.OwnDeletions. If a former primary copied these samples back, its successor would take
// them for writes that came after the deletion, and fetch them.
func (s *Site) OwnDeletions() []feed.Deletion {
	state := s.cursor().Site
	if state.Resigned == 0 || state.Drill {
		return nil
	}
	return s.deletionsSince(state.Fork)
}

// deletionsSince returns this site's deletions that the other one may not have known at a fork.
func (s *Site) deletionsSince(fork standby.Fork) []feed.Deletion {
	for _, d := range s.opts.Deletions.All() {
		if d.At >= fork.Until-forkMargin.Milliseconds() { // A deletion is recorded some time after it began.
			recent, _ := s.opts.Deletions.Since(d.Number - 1)
			return recent
		}
	}
	return nil
}

// recheckDeletions has the follower copy what was deleted here since the fork, as far as the primary keeps it after the merge.
func (s *Site) recheckDeletions(m *standby.Cursor) {
	oldest := s.opts.Clock.Now().Add(-s.opts.Retention().Longest).UnixMilli()
	for _, d := range s.deletionsSince(m.Site.Fork) {
		m.Cursor = m.Recheck(feed.TimeRange{Mint: max(d.Mint, oldest), Maxt: d.Maxt, Partitions: feed.AllPartitions()})
		m.Backlog = m.Backlog.Limit()
	}
}
