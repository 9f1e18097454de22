package site

import (
	"cmp"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/redact"
)

// maxFollowed is the length of standby.Site.Followed.
const maxFollowed = 16

// silentStandbys returns the standbys under barograph.follow of which no node responds. A URL that has not responded since the start
// of this node counts only if no other site does, since it may belong to any of them, or to this one.
func (w *watcher) silentStandbys(v view, active bool) (silent []sitestatus.SilentStandby) {
	w.mu.Lock()
	defer w.mu.Unlock()

	seen := map[string]bool{w.opts.ClusterID(): true}
	for _, url := range w.mu.settings.URLs {
		p := w.mu.probes[url]
		last := cmp.Or(p.last, &Status{})
		unattributed := p.last == nil && (active || len(v.sites) > 0 || v.pending)
		if p.err == nil || unattributed || last.Active || seen[last.ID] || v.site(last.ID) != nil {
			continue
		}

		seen[last.ID] = true
		silent = append(silent, sitestatus.SilentStandby{
			Name: last.Name, URL: redact.Text(url), Error: p.err.Error(), Rejects: p.rejected,
		})
	}

	// A site that has been named stands for the URLs that can't be attributed.
	if len(silent) > 1 {
		silent = slices.DeleteFunc(silent, func(s sitestatus.SilentStandby) bool { return s.Name == "" })
	}
	return silent
}

// lag returns how far this standby is behind its primary.
func (s *Site) lag(m standby.Cursor) time.Duration {
	if m.At == 0 {
		return time.Since(s.created)
	}
	return max(s.opts.Clock.Since(time.UnixMilli(m.Until())), 0)
}

// Followed returns the IDs of the clusters whose history this site has taken over, or has shared. A drill takes over nothing.
func Followed(m standby.Cursor) []string {
	if m.Site.Drill {
		return nil
	}
	return withIDs(m.Site.Followed, m.Primary)
}

// recordFollowed adds the site that this one reads, and those that it has followed in turn. A rebuilt site thereby learns of the
// cluster that it has replaced.
func (s *situation) recordFollowed(m *standby.Cursor) {
	ids := []string{m.Primary}
	other := s.site(m.Primary)
	if other != nil {
		m.Site.PrimaryFinalized = other.Finalized
	}

	// Two full lists would displace each other's IDs forever.
	if other != nil && len(m.Site.Followed) < maxFollowed {
		ids = append(slices.DeleteFunc(slices.Clone(other.Followed), func(id string) bool { return id == s.self }), ids...)
	}
	m.Site.Followed = withIDs(m.Site.Followed, ids...)
}

// withIDs returns a list with further IDs, without its oldest ones if it gets too long.
func withIDs(list []string, ids ...string) []string {
	for _, id := range ids {
		if id != "" && !slices.Contains(list, id) {
			list = append(slices.Clip(list), id)
		}
	}
	return list[max(0, len(list)-maxFollowed):]
}
