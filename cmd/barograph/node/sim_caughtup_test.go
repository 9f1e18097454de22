package node

import (
	"context"
	"flag"
	"net/http"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simProbe = flag.Bool("sim.probe", false, "run the simulation of the Kubernetes example's startup probe in this process, and print its history")

// probeHold is how long the cluster waits for a node before it counts as lost.
const probeHold = 2 * time.Minute

// The startup probe of the Kubernetes example passes on a new cluster, holds a rolling update back until the replaced pod
// has caught up, and lets two of three pods start without the third.
func TestStartupProbe(t *testing.T) {
	testenv.NoRace(t)
	if !*simProbe {
		t.Parallel()
		apart(t, "TestStartupProbe", simLimit, "-sim.probe")
		return
	}
	manifest, err := os.ReadFile("../../../docs/examples/kubernetes/statefulset.yaml")
	require.NoError(t, err)
	path := regexp.MustCompile(`(?s)startupProbe:.*?path: (\S+)`).FindSubmatch(manifest)
	require.NotNil(t, path)
	bubble.Test(t, func(t *testing.T) {
		s := newScenario(t, 3, 3)
		for _, n := range s.nodes {
			n.cfg.Cluster.HoldTime = config.Duration(probeHold)
		}
		s.run(func(m *simulation) { m.probeStarts(string(path[1])) })
	})
}

func (m *simulation) probeStarts(path string) {
	answers := func(n *simNode, path string) bool {
		return n.running().do(context.Background(), http.MethodGet, path, nil).Code == http.StatusOK
	}
	await := func(n *simNode, limit time.Duration) {
		began := time.Now()
		for !answers(n, path) {
			if time.Since(began) > limit {
				m.fail("%s does not pass the startup probe", n.name)
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
		m.note("%s passes the startup probe after %s", n.name, time.Since(began))
	}
	hasHints := func(from, to *simNode) bool {
		id := to.running().node.cluster().Self()
		for _, g := range from.running().node.cluster().Gaps() {
			if g.Node == id && g.By != id {
				return true
			}
		}
		return false
	}
	a, b, c := m.nodes[0], m.nodes[1], m.nodes[2]
	for _, n := range m.nodes {
		await(n, time.Minute)
	}

	// A rolling update. The last pod comes back with an empty volume.
	for i, n := range m.nodes {
		other := m.nodes[(i+1)%len(m.nodes)]
		m.stop(n)
		time.Sleep(2 * time.Second)
		m.put(other, time.Now(), 1)
		if n == c {
			require.NoError(m.t, n.mem.RemoveAll(n.cfg.Storage.Path))
			require.NoError(m.t, n.mem.MkdirAll(n.cfg.Storage.Path, 0o700))
			syncAbove(m.t, n.mem, n.cfg.Storage.Path)
		}
		m.start(n)
		await(n, 5*time.Minute)
		if !answers(n, "/-/ready?whole=true") || hasHints(other, n) {
			m.fail("%s passes the startup probe, but lacks samples", n.name)
		}
	}

	// One pod is lost, and the others start again. One of them has missed a write.
	m.stop(b)
	time.Sleep(2 * time.Second)
	m.put(a, time.Now(), 2)
	m.kill(m.faults, 100, a, c)
	m.startAll([]*simNode{a, b})
	await(a, time.Minute)
	await(b, time.Minute)
	if answers(a, "/-/ready?whole=true") {
		m.fail("%s says that another node may be stopped", a.name)
	}
	keys := m.put(b, time.Now(), 3)
	m.expect("a start without the third node", (len(m.nodes)+2)*len(keys), a, b)

	// The same once the cluster has given the third up.
	time.Sleep(probeHold + 10*time.Second)
	m.stop(a)
	m.start(a)
	await(a, time.Minute)
	m.put(a, time.Now(), 4)
}
