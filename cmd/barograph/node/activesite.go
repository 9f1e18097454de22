package node

import (
	"context"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

// activeOptions returns nil unless this node belongs to one of two active sites.
func (s *stack) activeOptions() *site.ActiveOptions {
	if !s.duties.Pairs {
		return nil
	}
	var ofFile atomic.Pointer[map[string]string]
	s.watchConfig(func(f *config.File) { ofFile.Store(new(f.ActiveDigests())) })

	return &site.ActiveOptions{
		ShareSilences: s.alertingState().Share,
		MirrorRuleGroups: func(ctx context.Context, all []catalog.RuleGroup, prune bool) error {
			return s.ruling.Load().MirrorGroups(ctx, ruleSources(all), prune)
		},
		Outages: s.outages, Refusals: s.refusals, SelfJob: selfJob, LoopbackTargets: s.loopbackTargets,
		Digests: func() map[string]string { return s.withAlertmanagerDigest(maps.Clone(*ofFile.Load())) },
		Series:  s.estimateSeries, Registerer: s.registry,
	}
}

func (s *stack) outages() (all []site.Outage, current bool) {
	recorded, current := s.ruling.Load().Outages()
	for _, o := range recorded {
		all = append(all, site.Outage{Mint: o.Begin, Maxt: o.End, Over: o.Over != 0})
	}
	return all, current
}

func (n *Node) loopbackTargets() (all []labels.Labels) {
	if scraper := n.scraper.Load(); scraper != nil {
		for _, t := range scraper.Targets() {
			if t.Target.Loopback {
				all = append(all, t.Target.Public)
			}
		}
	}
	return all
}

// estimateSeries extrapolates from this node's shards to the cluster. It leaves out the nodes' own metrics.
func (s *stack) estimateSeries() int {
	p := s.peers.Placement()
	if p == nil {
		return 0
	}
	held := 0
	for shard := range p.Shards {
		if p.Holds(series.Shard(shard), s.peers.Self()) {
			held++
		}
	}
	if held == 0 {
		return 0
	}
	own := s.db.ActiveWith(series.FromLabels(nil, labels.FromStrings(model.JobLabel, selfJob)), nil)
	return max(s.db.Active()-own, 0) * len(p.Shards) / held
}

// isSecondary reports whether this node belongs to an active site that is not the primary, or does not know its role yet.
func (n *Node) isSecondary() bool {
	own := n.site.Load()
	return n.duties.Pairs && (own == nil || !own.IsPrimary())
}

// watchDuties is watchConfig for what only a primary does. f is also called when an active site changes its role.
func (n *Node) watchDuties(f func(*config.File)) {
	n.watchConfig(f)
	n.reload.Lock()
	defer n.reload.Unlock()
	n.onRoleChange = append(n.onRoleChange, f)
}

// applyDuties keeps the duties of an active site those of its role, until ctx ends.
func (n *Node) applyDuties(ctx context.Context) error {
	for applied, secondary := false, false; ; {
		if current := n.isSecondary(); !applied || current != secondary {
			applied, secondary = true, current
			n.reload.Lock()
			for _, apply := range n.onRoleChange {
				apply(n.file.Load())
			}
			n.reload.Unlock()
		}
		if !backoff.Sleep(ctx, roleInterval) {
			return nil
		}
	}
}

// primaryOnly makes the rule API read-only while this node belongs to the secondary.
func (n *Node) primaryOnly(r route) route {
	if !strings.Contains(r.pattern, " /config/v1/rules") || effectOf(r.pattern) != access.Stores {
		return r
	}
	return route{r.pattern, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if n.isSecondary() {
			server.Unavailable(w, "copy", "This site is the secondary, which only mirrors rule groups. Change them on the primary"+n.atPrimary(req)+
				", or promote this site if there is none.")
			return
		}
		r.handler.ServeHTTP(w, req)
	})}
}

// activeRole implements regions.Options.Active.
func (s *stack) activeRole() (promoted time.Time, secondary bool) {
	if at := s.states.standby.Cursor().Promoted; at != 0 {
		promoted = time.UnixMilli(at)
	}
	return promoted, s.isSecondary()
}

// pushesPaused implements push.Options.Paused.
func (s *stack) pushesPaused() (paused bool, revision uint64) {
	paused, revision = s.states.merge.Paused()
	return paused || s.duties.Pairs && s.site.Load().HoldsRepeats(), revision
}

// activePair implements alertmanager.Pair. The Site is built after the Alertmanager.
type activePair struct{ *Node }

func (p activePair) NotifiesFirst() bool { return p.site.Load().NotifiesFirst() }

func (p activePair) Alerting(ctx context.Context) (own, other string, records map[string][]byte, _ error) {
	return p.site.Load().Alerting(ctx)
}
