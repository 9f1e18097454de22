package problems

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/quota"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

// fakeNode has the state of each component that a Monitor reads. It starts as a healthy member of a cluster.
type fakeNode struct {
	t              *testing.T
	flags          config.Flags
	file           *config.File
	disk           fakeDisk
	memory         config.Memory
	containerLimit int64
	started        time.Time
	formerCluster  *string
	raftPaused     atomic.Bool
	omittedDeltas  *prometheus.CounterVec

	parts        fakeParts
	alertmanager fakeAlertmanager
	backup       fakeBackup
	cluster      fakeCluster
	gateway      fakeGateway
	limits       fakeLimits
	outbox       fakeOutbox
	ruler        fakeRuler
	seriesMemory fakeSeriesMemory
	quotas       fakeQuotas
	storage      fakeStorage
	retention    fakeStatus[retention.Status]
	web          fakeStatus[webconfig.Status]

	checker *checker
}

const gib = 1 << 30

func newFakeNode(t *testing.T) *fakeNode {
	n := &fakeNode{t: t, started: now.Add(-time.Hour), omittedDeltas: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "omitted"}, []string{"from"})}
	n.disk = fakeDisk{vfs.NewMem(), vfs.DiskUsage{TotalBytes: 100 * gib, AvailBytes: 50 * gib}}
	n.cluster.placement = &placement.Placement{Factor: 3, Nodes: []placement.Node{{ID: placement.NodeID{1}, Name: "n1"}, {ID: placement.NodeID{2}, Name: "n2"}, {ID: placement.NodeID{3}, Name: "n3"}}}
	n.cluster.hold = cluster.DefaultHold
	n.flags.Cluster.Name, n.flags.Storage.Path = "prod", "/data"
	n.configure("", nil)
	n.flags.ConfigFile, n.flags.AlertmanagerFile = "/etc/b.yml", "/etc/alertmanager.yml"
	return n
}

// configure puts a configuration file in force. scopes may be nil.
func (n *fakeNode) configure(text string, scopes *access.Scopes) {
	flags := config.Flags{ConfigFile: filepath.Join(n.t.TempDir(), "barograph.yml")}
	require.NoError(n.t, os.WriteFile(flags.ConfigFile, []byte(text), 0o600))
	file, err := flags.Load(scopes)
	require.NoError(n.t, err)
	n.file = file
}

type fakeDisk struct {
	vfs.FS
	usage vfs.DiskUsage
}

func (d *fakeDisk) GetDiskUsage(string) (vfs.DiskUsage, error) { return d.usage, nil }

type fakeStatus[T any] struct{ status T }

func (f *fakeStatus[T]) Status() T { return f.status }

type fakeAlertmanager struct {
	fakeStatus[alertmanager.Status]
}

func (*fakeAlertmanager) ClientCertificates() []secretfile.ClientCertificate { return nil }

type fakeStorage struct{ health storage.Health }

func (f *fakeStorage) Health() storage.Health { return f.health }

type fakeBackup struct {
	health    backup.Health
	lastError string
}

func (f *fakeBackup) Health() backup.Health { return f.health }
func (f *fakeBackup) LastError() string     { return f.lastError }
func (*fakeBackup) Votes() backup.Votes     { return backup.Votes{} }

// fakeCluster is that of the node n1, which sees no other node alive.
type fakeCluster struct {
	Cluster
	placement  *placement.Placement
	waits      string
	hold       time.Duration
	faults     gossip.Faults
	distrusted []cluster.Distrust
}

func (*fakeCluster) Self() placement.NodeID            { return placement.NodeID{1} }
func (*fakeCluster) Alive(placement.NodeID) bool       { return false }
func (f *fakeCluster) Placement() *placement.Placement { return f.placement }
func (f *fakeCluster) Waits() string                   { return f.waits }
func (f *fakeCluster) Hold() time.Duration             { return f.hold }
func (f *fakeCluster) GossipFaults() gossip.Faults     { return f.faults }
func (f *fakeCluster) Distrusted() []cluster.Distrust  { return f.distrusted }

type fakeGateway struct {
	overlaps      int
	groups, bytes push.Usage
	refusals      map[string]float64
}

func (f *fakeGateway) Overlaps() (int, string)      { return f.overlaps, `up{job="a"}` }
func (f *fakeGateway) Refusals() map[string]float64 { return maps.Clone(f.refusals) }
func (f *fakeGateway) Usage() (groups, bytes push.Usage) {
	return cmp.Or(f.groups, push.Usage{Key: "max_groups", Limit: 1}), cmp.Or(f.bytes, push.Usage{Key: "max_bytes", Limit: 1})
}

type fakeLimits struct {
	options  limit.Options
	refusals map[string]float64
}

func (f *fakeLimits) Options() *limit.Options      { return &f.options }
func (f *fakeLimits) Refusals() map[string]float64 { return maps.Clone(f.refusals) }

// fakeOutbox has room for 100 bytes for each node.
type fakeOutbox struct {
	health outbox.Health
	bytes  map[placement.NodeID]int64
}

func (f *fakeOutbox) Health() outbox.Health           { return f.health }
func (f *fakeOutbox) Bytes(id placement.NodeID) int64 { return f.bytes[id] }
func (f *fakeOutbox) Waiting() []placement.NodeID     { return slices.Collect(maps.Keys(f.bytes)) }

type fakeRuler struct {
	Ruler
	overdue []rules.Key
	missed  map[string]float64
}

func (f *fakeRuler) Overdue() []rules.Key                 { return f.overdue }
func (f *fakeRuler) MissedIterations() map[string]float64 { return maps.Clone(f.missed) }

type fakeSeriesMemory struct{ series, labels limit.Usage }

func (f *fakeSeriesMemory) Usage() (series, labels limit.Usage) { return f.series, f.labels }

type fakeQuotas map[string]quota.Usage

func (f *fakeQuotas) Usage() map[string]quota.Usage { return *f }

// fakeParts stands for all components whose methods have distinct names.
type fakeParts struct {
	overloaded, lacksUsers, neverCompared bool
	strangers, unknown, forbidden         []refused.Client
	refusedConnections, unaddressed       float64
	scrapesUp, scrapesDown                float64
	sent, failed, limitHits, rejections   map[string]float64
	unreachable, regionsDown, starved     []string
	queryLogError, rescueError            error
	discoveryFailures                     []discover.Failure
	fileErrors                            []discover.FileError
	congestion                            *querier.Congestion
	halted                                *consensus.StateError
	remoteWrite                           sender.Overview
	lastPass                              time.Duration
	targets                               []scrape.Status
	duplicates                            scrape.Duplicates
	invalid                               []*job.InvalidError
	drift                                 *share.Drift
	missingShards                         string
	colliding                             series.Labels
	relabeling                            *relabeling.Rules
}

func (f *fakeParts) Overloaded() bool                       { return f.overloaded }
func (f *fakeParts) LacksUsers() bool                       { return f.lacksUsers }
func (f *fakeParts) Strangers() []refused.Client            { return f.strangers }
func (f *fakeParts) DeniedWriters() (_, _ []refused.Client) { return f.unknown, f.forbidden }
func (f *fakeParts) RefusedConnections() float64            { return f.refusedConnections }
func (f *fakeParts) Check(context.Context) []string         { return f.unreachable }
func (f *fakeParts) Unaddressed() float64                   { return f.unaddressed }
func (f *fakeParts) Deliveries() (_, _ map[string]float64)  { return f.sent, f.failed }
func (f *fakeParts) Scrapes() (up, down float64)            { return f.scrapesUp, f.scrapesDown }
func (f *fakeParts) LimitHits() map[string]float64          { return maps.Clone(f.limitHits) }
func (f *fakeParts) Rejections() map[string]float64         { return maps.Clone(f.rejections) }
func (f *fakeParts) Down() []string                         { return f.regionsDown }
func (f *fakeParts) Starved(*relabeling.Rules) []string     { return f.starved }
func (f *fakeParts) Err() error                             { return f.queryLogError }
func (f *fakeParts) Failure() error                         { return f.rescueError }
func (f *fakeParts) Failures() []discover.Failure           { return f.discoveryFailures }
func (f *fakeParts) FileErrors() []discover.FileError       { return f.fileErrors }
func (f *fakeParts) Congestion() *querier.Congestion        { return f.congestion }
func (f *fakeParts) Halted() *consensus.StateError          { return f.halted }
func (f *fakeParts) Overview() sender.Overview              { return f.remoteWrite }
func (f *fakeParts) LastPass() (time.Duration, bool)        { return f.lastPass, !f.neverCompared }
func (*fakeParts) Backlog() repair.Backlog                  { return repair.Backlog{} }
func (f *fakeParts) Active() []scrape.Status                { return f.targets }
func (f *fakeParts) Duplicates() scrape.Duplicates          { return f.duplicates }
func (f *fakeParts) Invalid() []*job.InvalidError           { return f.invalid }
func (f *fakeParts) Drift() *share.Drift                    { return f.drift }
func (f *fakeParts) Missing() string                        { return f.missingShards }
func (f *fakeParts) Colliding() (series.Labels, bool)       { return f.colliding, len(f.colliding) > 0 }
func (*fakeParts) LostParts() []integrity.LostPart          { return nil }
func (f *fakeParts) Relabeling() *relabeling.Rules          { return f.relabeling }

// monitor returns the Monitor of the node, which serves. Values that are fixed at the start must be set before the first call.
func (n *fakeNode) monitor() *Monitor {
	if n.checker != nil {
		return n.checker.Monitor
	}
	p := &n.parts
	m := NewMonitor(Options{
		Flags: &n.flags, FS: &n.disk, Memory: n.memory, Started: n.started, Logger: slog.New(slog.DiscardHandler),
		File: func() *config.File { return n.file }, ContainerLimit: func() int64 { return n.containerLimit },
		Admission: p, Discovery: p, HTTP: p, Limits: &n.limits, Notifier: p, QueryLog: p, Retention: &n.retention, Storage: &n.storage, Web: &n.web,
		RaftPaused: &n.raftPaused, OmittedDeltas: n.omittedDeltas,
	})
	s := Sources{
		FormerCluster: n.formerCluster, Alertmanager: &n.alertmanager, Backup: &n.backup, Engine: p, Gateway: &n.gateway, Guard: p, Quotas: &n.quotas, Raft: p,
		Readers: p, Regions: p, RemoteWrite: p, Ruler: &n.ruler, Scraper: p, SeriesMemory: &n.seriesMemory, Snapshot: p, Store: p, Writer: p,
	}
	if n.flags.Cluster.Name != "" {
		s.Member = Member{Cluster: &n.cluster, Repairer: p, Sharing: p, Outbox: &n.outbox, MaxHintBytes: 100, Rescue: p}
	}
	m.Watch(s)
	m.SetPhase(Serving)
	n.checker = newChecker(m)
	return m
}

// conditions returns what the node detects at a tick.
func (n *fakeNode) conditions(at time.Time) []Condition {
	n.monitor()
	n.checker.state.unreachable = n.parts.unreachable
	return n.checker.state.detect(at)
}

// reporting returns a healthy cluster in which n2 has some conditions.
func reporting(conditions ...Condition) Known {
	k := three()
	k.Status.Nodes[1].Conditions = conditions
	return k
}
