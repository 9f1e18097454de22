package site

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// startTimeout is how long a starting primary waits for each of its own cluster and the other sites.
const startTimeout = 3 * time.Second

// Confirm asks the other sites before a node starts to accept writes. It returns false if the node must not, and can then be called
// again. A node of an active site goes on in either role, unless it has yet to record that start_as does not apply.
func (s *Site) Confirm(ctx context.Context) bool {
	if s.confirmPrimary(ctx) {
		return true
	}
	m := s.cursor()
	return s.active() && ctx.Err() == nil && (m.Number != 0 || !m.IsPrimary())
}

func (s *Site) confirmPrimary(ctx context.Context) bool {
	syncing, cancel := context.WithTimeout(ctx, startTimeout)
	_ = s.opts.Sync(syncing) // Without a Raft leader, the node's last role holds.
	cancel()
	if !s.cursor().IsPrimary() {
		return false
	}

	v := s.watcher.refresh(ctx, startTimeout, request{Details: true})
	reason := s.objection(s.cursor(), v)
	if reason == "" {
		return ctx.Err() == nil
	}

	err := s.change(ctx, func(m *standby.Cursor) error {
		switch {
		case m.Number == 0 && !s.opts.HasSamples():
			recordStandby(m)
		case m.Number == 0, m.IsPrimary() && s.objection(*m, v) != "":
			resign(m, s.opts.Clock.Now())
		}
		return nil
	})
	if err == nil {
		s.opts.Logger.Info("This site does not start as the primary", "reason", reason)
	} else if ctx.Err() == nil {
		s.opts.Logger.Warn("This site must give up the role of the primary, but could not record that; retrying", "reason", reason, "err", err)
	}
	return false
}

// recordStandby makes an empty cursor differ from the committed one, since any commit records the role of a standby.
func recordStandby(m *standby.Cursor) { m.Stamp = []byte{} }

// objection returns why a starting primary has to give way, or "".
func (s *Site) objection(m standby.Cursor, v view) string {
	self, other := s.opts.ClusterID(), v.primary()
	if m.Number != 0 {
		if other != nil && !other.Leaderless && other.outranks(m.Site.Term, self) {
			return "another site is the primary, with a higher term"
		}
		return ""
	}

	// It is a primary only because of start_as.
	if other != nil {
		return "another site is the primary, so start_as does not apply"
	}
	orphaned := v.find(func(o *Status) bool { return o.Source != "" && o.Source != self || o.Resigned != 0 })
	if orphaned != nil && !s.opts.HasSamples() {
		return "it is empty, and another site has the data of an earlier primary; promote that site"
	}
	return ""
}

// RestoreRole commits the node's role again if the Raft state has begun anew, as when a standalone node becomes a cluster. It then
// returns the role with which the node must restart.
func (s *Site) RestoreRole(ctx context.Context) (_ standby.Role, restored bool) {
	role := s.opts.Role
	lost := func() bool { return s.opts.State.Cursor().Number < role.Number }
	for lost() && backoff.Sleep(ctx, tickInterval) {
		if s.opts.Sync(ctx) != nil || !lost() {
			continue
		}

		next, err := s.opts.Replication.Change(ctx, func(m *standby.Cursor) error {
			if m.Number == 0 {
				recordStandby(m)
			}
			if m.At == 0 && role.IsPrimary() { // Otherwise the cluster already replicates another one.
				m.Promoted, m.At = role.Promoted, role.Until
				m.Site.First, m.Site.Drill = role.First, role.Drill
			}
			m.Site.Term = max(m.Site.Term, role.Term)
			return nil
		})
		if err == nil {
			return standby.RoleOf(next), true
		}
	}
	return role, false
}

// RecordWrites is called before a node without barograph.follow accepts writes. If the site is recorded as a standby, it notes that
// it now has writes of its own, which the primary must fetch when the section is back. It does not wait long for a Raft leader.
func (s *Site) RecordWrites(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if s.opts.Sync(ctx) == nil {
		s.tryRecordingWrites(ctx)
	}
}

// KeepRecordingWrites repeats RecordWrites until there is a record, or ctx ends.
func (s *Site) KeepRecordingWrites(ctx context.Context) error {
	for !s.tryRecordingWrites(ctx) && backoff.Sleep(ctx, probeInterval) {
	}
	return nil
}

func (s *Site) tryRecordingWrites(ctx context.Context) (done bool) {
	if s.opts.State.Cursor().Number == 0 {
		return false
	}
	return s.change(ctx, func(m *standby.Cursor) error {
		if !m.IsPrimary() {
			resign(m, s.opts.Clock.Now())
		}
		return nil
	}) == nil
}
