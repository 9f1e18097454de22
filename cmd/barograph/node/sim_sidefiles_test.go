package node

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/durable"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// sideFiles050 decodes the files in which release 0.5.0 refuses unknown fields, as that release does. Never add a field here:
// write it only once the upgrade is finalized.
var sideFiles050 = map[string]func(text []byte) error{
	"doubts.json": decodeAs[struct {
		Version   upToVersion2
		At, Epoch int64
		Nodes     map[string]struct {
			Trusted int64
			Gone    bool
		}
		Lost []struct{ From, To int64 }
	}],
	"fill.json": decodeAs[struct {
		Version  onlyVersion1
		Replicas []struct{ Shard, Since uint64 }
		Before   int64
		Lost     []struct{ From, To int64 }
	}],
	"repair.json": decodeAs[struct {
		Version onlyVersion1
		Gaps    []struct {
			From, To int64
			Forgot   bool
			Parts    []string
		}
		Compared []struct{ First, Last, At int64 }
	}],
	"spread.json": decodeAs[struct {
		Version onlyVersion1
		Region  string
		Epoch   uint64
		Shards  []byte
	}],
	"horizon": decodeAs[struct {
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
	}],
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
}

func decodeAs[T any](text []byte) error        { return durable.Decode(text, new(T)) }
func decodeCheckedAs[T any](text []byte) error { return durable.DecodeChecked(text, 1, new(T)) }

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
	if decode := sideFiles050[name]; decode != nil {
		text, err := durable.Read(g.FS, from, maxBytes)
		if err != nil {
			return err
		}
		if err := decode(text); err != nil && !g.node.gate(protocol.Release060)() {
			g.fleet.fail("the upgrade is not finalized, but 0.5.0 can't read %s: %v: %s", to, err, text)
		}
		g.fleet.sideFiles.Store(name, true)
	}
	return g.FS.Rename(from, to)
}

func TestSideFilesStayReadable(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{"on trial": {4, 3, (*simulation).writeEverySideFile}})
}

// writeEverySideFile gives sideFileGuard each of its files to check.
func (m *simulation) writeEverySideFile() {
	for i, n := range m.nodes {
		n.cfg.Cluster.Zone = fmt.Sprint("z", i%3)
		n.cfg.Cluster.Shards = monthShards
	}
	m.restartAs(protocol.Release050, 0)
	m.fillTwoDays()
	m.stopEach()
	m.sideFiles.Clear()

	hook := m.newWebhook()
	defer hook.close()
	hook.configure(m.nodes...)
	for _, n := range m.nodes {
		m.configure(n, "retention: {time: 1y}, follow: {urls: ['http://other:11013'], start_as: primary}, "+monthAccess())
	}
	m.restartAs(protocol.Current, 7*time.Hour) // Repair is due again.
	m.clusterCommand(m.nodes[0], "drain?node=n3", http.StatusOK)
	time.Sleep(overNotice)
	m.startReady()
	m.dropOldDay(m.nodes[1], func() {})

	// This file is on the real disk.
	const savedRoutes = "alertmanager-config"
	text, err := os.ReadFile(filepath.Join(m.nodes[0].cfg.Storage.Path, savedRoutes))
	require.NoError(m.t, err)
	require.NoError(m.t, sideFiles050[savedRoutes](text))
	m.sideFiles.Store(savedRoutes, true)

	for _, name := range slices.Sorted(maps.Keys(sideFiles050)) {
		written := func() bool {
			_, ok := m.sideFiles.Load(name)
			return ok
		}
		require.True(m.t, m.eventually(procedureTimeout, written), "no node has written %s", name)
	}
	require.False(m.t, upgradeOf(m.nodes[0]).Finalized)
}
