package problems

import (
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/push"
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
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// sickNodes have every condition between them. Some conditions exclude others, so it takes several nodes.
var sickNodes = []struct {
	name    string
	prepare func(*fakeNode)
}{
	{"a member that serves", func(n *fakeNode) {
		n.memory, n.containerLimit, n.formerCluster, n.started = 512<<20, 256<<20, new("staging"), time.Now().Add(-200*time.Second)
		n.flags.Cluster.ReplicationFactor = 5
		misconfigure(n)
		breakStorage(n)
		breakWrites(n)
		breakScrapes(n)
		breakNotifications(n)
		breakCluster(n)
		breakQueries(n)
		n.disk.usage.AvailBytes = 4 * gib
		n.backup.health = backup.Health{
			Age: time.Hour, Interval: time.Minute, CompleteAt: 1_700_000_000_999, Forked: true, Vanished: true, Unshared: 2, Loss: &archive.Range{Mint: 1500, Maxt: 60_999},
		}
		n.backup.lastError = "write s3://backups/" + strings.Repeat("0123456789", 10) + ": access denied"
	}},
	{"a member that starts", func(n *fakeNode) {
		n.memory, n.cluster.waits, n.storage.health.Paused = 512, "waiting for n2", true
		n.parts.lacksUsers, n.parts.strangers, n.parts.colliding = true, sending(refused.RetryTime), series.FromStrings("__name__", "up")
		n.alertmanager.status.ConfigErr = errors.New("no route")
		n.retention.status = retention.Status{InForce: config.Retention{Time: config.UnlimitedRetention}, Recorded: true, BareSize: 100, SaveError: "no space", Pending: &retention.Pending{Times: config.RetentionTimes{Raw: days(10)}}}
		n.backup.health = backup.Health{Age: time.Hour, Interval: time.Minute, Backlog: 72 * time.Hour}
		n.monitor().SetPhase(Starting)
	}},
	{"a standalone node that stops", func(n *fakeNode) {
		n.flags.Cluster.Name, n.formerCluster, n.disk.usage.AvailBytes = "", new("prod"), 200<<20
		n.configure("barograph: {retention: {rules: [{match: up, keep: 9d}]}}", nil)
		n.retention.status.InForce.Time = days(2)
		n.parts.strangers = sending(time.Second)
		n.storage.health.ActiveSeries, n.limits.options.ActiveSeries = 95, 100
		n.backup.health = backup.Health{Age: time.Hour, Interval: time.Minute}
		n.monitor().SetPhase(Stopping)
	}},
}

func days(n time.Duration) config.Duration { return config.Duration(n * 24 * time.Hour) }

func misconfigure(n *fakeNode) {
	const user = "barograph:\n  access: {users: [{name: team, token_sha256: ['%x'], roles: [read], %s}]}\n"
	token := sha256.Sum256([]byte("token"))
	require.NoError(n.t, n.disk.MkdirAll("/data", 0o700))
	scopes := access.LoadScopes(n.disk.FS, "/data")
	n.configure(fmt.Sprintf(user, token, "scope: {labels: {team: a}}"), scopes)
	scopes.Set(n.file.Barograph.Access)
	require.NoError(n.t, scopes.Save())
	n.configure(fmt.Sprintf(user, token, "limits: {samples_per_second: 0.5}")+`  notifications: {enabled: false}
receive_relabel_configs: [{regex: pod, action: labeldrop}]
scrape_configs:
- {job_name: pods, kubernetes_sd_configs: [{role: pod}]}
- {job_name: nodes, kubernetes_sd_configs: [{role: node}]}
- {job_name: sharded, relabel_configs: [{source_labels: [__address__], action: hashmod, modulus: 2, target_label: __tmp_hash}]}
alerting: {alertmanagers: [{ec2_sd_configs: [{region: eu}]}]}
`, access.LoadScopes(n.disk.FS, "/data"))

	m := n.monitor()
	m.SetReloadError(errors.New("/etc/b.yml:3: odd\nand odder"))
	m.SetRestartNeeded([]string{"barograph.ha", "barograph.web"})
	m.SetScopesError(errors.New("read-only file system"))
	n.parts.strangers, n.parts.unknown, n.parts.forbidden = sending(refused.RetryTime), sending(refused.RetryTime), sending(refused.RetryTime)
	ending := &x509.Certificate{Subject: pkix.Name{CommonName: "n2"}, NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, 3)}
	noKey := errors.New("no key.") //nolint:revive // The problem must not end with two full stops.
	n.web.status = webconfig.Status{Err: noKey, Pending: "turn TLS on", PlainSender: "10.0.0.9", Chain: trust.Chain{ending}}
	n.retention.status = retention.Status{
		InForce: config.Retention{Time: days(30), Size: 10 * gib}, Recorded: true, SizeReached: true, Malformed: "30x is no duration", ClockProbation: 90 * time.Minute,
		Unconfirmed: config.RetentionConfirmation{Times: config.RetentionTimes{Raw: days(7)}}, AfterRestart: config.Retention{Time: days(60)},
		Pending: &retention.Pending{Times: config.RetentionTimes{Raw: days(10)}, Remaining: time.Hour, Loss: retention.Loss{From: now.AddDate(0, -1, 0), To: now}},
	}
}

func breakStorage(n *fakeNode) {
	n.storage.health = storage.Health{LogFailed: true, Corruptions: 1, Displaced: 1, Unprocessed: 1, Failures: map[string]float64{"seal": 1, "flush": 2}}
	n.parts.missingShards, n.parts.rescueError = "3 of 8 shards", errors.New("no space")
	const snapshot = "/data/snapshots/20270104T040000Z-0123456789abcdef"
	require.NoError(n.t, n.disk.MkdirAll(snapshot+"/rescued", 0o700))
}

func breakWrites(n *fakeNode) {
	p := &n.parts
	p.overloaded, p.refusedConnections, p.colliding = true, 1, series.FromStrings("__name__", "up")
	n.limits.refusals = map[string]float64{"active_series": 1, "body_bytes": 1, "import_bytes": 0, "in_flight_bytes": 1, "new_series_per_second": 1}
	p.rejections = map[string]float64{"bad-line": 1, "too-many-series": 1, "overloaded": 1}
	n.seriesMemory = fakeSeriesMemory{series: limit.Usage{Used: 150, Limit: 100}, labels: limit.Usage{Used: 90, Limit: 100}}
	n.quotas = fakeQuotas{"team": {Series: 17, Limit: 20}, "idle": {Limit: 20}}
	n.gateway = fakeGateway{
		overlaps: 2, refusals: map[string]float64{"max_groups": 1, "max_bytes": 1},
		groups: push.Usage{Key: "max_groups", Used: 100, Limit: 100}, bytes: push.Usage{Key: "max_bytes", Used: 900, Limit: 1000, Ceiling: true},
	}
	p.relabeling, p.starved = relabeling.New(n.file.ReceiveRules()), []string{"a rule reads up, which is dropped", "another"}
	for _, pod := range []string{"a", "b"} {
		p.relabeling.Apply(series.FromStrings("__name__", "m", "pod", pod), &relabeling.Scratch{})
	}
	p.remoteWrite.Destinations = []sender.Status{{ID: "good", State: sender.Sending}, {ID: "central", State: sender.Unusable, Error: "no such file"}}
}

func breakScrapes(n *fakeNode) {
	p := &n.parts
	target := func(host string) *job.Target {
		return &job.Target{Config: &job.Config{JobName: "web"}, URL: "http://" + host + "/metrics", Public: labels.FromStrings("job", "web")}
	}
	p.scrapesDown, p.targets = 2, []scrape.Status{{Target: target("a"), Health: scrape.Down, LastError: "no route"}, {Target: target("b"), Health: scrape.Down}}
	p.duplicates = scrape.Duplicates{Targets: 2, A: target("a"), B: target("b")}
	p.invalid = []*job.InvalidError{{Target: target("c"), Reason: errors.New("no address")}}
	p.fileErrors = []discover.FileError{{Reason: "a.json: odd"}, {Reason: "b.json: odd"}}
	for i := range maxDiscoveryFailures + 2 {
		p.discoveryFailures = append(p.discoveryFailures, discover.Failure{Job: strings.Repeat("j", 20*i), Mechanism: "dns", Reason: "timeout"})
	}
	p.drift = &share.Drift{Node: "n3", Difference: "only n3 has the job db"}
}

func breakNotifications(n *fakeNode) {
	n.parts.unreachable, n.parts.failed, n.parts.unaddressed = []string{"http://b"}, map[string]float64{"http://a": 1, "http://b": 1}, 1
	n.alertmanager.status = alertmanager.Status{
		ConfigErr: errors.New("/etc/alertmanager.yml:2: odd"), HasConfig: true, Differs: true, RefusedAlerts: "too many", Overflow: "silences",
		Backlogs: []alertmanager.Backlog{{Receiver: "team", Integration: "email[0]", Groups: 12}},
	}
	for _, receiver := range []string{"a", "b", "c", "d"} {
		n.alertmanager.status.Failing = append(n.alertmanager.status.Failing, alertmanager.Failure{Receiver: receiver, Integration: "slack[0]", Err: "404"})
	}
}

func breakCluster(n *fakeNode) {
	n.parts.halted, n.parts.lastPass = &consensus.StateError{State: "rules", Index: 7, Err: errors.New("odd")}, 9*24*time.Hour
	n.outbox = fakeOutbox{health: outbox.Health{DroppedBytes: 1}, bytes: map[placement.NodeID]int64{{2}: 10, {3}: 80}}
	others := []gossip.Member{{Name: "n3", GossipAddr: "10.0.0.3:11015"}, {Name: "n4"}}
	n.cluster.faults = gossip.Faults{Address: "advertises a loopback address", WithoutUDP: others, Strangers: others[:1]}
	n.cluster.distrusted = []cluster.Distrust{{Node: "n3", Reason: "unknown authority"}, {Node: "n4"}}
	n.monitor().EndReplay()
	n.monitor().NoteOldPeer("the region us")
}

func breakQueries(n *fakeNode) {
	p := &n.parts
	p.limitHits, p.regionsDown, p.queryLogError = map[string]float64{"max_bytes": 1}, []string{"us", "us (copy)"}, errors.New("no space")
	p.congestion = &querier.Congestion{Waiting: 40, Top: querier.QueryKey{User: "grafana", Dashboard: "plan"}}
	n.omittedDeltas.WithLabelValues("remote_write").Inc()
	n.ruler = fakeRuler{overdue: []rules.Key{{Namespace: "r.yml", Name: "a"}, {Namespace: "r.yml", Name: "b"}}, missed: map[string]float64{"r.yml;a": 1, "r.yml;b": 0}}
}

// Nodes of different releases decode each other's conditions, and gossip drops the last ones. So the fixture has their fields and
// their order for good. Its lines never change; add those of a new condition by hand.
func TestGoldenConditions(t *testing.T) {
	var encoded, listed strings.Builder
	for _, sick := range sickNodes {
		bubble.Test(t, func(t *testing.T) {
			n := newFakeNode(t)
			sick.prepare(n)
			n.conditions(time.Now()) // Some searches only begin with the first check.
			conditions := n.conditions(time.Now().Add(checkInterval))

			fmt.Fprintf(&encoded, "# %s\n", sick.name)
			for i := range conditions {
				c := &conditions[i]
				if c.ID == "config-refused" || c.ID == "alertmanager-config" {
					require.EqualValues(t, os.Getpid(), c.Count)
					c.Count = 4711
				}
				fmt.Fprintf(&encoded, "%s %d %q\n", c.ID, c.Count, c.Text)
			}
			fmt.Fprintf(&listed, "# %s\n%s", sick.name, text(List(reporting(conditions...))))
		})
	}
	require.Equal(t, golden.Fixture(t, "testdata/v1/conditions.txt", encoded.String()), encoded.String())
	golden.Equal(t, "testdata/problems.txt", listed.String())
}
