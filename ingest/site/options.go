package site

import (
	"context"
	"encoding/json"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// Options connect a Site with the rest of its node. All but Active are required.
type Options struct {
	// Region is the name that all sites share, and Name that of this cluster or standalone node.
	Region, Name string
	ClusterID    func() string
	Standalone   bool
	// Follows is set if the node was started with barograph.follow. Otherwise the Site only answers requests.
	Follows bool
	// Role is the one with which the node was started. If it is that of a primary without a number, it comes from start_as.
	Role standby.Role
	// Active is set if the node was started with mode: active. It then works in either role, and does not restart.
	Active *ActiveOptions

	Peers       peers.Peers
	State       *standby.State
	Replication *standby.Cluster
	// Sync waits until this node has applied what its cluster has committed.
	Sync func(context.Context) error
	// Connect returns a client for the change feed of another site.
	Connect func(s standby.Settings, takeover bool) *standby.Peer

	// Report returns the changes of this cluster since a stamp.
	Report func(ctx context.Context, since []byte) (feed.Report, error)
	// HasSamples reports whether this node stores any.
	HasSamples func() bool
	Store      feed.Store
	Retention  func() feed.Retention
	Merger     *merge.Merger
	// Deletions are those of this cluster's users. Delete erases samples without adding to them.
	Deletions *feed.Deletions
	Delete    func(context.Context, *feed.Deletion) error

	// Groups and Mirror are those of standby.Options.
	Groups func() *catalog.Catalog
	Mirror func(ctx context.Context, c *catalog.Catalog, prune bool) error
	// SetRuleGroup stores a group of the rule API, or removes it if it has no definition.
	SetRuleGroup func(context.Context, catalog.RuleGroup) error
	// MergeSilences takes the silences from another site's Catalog.Alerting.
	MergeSilences func(context.Context, map[string][]byte) error
	// InheritAlerts takes the alerts from there that only that site has announced, since a time in ms.
	InheritAlerts func(ctx context.Context, records map[string][]byte, since int64) error
	// ForgetAlerts drops the alerts of a former primary.
	ForgetAlerts func(context.Context) error
	RulesStalled func() bool
	// RemoteWrite returns what this cluster still has to send.
	RemoteWrite func() json.RawMessage

	// Configuration returns digests of the settings that should be the same at all sites, by their names.
	Configuration func() map[string]string
	// CheckNode returns what would keep this node from working as a primary, in sentences.
	CheckNode func(context.Context) []string

	// TooOld is called with the description of a site that is refused because of its release.
	TooOld func(peer string)

	Logger *slog.Logger

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// ActiveOptions are what one of two active sites needs in addition. All but Refusals are required.
type ActiveOptions struct {
	// ShareSilences takes the silences from the other site's Catalog.Alerting.
	ShareSilences func(context.Context, map[string][]byte) error
	// MirrorRuleGroups stores groups of the rule API, and with prune removes all others.
	MirrorRuleGroups func(_ context.Context, _ []catalog.RuleGroup, prune bool) error

	// Outages returns the recent outages of this site in order, and whether the list is known to be up to date.
	Outages func() (_ []Outage, current bool)
	// Refusals are those of this node.
	Refusals *Refusals
	// SelfJob is the job label of a node's own metrics. LoopbackTargets returns the labels of the scrape targets on localhost.
	SelfJob         string
	LoopbackTargets func() []labels.Labels

	// Digests returns digests of the settings that must be the same at both sites, by their names. It must be cheap.
	Digests func() map[string]string
	// Series returns about how many active series the site has, without its own metrics.
	Series func() int

	Registerer prometheus.Registerer
}

// Settings are the part of the configuration that a reload changes.
type Settings struct {
	standby.Settings
	// Silent is set if notifications are disabled, which makes a promotion a drill.
	Silent bool
}
