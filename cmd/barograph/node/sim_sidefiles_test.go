package node

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// previousSideFiles decodes the files in which the previous release refuses unknown fields, as that release does. Never add a field
// here: write it only once the upgrade is finalized.
var previousSideFiles = map[string]func(text []byte) error{
	"doubts.json": decodeAs[struct {
		Version   upToVersion2
		At, Epoch int64
		Nodes     map[string]struct {
			Trusted int64
			Gone    bool
		}
		Lost []struct{ From, To int64 }
	}],
	"repair.json": withOptionalChecksum(decodeAs[struct {
		Version onlyVersion1
		Gaps    []struct {
			From, To int64
			Forgot   bool
			Parts    []string
		}
		Compared []struct{ First, Last, At int64 }
	}]),
	"spread.json": decodeAs[struct {
		Version onlyVersion1
		Region  string
		Epoch   uint64
		Shards  []byte
	}],
	"horizon": withOptionalChecksum(decodeAs[struct {
		Version                          onlyVersion1
		Before, Unrecorded, Acknowledged int64
		Copied                           struct {
			Shards []byte
			Before int64
		}
		Loss struct {
			Shards        []byte
			Before, Epoch int64
		}
	}]),
	"role.json": decodeAs[struct {
		Version                onlyVersion1
		Number, Term           uint64
		Promoted, Until, First int64
		Drill, HandingOver     bool
	}],
	"retention": decodeCheckedAs[struct {
		Times, Size, Cluster string
		Pending              struct {
			Times  string
			Waited int64
		}
		Overridden map[string]string
	}],
	"scopes": decodeCheckedAs[map[string]struct {
		Labels      map[string]string
		Match       string
		Tenants     []string
		TenantLabel string `json:"tenant_label"`
	}],
	"alertmanager-config": decodeCheckedAs[struct {
		Dir, Text string
		Templates []struct{ Path, Text string }
	}],
	"fill.json": withOptionalChecksum(decodeAs[struct {
		Version  onlyVersion1
		Replicas []struct{ Shard, Since uint64 }
		Before   int64
		Lost     []struct{ From, To int64 }
		Within   struct{ Mint, Prefix int64 }
	}]),
	"addresses": decodeCheckedAs[struct {
		AdvertiseHost string `json:"advertise_host"`
		Nodes         map[string]struct{ Gossip, RPC netip.AddrPort }
	}],
	"alarms": decodeCheckedAs[[]struct {
		Name, ID, Node, Receiver, Integration string
		GroupLabels                           map[string]string
		Alert                                 struct {
			Owner, Rule, GeneratorURL          string
			Labels, Annotations, Before        map[string]string
			StartsAt, EndsAt, Since, UpdatedAt int64
			Resolved                           bool
		}
	}],
	"clock-jump": decodeCheckedAs[struct{ Reached, Claimed, Age int64 }],
	"deletions": decodeCheckedAs[[]struct {
		Number     uint64
		Mint, Maxt int64
		What       json.RawMessage
	}],
	"latest-loss": decodeCheckedAs[struct {
		Noticed  int64
		Reported struct{ Before, Shards int64 }
	}],
	"stamps": decodeCheckedAs[struct {
		Incarnation int64
		Restoring   bool
		Stamps      map[string]struct {
			Incarnation int64
			Life, Count uint64
			Hinted      []string
		}
	}],
	"membership": decodeCheckedAs[struct {
		Cluster               string
		CertFile              string `json:"tls_cert_file"`
		KeyFile               string `json:"tls_key_file"`
		CAFile                string `json:"tls_ca_file"`
		ServerName            string `json:"tls_server_name"`
		Detached, Unconfirmed bool
	}],
	"rescue":   decodeCheckedAs[struct{ Loss uint64 }],
	"coverage": decodeCheckedAs[struct{ Cluster, Replica json.RawMessage }],
}

func decodeAs[T any](text []byte) error        { return durable.Decode(text, new(T)) }
func decodeCheckedAs[T any](text []byte) error { return durable.DecodeChecked(text, 1, new(T)) }

// withOptionalChecksum returns a decoder that also accepts the record as the data of a file with a checksum, in version 2.
func withOptionalChecksum(decode func(text []byte) error) func(text []byte) error {
	return func(text []byte) error {
		var record json.RawMessage
		if err := durable.DecodeMaybeChecked(text, 2, &record); err != nil {
			return err
		}
		return decode(record)
	}
}

type (
	onlyVersion1 struct{}
	upToVersion2 struct{}
)

func (*onlyVersion1) UnmarshalJSON(text []byte) error { return checkFileVersion(text, "1") }
func (*upToVersion2) UnmarshalJSON(text []byte) error { return checkFileVersion(text, "1", "2") }

func checkFileVersion(text []byte, known ...string) error {
	if !slices.Contains(known, string(text)) {
		return fmt.Errorf("unknown version %s", text)
	}
	return nil
}

// sideFileGuard is the disk of every simulated node. It checks each version of a side file, since a rollback may come at any moment.
type sideFileGuard struct {
	vfs.FS
	fleet *fleet
	node  *Node // set before it runs
}

func (g *sideFileGuard) Rename(from, to string) error {
	const maxBytes = 16 << 20
	name := g.PathBase(to)
	if decode := previousSideFiles[name]; decode != nil {
		text, err := durable.Read(g.FS, from, maxBytes)
		if err != nil {
			return err
		}
		if err := decode(text); err != nil && !g.node.gate(protocol.Current)() {
			g.fleet.fail("the upgrade is not finalized, but the previous release can't read %s: %v: %s", to, err, text)
		}
		g.fleet.sideFiles.Store(name, true)
	}
	return g.FS.Rename(from, to)
}

func TestSideFilesStayReadable(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"every file":   {4, 3, (*simulation).writeEverySideFile},
		"after a loss": {3, 1, (*simulation).writeSideFilesOfLoss},
	})
}

// writeEverySideFile gives sideFileGuard each file to check, during an upgrade.
func (m *simulation) writeEverySideFile() {
	for i, n := range m.nodes {
		n.cfg.Cluster.Zone = fmt.Sprint("z", i%3)
		n.cfg.Cluster.Shards = monthShards
	}
	m.restartAs(protocol.Oldest, 0)
	m.fillTwoDays()
	m.stopEach()
	m.sideFiles.Clear()
	drained := m.nodes[3] // An unchanged membership would not be written again.
	require.NoError(m.t, drained.mem.Remove(filepath.Join(drained.cfg.Storage.Path, "membership")))

	hook := m.newWebhook()
	defer hook.close()
	hook.configure(m.nodes...)
	settings := "follow: {urls: ['http://other:11013'], start_as: primary}, " + monthAccess()
	for _, n := range m.nodes {
		m.configure(n, "retention: {time: 1y}, "+settings)
	}
	m.restartAs(protocol.Current, 7*time.Hour) // Repair is due again.
	m.clusterCommand(m.nodes[0], "drain?node="+drained.name, http.StatusOK)
	time.Sleep(overNotice)
	m.startReady()

	limited := m.nodes[1]
	m.stop(limited)
	m.limitToOneByte(limited)
	m.configure(limited, "retention: {time: 1y, size: 1B}, "+settings) // Without its users, it would refuse all requests.
	m.startUntilDayIsDropped(limited, func() {})
	m.writeSideFilesOfFaults()

	// This file is on the real disk.
	const savedRoutes = "alertmanager-config"
	text, err := os.ReadFile(filepath.Join(m.nodes[0].cfg.Storage.Path, savedRoutes))
	require.NoError(m.t, err)
	require.NoError(m.t, previousSideFiles[savedRoutes](text))
	m.sideFiles.Store(savedRoutes, true)

	names := slices.Sorted(maps.Keys(previousSideFiles))
	m.requireWrittenDuringTrial(slices.DeleteFunc(names, func(name string) bool { return slices.Contains(sideFilesOfLoss, name) }))
}

// sideFilesOfLoss are left to a cluster without replicas, which can lose samples.
var sideFilesOfLoss = []string{"rescue", "coverage"}

// writeSideFilesOfLoss removes the only replica of some shards during an upgrade, and takes a snapshot that lacks them.
func (m *simulation) writeSideFilesOfLoss() {
	m.restartAs(protocol.Oldest, 0)
	m.fillTwoDays()
	m.restartAs(protocol.Current, 0)

	m.stop(m.nodes[2])
	m.nodes = m.nodes[:2]
	time.Sleep(overNotice)
	m.clusterCommand(m.nodes[0], "remove?force=true&node=n2", http.StatusOK)
	time.Sleep(overNotice)
	require.NoError(m.t, m.nodes[0].request(http.MethodPost, "/api/v1/admin/tsdb/snapshot", "", nil))

	m.requireWrittenDuringTrial(sideFilesOfLoss)
}

// requireWrittenDuringTrial waits until sideFileGuard has checked each of these files.
func (m *simulation) requireWrittenDuringTrial(names []string) {
	for _, name := range names {
		written := func() bool {
			_, ok := m.sideFiles.Load(name)
			return ok
		}
		require.True(m.t, m.eventually(procedureTimeout, written), "no node has written %s", name)
	}
	require.False(m.t, upgradeOf(m.nodes[0]).Finalized)
}

// writeSideFilesOfFaults causes a deletion, a loss that no replica can repair, an alarm and a jump of the clock.
func (m *simulation) writeSideFilesOfFaults() {
	m.admin(m.nodes[0], "delete_series?match[]=none")

	m.stopEach()
	for _, n := range m.nodes {
		require.NoError(m.t, deleteWAL(n, nil))
		n.cfg.clock = func() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) }
	}
	m.startServing(m.nodes...)
	time.Sleep(2 * time.Minute)

	// A single node has no quorum, and sends an alarm for that.
	for _, n := range m.nodes[1:] {
		m.stop(n)
	}
	time.Sleep(5 * time.Minute)

	// A node ignores a jump for as long as its time is confirmed.
	m.nodes[0].running().node.clock.Release()
	m.nodes[0].clockOffset.Store(int64(30 * oneDay))
}
