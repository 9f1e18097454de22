package coveragetest

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/coverage"
)

var scenarios = [...]struct {
	name  string
	cause coverage.Cause
	// begin starts the nodes, and brings the cause about. end is nil if the cause stays.
	begin func(*world) (end func())
}{
	{"healthy", "", (*world).healthy},
	{"unreachable", "unreachable", (*world).killOnlyReplica},
	{"isolated", "isolated", (*world).killMostVoters},
	{"lost", "lost", (*world).removeOnlyReplica},
	{"dropped", "dropped", (*world).limitOnlyReplica},
	{"on a down node", "on_down_node", (*world).killWholeReplica},
	{"copying", "copying", (*world).startEmptySite},
	{"region down", "region_down", (*world).killRegion},
}

func (w *world) healthy() func() {
	w.startSharded()
	return nil
}

func (w *world) killOnlyReplica() func() {
	return w.kill(w.startSharded())
}

func (w *world) killMostVoters() func() {
	// A hold time that is this short makes the node isolated sooner.
	second, last := w.startReplicated("--cluster.hold-time=15s")

	// Loading a rule needs a leader.
	w.loadRule()
	r := reading{world: w, node: w.home, patience: timeout}
	w.await("the rule is evaluated", func() error { return expect(whole, r.rule()) })
	return w.kill(second, last)
}

func (w *world) removeOnlyReplica() func() {
	peer := w.startSharded()
	w.kill(peer)
	w.await("the node is known to be down", func() error {
		status, err := w.status(w.home)
		isAlive := func(n cluster.NodeStatus) bool { return n.Name == peer.Name && n.Health == "alive" }
		if slices.ContainsFunc(status.Nodes, isAlive) {
			return fmt.Errorf("%s is alive", peer.Name)
		}
		return err
	})
	w.post(w.home, "/api/v1/cluster/remove?force=true&node="+peer.Name, "")

	// The loss outlives the replacement of the node.
	spare := w.newMember("spare", "--cluster.replication-factor=1", "--cluster.join="+w.home.gossip)
	w.members = []*node{w.home, spare}
	w.start(spare)
	w.settle()
	return nil
}

func (w *world) limitOnlyReplica() func() {
	w.dropOldDay(w.startSharded())
	return nil
}

func (w *world) killWholeReplica() func() {
	second, last := w.startReplicated()
	w.dropOldDay(w.home, second)
	return w.kill(last)
}

// dropOldDay restarts nodes with a size limit, under which they keep only their newest part.
func (w *world) dropOldDay(nodes ...*node) {
	for _, n := range nodes {
		w.post(n, "/api/v1/admin/storage/seal", "")
		w.stop(n)
		n.Flags = append(n.Flags, "--storage.retention-size=1B", "--storage.retention-confirm=1B")
		w.start(n)
		w.settle()
	}

	for _, n := range nodes {
		w.await(n.Name+" drops the old day", func() error {
			var data struct{ Blocks []struct{ MinTime int64 } }
			err := w.send(http.MethodGet, n.url+"/api/v1/status/tsdb/blocks", "").decode(&data)
			for _, part := range data.Blocks {
				if part.MinTime <= w.old.UnixMilli() {
					return fmt.Errorf("a part begins at %d", part.MinTime)
				}
			}
			return err
		})
	}
}

// startEmptySite starts a primary without data while the secondary is down, so that its copy lasts until the secondary returns.
func (w *world) startEmptySite() func() {
	w.home = w.newNode("primary", homeRegion)
	w.members = []*node{w.home}
	other := w.newNode("secondary", homeRegion)
	other.Old = w.opts.Mixed

	w.configure(other, fmt.Sprintf("follow: {mode: active, urls: [%q]}", w.home.url))
	w.start(other)
	w.fill(other)
	end := w.kill(other)

	w.configure(w.home, fmt.Sprintf("follow: {mode: active, start_as: primary, urls: [%q]}", other.url))
	w.start(w.home)

	if w.opts.Mixed { // The copy takes minutes of real time.
		return nil
	}
	return end
}

func (w *world) killRegion() func() {
	w.global = true
	w.home = w.newNode("near", homeRegion)
	w.members = []*node{w.home}
	far := w.newNode("far", "far")
	far.Old = w.opts.Mixed

	w.configure(w.home, regionKey("far", far), "global_rules: [{files: [rules.yml]}]")
	w.start(w.home, far)
	w.fill(w.home)
	w.fill(far)
	reading{world: w, node: w.home}.awaitCause()

	w.kill(far)
	return nil
}
