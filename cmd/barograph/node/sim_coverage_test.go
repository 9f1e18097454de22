package node

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/e2e/coveragetest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestCoverage tests every reader against every cause of missing samples.
func TestCoverage(t *testing.T) {
	testenv.NoRace(t)
	operations := map[string]operation{}
	for _, name := range coveragetest.Scenarios() {
		operations[name] = operation{play: func(m *simulation) {
			transport := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				return m.net.Host("client").Dial(ctx, address)
			}}
			defer transport.CloseIdleConnections()

			machines := &simMachines{simulation: m, byName: map[string]*simNode{}, backups: vfs.NewMem()}
			coveragetest.Run(m.t, name, coveragetest.Options{
				Machines: machines, Client: &http.Client{Transport: transport},
				Backups: bucket.Config{URL: "/backup", FS: machines.backups}, Patience: 30 * time.Second,
			})
		}}
	}
	runOperations(t, operations)
}

// simMachines implements coveragetest.Machines.
type simMachines struct {
	*simulation
	byName  map[string]*simNode
	backups vfs.FS
}

func (m *simMachines) Add(name string) (web, gossip string) {
	n := newSimNode(m.t, name, filepath.Join(m.t.TempDir(), "unused.yml"))
	n.cfg.backupDisk = m.backups
	m.nodes, m.byName[name] = append(m.nodes, n), n

	host := m.net.Host(name).IP().String()
	return net.JoinHostPort(host, "11013"), net.JoinHostPort(host, "11015")
}

func (m *simMachines) Start(p coveragetest.Process) {
	n := m.byName[p.Name]
	args := []string{"serve", "--node.name=" + n.name, "--storage.path=" + n.cfg.Storage.Path}
	if p.Clustered {
		args = append(args, "--cluster.advertise-host="+m.net.Host(n.name).IP().String())
	}

	app := kingpin.New("barograph", "")
	n.cfg.Flags = config.Flags{}
	n.cfg.Register(app.Command("serve", ""))
	_, err := app.Parse(append(args, p.Flags...))
	require.NoError(m.t, err)
	m.start(n)
}

func (m *simMachines) Stop(name string) { m.stop(m.byName[name]) }

func (m *simMachines) Kill(name string) { m.kill(m.faults, 100, m.byName[name]) }
