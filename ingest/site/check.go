package site

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest/standby"
)

// Readiness says whether a failover to this site would work.
type Readiness struct {
	// LagSeconds is the age of the newest samples, and BacklogSeconds the length of the history that is still to be read.
	LagSeconds     int64 `json:"lagSeconds"`
	BacklogSeconds int64 `json:"owedSeconds"`
	// Active is set for an active site, which has no lag.
	Active bool `json:"active,omitempty"`
	// Findings are sentences about what would be missing or different. There are none if the site is ready.
	Findings []string `json:"findings"`
}

func (r *Readiness) add(format string, args ...any) {
	r.Findings = append(r.Findings, fmt.Sprintf(format, args...))
}

// Check examines this standby and its primary, and changes nothing.
func (s *Site) Check(ctx context.Context) Readiness {
	r := Readiness{Findings: []string{}}
	v := s.watcher.refresh(ctx, probeInterval, request{Details: true, Configuration: true})
	m, settings := s.cursor(), s.watcher.settings()
	if m.IsPrimary() {
		r.add("This site is a primary. Run the check against the other site.")
		return r
	}
	if s.active() {
		r.Active, r.BacklogSeconds = true, int64(m.Site.Pair.Missing().Seconds())
		if !m.Site.Pair.Complete() {
			r.add("This site has yet to copy samples from the other one.")
		}
	} else {
		s.checkReplication(m, settings, &r)
	}

	if !s.active() && v.hasActivePair(s.opts.ClusterID()) {
		r.add("The region has two active sites, so a promotion of this standby would be refused. Promote the secondary instead.")
	}
	if _, ok := s.opts.Peers.Leader(); !ok {
		r.add("This site has no Raft leader, so it cannot be promoted.")
	}
	if m.Site.Resigned != 0 {
		r.add("The primary has not yet fetched this site's writes from the last switch.")
	}

	if primary := v.source(m); primary != nil {
		s.compareWith(primary, &r)
	} else {
		r.add("The primary cannot be reached, so its configuration was not compared: %v.", cmp.Or(v.err, errNoPrimary))
	}
	r.Findings = append(r.Findings, s.opts.CheckNode(ctx)...)
	return r
}

// checkReplication adds what a standby lacks, and what would make its promotion a drill.
func (s *Site) checkReplication(m standby.Cursor, settings Settings, r *Readiness) {
	if m.At == 0 {
		r.add("This standby has no samples of its primary yet.")
	} else {
		lag := max(s.opts.Clock.Since(time.UnixMilli(m.Until())), 0).Round(time.Second)
		r.LagSeconds, r.BacklogSeconds = int64(lag.Seconds()), int64(m.BacklogLength().Seconds())
		if lag > 2*settings.Every+probeInterval {
			r.add("This standby lacks the samples of the last %s.", lag)
		}
		if _, some := m.Older(); some {
			r.add("%s of history is still to be copied or compared.", m.BacklogLength().Round(time.Second))
		}
	}

	if settings.Silent {
		r.add("Notifications are disabled, so a promotion would be a drill.")
	}
}

func (s *Site) compareWith(primary *Status, r *Readiness) {
	if obstacle := s.obstacle(primary); obstacle != "" {
		r.add("The primary would not become a standby by itself, because %s.", obstacle)
	}
	if primary.ID == "" {
		r.add("Its configuration and retention cannot be compared.")
		return
	}

	if shorter := s.shorterRetention(primary); shorter != "" {
		r.add("This site %s.", shorter)
	}
	own := s.opts.Configuration()
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if theirs, known := primary.Configuration[name]; known && theirs != own[name] {
			r.add("The sites differ in %s.", name)
		}
	}
}
