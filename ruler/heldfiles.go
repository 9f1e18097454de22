package ruler

import (
	"fmt"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rollout"
)

// Rollout tells the nodes of a cluster about each other's rule files. rollout.Gossip implements it.
type Rollout interface {
	Publish(rollout.Set) error
	Nodes() []rollout.Node
}

// filesInForce returns the groups of the ledger that come from files.
func filesInForce(view *ledger.View) (groups []ledger.Source) {
	for _, g := range view.Owned("") {
		if g.Origin == ledger.FromFile {
			groups = append(groups, g.Source())
		}
	}
	return groups
}

// absentNodes returns the IDs of the nodes that are down at a reload, as keys. They have no vote on its files unless they return.
// A node that is starting or cut off would take all others for dead, so it excuses none.
func (r *Ruler) absentNodes() *sync.Map {
	absent := &sync.Map{}
	if r.opts.Rollout == nil || !r.isRunning.Load() || !r.knowsLeader() {
		return absent
	}
	for _, n := range r.opts.Rollout.Nodes() {
		if !n.Alive {
			absent.Store(n.ID, true)
		}
	}
	return absent
}

func (r *Ruler) knowsLeader() bool {
	return slices.ContainsFunc(r.opts.Cluster.Members(), func(m assign.Member) bool { return m.Leading })
}

// hasCaughtUp reports whether the ledger has all that was committed before this node started.
func (r *Ruler) hasCaughtUp(view *ledger.View) bool {
	return r.isTold(view, r.opts.Clock.Now().UnixMilli())
}

// mayApply reports whether this node may propose its files. If not, lacking has the groups that they would remove; it is empty
// while those are still unknown.
func (r *Ruler) mayApply(view *ledger.View, s *settings) (ok bool, lacking []string) {
	if r.opts.Rollout == nil {
		return true, nil
	}
	current, upToDate := filesInForce(view), r.hasCaughtUp(view)
	if upToDate {
		lacking = rollout.Lacking(current, s.groups())
		if len(lacking) == 0 {
			return true, nil
		}
	}

	var voters []rollout.Node
	for _, n := range r.opts.Rollout.Nodes() {
		if n.Alive {
			s.absent.Delete(n.ID)
		}
		_, excused := s.absent.Load(n.ID)
		switch {
		case !upToDate && (n.Files == nil || n.Files.Names != s.summary.Names): // Only the ledger can tell who has a vote.
			return false, nil
		case n.HasFiles(view) && !excused:
			voters = append(voters, n)
		}
	}
	if rollout.Wins(s.summary, rollout.Summarize(current), voters) {
		return true, nil
	}
	return false, lacking
}

// restoresFiles reports whether a reload of unchanged files must propose them again: all live nodes have them, and the ones in force
// came from a node that is gone.
func (r *Ruler) restoresFiles(view *ledger.View, s *settings) bool {
	if r.opts.Rollout == nil || !s.reloaded || s.digest == "" || s.summary == rollout.Summarize(filesInForce(view)) {
		return false
	}
	return r.knowsLeader() && !slices.ContainsFunc(r.opts.Rollout.Nodes(), func(n rollout.Node) bool {
		return n.Alive && n.HasFiles(view) && (n.Files == nil || *n.Files != s.summary)
	})
}

// avoidUnconfigured marks the members that have lost all their rule files as stalled. They may have lost their whole configuration,
// and would then send their alerts nowhere.
func (r *Ruler) avoidUnconfigured(view *ledger.View, members []assign.Member) {
	if r.opts.Rollout == nil {
		return
	}
	lost := map[string]bool{}
	for _, n := range r.opts.Rollout.Nodes() {
		lost[n.ID] = n.Files != nil && *n.Files == rollout.Set{} && n.HasFiles(view)
	}
	for i := range members {
		members[i].Stalled = members[i].Stalled || lost[members[i].ID]
	}
}

// HeldFiles says why the rule files of this node are held back. It is empty if they are not.
func (r *Ruler) HeldFiles() string {
	view, _ := r.opts.Ledger.View()
	s := r.settings.Load()
	if !r.isRunning.Load() || view.Digests[r.opts.Self] == s.digest {
		return ""
	}
	_, lacking := r.mayApply(view, s)
	if len(lacking) == 0 {
		return ""
	}

	groups := fmt.Sprintf("the group %q", lacking[0])
	if len(lacking) > 1 {
		groups += fmt.Sprintf(" and %d more", len(lacking)-1)
	}
	return "The rule files of this node are held back, because they would remove " + groups + ". They take effect once most nodes have them."
}

// DifferingFiles returns the names of the live nodes whose rule files are not the ones in force, in order.
func (r *Ruler) DifferingFiles() (names []string) {
	view, _ := r.opts.Ledger.View()
	if r.opts.Rollout == nil || !r.isRunning.Load() || !r.hasCaughtUp(view) {
		return nil
	}
	inForce := rollout.Summarize(filesInForce(view))
	for _, n := range r.opts.Rollout.Nodes() {
		if n.Alive && n.Files != nil && n.HasFiles(view) && *n.Files != inForce {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}
