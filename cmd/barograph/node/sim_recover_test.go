package node

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestRaftRecovery(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"bad entry":  {3, 3, (*simulation).recoverFromBadEntries},
		"log gone":   {3, 3, (*simulation).recoverWithoutLog},
		"stale log":  {3, 3, (*simulation).recoverFromStaleLog},
		"standalone": {1, 1, (*simulation).recoverStandalone},
	})
}

// commitBadEntry commits a command that the state can't read, and gives the nodes time to fail on it.
func (m *simulation) commitBadEntry(state string) {
	ctx, cancel := context.WithTimeout(m.t.Context(), 10*time.Second)
	defer cancel()
	_, err := (*m.nodes[0].running().node.versioned.Load()).Propose(ctx, state, []byte(`{"version":99}`))
	require.ErrorIs(m.t, err, consensus.ErrLost)
	time.Sleep(30 * time.Second)
}

// requestRecovery confirms a recovery on the node that has the longest log, and returns that node and its response.
func (m *simulation) requestRecovery(parameters string) (*simNode, string) {
	for _, n := range m.nodes {
		w := n.running().do(m.t.Context(), http.MethodPost, "/api/v1/cluster/recover?"+parameters, nil)
		if strings.Contains(w.Body.String(), "run the recovery there") {
			continue
		}
		require.Contains(m.t, w.Body.String(), "It would keep all samples.")
		return n, m.clusterCommand(n, "recover?confirm=true&"+parameters, http.StatusOK)
	}
	m.t.Fatal("each node refers to another one")
	return nil, ""
}

// requireDeletionWorks writes samples and deletes them all. Nodes skip a deletion whose number they have seen before.
func (m *simulation) requireDeletionWorks() {
	m.put(m.nodes[0], time.Now(), 1)
	time.Sleep(time.Second)
	m.admin(m.nodes[0], "delete_series?match[]=some")
	time.Sleep(time.Second)
	m.expect("a deletion", 0, m.nodes...)
}

func (m *simulation) recoverFromBadEntries() {
	m.startReady()
	first := m.nodes[0]
	m.setRule("kept", 1)
	m.requireDeletionWorks()
	m.clusterCommand(first, "recover?confirm=true&reset_state=rules", http.StatusUnprocessableEntity)

	for _, state := range []string{"deletions", "deleted"} {
		m.commitBadEntry(state)
		for written := 1; written <= 2; written++ {
			m.put(first, time.Now(), 1)
			time.Sleep(time.Second)
			m.expect("a bad entry", written*someSeries, m.nodes...)
			for _, n := range m.nodes {
				require.Contains(m.t, m.problemsOf(n), "recover --reset-state="+state)
				require.True(m.t, m.passesProbe(n))
			}
			m.stopEach()
			m.startServing(m.nodes...)
			time.Sleep(15 * time.Second)
		}

		for _, wrong := range []string{"", "rules", "placement"} {
			m.clusterCommand(first, "recover?confirm=true&reset_state="+wrong, http.StatusUnprocessableEntity)
		}
		chosen, said := m.requestRecovery("reset_state=" + state)
		require.Contains(m.t, said, "Repeat those")

		others := map[*simNode]*process{}
		m.stop(chosen)
		for _, n := range m.nodes {
			if n != chosen {
				others[n] = n.take()
			}
		}
		m.start(chosen)
		for n, p := range others {
			require.ErrorIs(m.t, <-p.done, consensus.ErrOutdated)
			m.net.Kill(n.name)
		}
		m.startReady()

		m.expect("the recovery", 2*someSeries, m.nodes...)
		m.requireDeletionWorks()
		time.Sleep(2 * time.Minute)
		m.requireWritten(map[string]int{"kept": 1})
		require.NotContains(m.t, m.problemsOf(first), "raft-state-failed")
	}
}

func (m *simulation) recoverWithoutLog() {
	m.startReady()
	m.requireDeletionWorks()
	for range 2 {
		m.put(m.nodes[0], time.Now(), 1)
		m.stopEach()
		for _, n := range m.nodes {
			require.NoError(m.t, n.mem.RemoveAll(filepath.Join(n.cfg.Storage.Path, "raft")))
		}
		m.startServing(m.nodes...)
		time.Sleep(15 * time.Second)
		require.Contains(m.t, m.problemsOf(m.nodes[0]), "has lost its raft/ directory")

		chosen, said := m.requestRecovery("")
		require.Contains(m.t, said, "Rule groups of the API")
		m.stop(chosen)
		m.startReady()

		m.expect("the recovery", someSeries, m.nodes...)
		m.requireDeletionWorks()
		m.setRule("anew", 2)
		time.Sleep(time.Minute)
		m.requireWritten(map[string]int{"anew": 2})
		require.True(m.t, upgradeOf(chosen).Finalized)
	}
}

func (m *simulation) recoverStandalone() {
	n := m.standaloneNode()
	m.startServing(n)
	m.clusterCommand(n, "recover?confirm=true&reset_state=rules", http.StatusUnprocessableEntity)
	m.commitBadEntry("rules")
	m.stop(n)
	m.startServing(n)
	m.put(n, time.Now(), 1)
	time.Sleep(time.Second)
	require.Contains(m.t, m.problemsOf(n), "recover --reset-state=rules")

	m.requestRecovery("reset_state=rules")
	m.stop(n)
	m.startServing(n)
	m.setRule("anew", 2)
	time.Sleep(time.Minute)
	m.requireWritten(map[string]int{"anew": 2})
	m.expect("the recovery", someSeries, n)
}

// The only log that is left lacks a rule group. Losing that is the operator's decision.
func (m *simulation) recoverFromStaleLog() {
	m.startReady()
	m.setRule("kept", 1)
	time.Sleep(time.Second)
	all, stale := m.nodes, m.nodes[2]
	m.stop(stale)
	m.nodes = all[:2]
	time.Sleep(15 * time.Second)
	m.setRule("missed", 2)
	m.stopEach()
	for _, n := range m.nodes {
		require.NoError(m.t, n.mem.RemoveAll(filepath.Join(n.cfg.Storage.Path, "raft")))
	}

	m.nodes = all
	m.startServing(all...)
	time.Sleep(time.Minute)
	require.Contains(m.t, m.clusterCommand(stale, "recover", http.StatusUnprocessableEntity), "committed without this node are lost")
	chosen, _ := m.requestRecovery("")
	require.Same(m.t, stale, chosen)
	m.stop(chosen)
	m.startReady()
	require.Contains(m.t, m.bodyOf(all[0], "/config/v1/rules"), "kept")
}
