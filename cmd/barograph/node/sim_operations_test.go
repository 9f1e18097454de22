package node

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// operation is a scenario that starts its nodes itself.
type operation struct {
	nodes, factor int
	play          func(*simulation)
}

// runOperations runs each scenario in a process of its own, or the one that -sim.scenario names.
func runOperations(t *testing.T, operations map[string]operation) {
	runOperationsWithin(t, simLimit, operations)
}

// runOperationsWithin is runOperations with another limit on the time of each scenario.
func runOperationsWithin(t *testing.T, limit time.Duration, operations map[string]operation) {
	if *simScenario != "" {
		o := operations[*simScenario]
		bubble.Test(t, func(t *testing.T) {
			m := newScenario(t, o.nodes, o.factor)
			defer m.report()
			defer m.end()
			o.play(m.simulation)
		})
		return
	}
	test := t.Name()
	for name := range operations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			apart(t, test, limit, "-sim.scenario="+name)
		})
	}
}

// startServing starts the nodes that are stopped, and waits until they are ready.
func (m *simulation) startServing(nodes ...*simNode) {
	m.t.Helper()
	m.startAll(nodes)
	for _, n := range nodes {
		require.True(m.t, m.eventually(2*time.Minute, n.running().node.Ready), "%s is not ready", n.name)
	}
}

// runUntilExit runs a node that is stopped, and returns why it has exited, or nil if it has run for a minute.
func (m *simulation) runUntilExit(n *simNode) error {
	cfg := n.cfg
	cfg.disk = n.disk()
	cfg.simulateOn(m.net.Host(n.name))
	node, err := New(cfg)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(m.t.Context())
	defer cancel()
	defer time.AfterFunc(time.Minute, cancel).Stop()
	return node.Run(ctx)
}

func (m *simulation) stopEach() {
	for _, n := range m.nodes {
		m.stop(n)
	}
}

// standaloneNode takes the first node out of the cluster, before it has started.
func (m *simulation) standaloneNode() *simNode {
	m.nodes[0].cfg.Cluster = config.ClusterFlags{}
	return m.nodes[0]
}

// bodyOf returns the body of the response to a GET request.
func (m *simulation) bodyOf(n *simNode, path string) string {
	return n.running().do(m.t.Context(), http.MethodGet, path, nil).Body.String()
}

func (m *simulation) problemsOf(n *simNode) string { return m.bodyOf(n, "/api/v1/status/problems") }

// clusterCommand posts to /api/v1/cluster/, requires a status, and returns the body.
func (m *simulation) clusterCommand(n *simNode, command string, status int) string {
	m.t.Helper()
	w := n.running().do(m.t.Context(), http.MethodPost, "/api/v1/cluster/"+command, nil)
	require.Equal(m.t, status, w.Code, "%s: %s", command, w.Body)
	return w.Body.String()
}
