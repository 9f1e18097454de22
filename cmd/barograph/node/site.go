package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/site"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// openSite builds this node's part in choosing the primary. It starts nothing.
func (s *stack) openSite(*scope) error {
	rules, follower := s.ruling.Load(), s.followerOptions()
	own := site.New(site.Options{
		Clock: s.clock, TooOld: s.monitor.NoteOldPeer,
		Region: s.cfg.RegionName(), Name: cmp.Or(s.cfg.Cluster.Name, s.cfg.Name), ClusterID: s.clusterID, Follows: s.follows, Role: s.role,
		Active: s.activeOptions(), Standalone: s.member == nil, Peers: s.peers, State: s.states.standby, Replication: s.replication, Sync: s.catalogs.Sync,
		Connect: func(settings standby.Settings, takeover bool) *standby.Peer {
			opts := follower
			opts.ClusterID, opts.Active = s.clusterID(), s.duties.Pairs
			return standby.NewPeer(opts, settings, takeover)
		},

		Report: s.ownChanges, HasSamples: func() bool { return hasSamples(s.db) },
		Store: s.feedStore(), Retention: s.feedRetention, Merger: s.merger,
		Deletions: s.states.deletions, Delete: follower.Delete,

		Groups: s.knownGroups, Mirror: s.mirrorGroups,
		SetRuleGroup:  func(ctx context.Context, g catalog.RuleGroup) error { return rules.MirrorGroup(ctx, ruleSource(g)) },
		MergeSilences: s.alertingState().Merge, InheritAlerts: s.alertingState().Inherit,
		ForgetAlerts: s.forgetAlerts, RulesStalled: rules.Stalled,
		RemoteWrite: func() json.RawMessage { return sender.Handover(s.states.remoteWrite) },

		Configuration: s.siteDigests, CheckNode: s.checkAsPrimary, Logger: s.logger,
	})
	s.routes = append(s.routes, route{"POST " + site.Path, own})
	s.site.Store(own)
	return nil
}

// runSite watches the other sites. A node that finds its site replaced starts nothing else, and waits for its restart.
func (s *stack) runSite(c *scope) error {
	s.routes = append(s.routes, s.roleRoutes(c.shutdown)...)
	own := s.site.Load()
	if !s.follows {
		if _, err := s.cfg.disk.Stat(s.rolePath()); err == nil || s.states.standby.Cursor().Number != 0 { // It has had the section.
			own.RecordWrites(c.shutdown)
		}
		c.run(own.KeepRecordingWrites)
		return nil
	}

	c.run(s.restoreRole)
	s.watchConfig(func(file *config.File) {
		if follow := file.Follow(); follow != nil { // Otherwise the last section holds until the restart.
			own.Set(site.Settings{Settings: s.followSettings(follow), Silent: file.Barograph.Notifications.Off()})
		}
	})
	for s.duties.Ingests && !own.Confirm(c.shutdown) {
		if !backoff.Sleep(c.shutdown, time.Second) {
			return errInterrupted
		}
	}
	c.run(own.Run)
	if s.duties.Pairs {
		c.run(s.applyDuties)
	}
	if s.duties.Pairs || s.duties.Alerts && s.role.Drill {
		c.run(s.pageOutside)
	}
	return nil
}

// ownChanges reports this cluster's changes, without the search for its first sample.
func (s *stack) ownChanges(ctx context.Context, since []byte) (feed.Report, error) {
	reporter := *s.changes
	reporter.First = func(context.Context) int64 { return math.MinInt64 }
	return reporter.Report(ctx, since)
}

// restoreRole ends with errRoleChanged if the role file was ahead of the Raft state.
func (s *stack) restoreRole(ctx context.Context) error {
	role, restored := s.site.Load().RestoreRole(ctx)
	if !restored {
		return nil
	}
	s.logger.Info("The role of this site has been recorded anew; starting this node again", "standby", !role.IsPrimary())
	return cmp.Or(role.Save(s.cfg.disk, s.rolePath()), errRoleChanged)
}

// standbyStatus describes the role of this site; nil if it has no barograph.follow.
func (n *Node) standbyStatus() *cluster.StandbyStatus {
	if own := n.site.Load(); own != nil && n.follows {
		return own.Report()
	}
	return nil
}

// servePrimary answers 200 on the ready nodes of the primary.
func (n *Node) servePrimary(w http.ResponseWriter, r *http.Request) {
	switch {
	case !n.Ready(), n.fitness.Withdrawn(), n.failsConnected(r):
		n.ready(w, r)
	case n.site.Load().IsPrimary():
		fmt.Fprintln(w, "Barograph is ready, and this site is the primary.")
	default:
		server.Unavailable(w, "copy", "This site is not the primary.")
	}
}

func (s *stack) siteDigests() map[string]string {
	digests := s.file.Load().SiteDigests()
	digests["the size limit of their retention"] = fmt.Sprint(s.retention.InForce().Limit())
	return s.withAlertmanagerDigest(digests)
}

func (n *Node) withAlertmanagerDigest(digests map[string]string) map[string]string {
	const alertmanagerFile = "alertmanager.yml or its templates"
	digests[alertmanagerFile] = ""
	if n.alertmanager != nil {
		digests[alertmanagerFile] = n.alertmanager.ConfigDigest()
	}
	return digests
}

func (n *Node) pageOutside(ctx context.Context) error {
	return n.monitor.PageOutside(ctx, n.notifier.Send)
}

// checkAsPrimary implements site.Options.CheckNode.
func (s *stack) checkAsPrimary(ctx context.Context) (findings []string) {
	if !s.cfg.Web.EnableAdminAPI {
		findings = append(findings, "This node lacks --web.enable-admin-api, so it would refuse the promotion.")
	}
	if err := s.checkRestart(false); err != nil {
		findings = append(findings, "A promotion would be refused: "+err.Error()+".")
	}
	for _, address := range s.notifier.Check(ctx) {
		findings = append(findings, "The Alertmanager at "+address+" does not accept alerts from this node.")
	}

	return append(findings, scrape.CheckTargets(ctx, s.scrapeOptions(), s.file.Load().Jobs(), s.isPushPort)...)
}

// isPushPort reports whether a target is this node's own push port, which is closed on a standby.
func (n *Node) isPushPort(t *job.Target) bool {
	u, err := url.Parse(t.URL)
	if err != nil || !t.Loopback {
		return false
	}
	if !n.cfg.PushAddressGiven() {
		return u.Port() == push.DefaultPort
	}
	return slices.ContainsFunc(n.cfg.Push.ListenAddresses, func(address string) bool { return strings.HasSuffix(address, ":"+u.Port()) })
}
