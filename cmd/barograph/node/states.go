package node

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/querier/usage"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// states are the replicated states that a standalone node has, too. Those of member exist only in a cluster.
type states struct {
	rules     *ledger.State
	standby   *standby.State  // how far this cluster has replicated its region
	deletions *feed.Deletions // for the standbys and backups of this cluster
	backup    *backup.State   // how far this cluster is backed up
	// remoteWrite has what is still to be sent to each destination.
	remoteWrite *sender.Progress
	alerting    *state.State // of the built-in Alertmanager
	retention   *retentionrules.State
	usage       *usage.State
	merge       *merge.State
}

func newStates() states {
	return states{
		rules: ledger.New(), standby: standby.NewState(), deletions: &feed.Deletions{}, backup: backup.NewState(), remoteWrite: sender.NewProgress(),
		alerting: state.New(), retention: retentionrules.NewState(), usage: &usage.State{}, merge: &merge.State{},
	}
}

func (s states) byName() map[string]consensus.State {
	return map[string]consensus.State{
		ledger.Name: s.rules, standby.StateName: s.standby, feed.DeletionsName: s.deletions, backup.StateName: s.backup,
		sender.StateName: s.remoteWrite, state.Name: s.alerting, retentionrules.StateName: s.retention, usage.StateName: s.usage,
		merge.StateName: s.merge,
	}
}

// standaloneDir is the directory with the states of a standalone node.
const standaloneDir = "rules"

func (n *Node) standalonePath() string { return n.cfg.disk.PathJoin(n.cfg.Storage.Path, standaloneDir) }

// ranStandalone reports whether the data directory has the states of a standalone node.
func (n *Node) ranStandalone() bool {
	_, err := n.cfg.disk.Stat(n.standalonePath())
	return err == nil
}

// hadRulesFile exists while the data directory must have standaloneDir, whose loss nothing else would show.
const hadRulesFile = "had-rules"

func (n *Node) hadRulesPath() string { return n.cfg.disk.PathJoin(n.cfg.Storage.Path, hadRulesFile) }

// checkStandaloneStates returns an error if the states of a standalone node have been deleted.
func (n *Node) checkStandaloneStates() error {
	fs := n.cfg.disk
	exists := func(path ...string) bool {
		_, err := fs.Stat(fs.PathJoin(path...))
		return !errors.Is(err, os.ErrNotExist)
	}

	// If only one of these is missing, opening them fails.
	hasStates := exists(n.standalonePath(), "store") || exists(n.standalonePath(), "witness")
	if hasStates || !exists(n.hadRulesPath()) {
		return nil
	}

	// Release 0.8.0 leaves the file behind when the node joins a cluster.
	if n.cfg.Cluster.Name != "" && exists(n.cfg.Storage.Path, "raft") {
		return fs.Remove(n.hadRulesPath())
	}
	return fmt.Errorf("%s is missing or empty: it had the rule groups of the API, alerts, silences, and the progress of remote write and backups. "+
		"Put it back, or delete %s to start without them", n.standalonePath(), n.hadRulesPath())
}

// recordStandaloneStates creates hadRulesFile.
func (n *Node) recordStandaloneStates() {
	if _, err := n.cfg.disk.Stat(n.hadRulesPath()); err == nil {
		return
	}
	if err := durable.Replace(n.cfg.disk, n.hadRulesPath(), nil); err != nil { // The disk may be full.
		n.logger.Warn("Could not record that this node has rules and alerts; the next start tries again", "err", err)
	}
}

// openStandalone restores the states of a standalone node.
func (n *Node) openStandalone(id placement.NodeID, s states, version uint8, reg prometheus.Registerer, paused *atomic.Bool) (*peers.Standalone, error) {
	standalone, err := peers.OpenStandalone(peers.StandaloneOptions{
		ID: id, Name: n.cfg.Name, Dir: n.standalonePath(), FS: n.cfg.disk, States: s.byName(), MaxCommandBytes: ruler.MaxCommand,
		Version: version, Logger: n.logger, Registerer: reg, Paused: paused,
	})
	if err != nil {
		return nil, fmt.Errorf("the node's rules and alerts in %s (without that folder and the file %s, rule files begin anew and rules of the API are gone): %w",
			n.standalonePath(), hadRulesFile, err)
	}
	return standalone, nil
}

// formerStates returns the states from when the node was standalone, or nil if there are none.
func (n *Node) formerStates(id placement.NodeID) (*states, error) {
	names, err := n.cfg.disk.List(n.standalonePath())
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		if name != "store" && name != "witness" && !strings.HasPrefix(name, ".") {
			return nil, fmt.Errorf("a node deletes %s when it joins a cluster, but %q in there is not Barograph's. Check --storage.path, or move that away",
				n.standalonePath(), name)
		}
	}

	s := newStates()
	standalone, err := n.openStandalone(id, s, 0, nil, nil)
	if err != nil {
		return nil, err
	}
	if failure := standalone.Group().Halted(); failure != nil {
		return nil, errors.Join(fmt.Errorf("recover this node before it joins a cluster: %w", failure), standalone.Close())
	}
	return &s, standalone.Close()
}

// removeStandalone deletes the states from when the node was standalone. It renames the directory first, so that a partly
// deleted one is never opened.
func (n *Node) removeStandalone() error {
	fs, gone := n.cfg.disk, n.standalonePath()+".gone"
	if err := fs.RemoveAll(gone); err != nil {
		return err
	}
	if err := fs.Remove(n.hadRulesPath()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := fs.Rename(n.standalonePath(), gone); err != nil {
		return err
	}
	return fs.RemoveAll(gone)
}
