//go:build !race

package e2e

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/e2e/coveragetest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestCoverageBesidePreviousRelease tests every reader against every cause of missing samples, with a node, a site or a region of the previous release.
func TestCoverageBesidePreviousRelease(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)
	for _, name := range coveragetest.Scenarios() {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // The nodes are nearly idle, so all scenarios share one turn.
			transport := &http.Transport{}
			defer transport.CloseIdleConnections()

			dir := t.TempDir()
			coveragetest.Run(t, name, coveragetest.Options{
				Machines: &localMachines{t: t, dir: dir, previous: previous, byName: map[string]*regionNode{}},
				Client:   &http.Client{Transport: transport},
				Backups:  bucket.Config{URL: filepath.Join(dir, "backups")},
				Patience: 10 * time.Second,
				Mixed:    true,
			})
		})
	}
}

// localMachines implements coveragetest.Machines with processes.
type localMachines struct {
	t        *testing.T
	dir      string
	previous string // the program of the earlier release
	byName   map[string]*regionNode
}

func (m *localMachines) Add(name string) (web, gossip string) {
	host := loopback.Host()
	web, gossip = loopback.At(host), loopback.At(host)
	m.byName[name] = &regionNode{name: name, web: web, args: []string{
		"--cluster.advertise-host=" + host, "--cluster.gossip-address=" + gossip, "--cluster.rpc-address=" + loopback.At(host),
	}}
	return web, gossip
}

func (m *localMachines) Start(p coveragetest.Process) {
	n, path := m.byName[p.Name], filepath.Join(m.dir, p.Name)
	args := append([]string{"serve", "--node.name=" + n.name, "--storage.path=" + path, "--web.listen-address=" + n.web}, p.Flags...)
	if p.Clustered {
		args = append(args, n.args...)
	}
	program := binary
	if p.Old {
		program = m.previous
	}

	cmd := exec.Command(program, args...)
	logTo(m.t, cmd, path+".log")
	require.NoError(m.t, cmd.Start())
	n.process = adopt(m.t, cmd)
}

func (m *localMachines) Stop(name string) { require.Zero(m.t, m.byName[name].terminate()) }

func (m *localMachines) Kill(name string) { m.byName[name].kill() }
