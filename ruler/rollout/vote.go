package rollout

import (
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/ruler/ledger"
)

// Set summarizes the groups of some rule files, whatever their paths and their order. It is zero if there are none.
type Set struct {
	// Names is a digest of the names of the groups, and Texts one of their definitions.
	Names, Texts uint64
}

// Summarize returns the Set of some groups.
func Summarize(groups []ledger.Source) Set {
	var s Set
	for _, g := range groups {
		if hasRules(g) {
			s.Names += xxhash.Sum64String(g.Name)
		}
		s.Texts += xxhash.Sum64String(string(g.Mode) + "\n" + g.YAML)
	}
	return s
}

// hasRules is false for what is left of a group if its file is cut off after the name. Such a group counts as missing.
func hasRules(g ledger.Source) bool { return strings.Contains(g.YAML, "expr") }

// Lacking returns the names of the current groups that are not among the next ones. Several files may have a group of one name.
func Lacking(current, next []ledger.Source) (names []string) {
	available := map[string]int{}
	for _, g := range next {
		if hasRules(g) {
			available[g.Name]++
		}
	}
	for _, g := range current {
		if !hasRules(g) {
			continue
		}
		available[g.Name]--
		if available[g.Name] < 0 {
			names = append(names, g.Name)
		}
	}
	return names
}

// Node is a member of the cluster.
type Node struct {
	ID, Name string
	Alive    bool
	// Files is nil if they are unknown.
	Files *Set
}

// HasFiles reports whether the node has rule files, or had some when it last changed the ledger. Other nodes have no vote.
func (n Node) HasFiles(view *ledger.View) bool {
	return n.Files != nil && *n.Files != Set{} || view.Digests[n.ID] != ""
}

// Wins reports whether more live voters have exactly the candidate than have any one set of other groups.
//
// Beating the set in force is not enough, since the node that has just lost its files may have been the only one with the latest
// edit. A dead voter still counts against the candidate, so that a death never decides the vote.
func Wins(candidate, inForce Set, voters []Node) bool {
	supporters := 0
	var rivals []uint64
	for _, n := range voters {
		switch {
		case n.Files == nil:
			rivals = append(rivals, inForce.Names)
		case n.Files.Names != candidate.Names:
			rivals = append(rivals, n.Files.Names)
		case n.Alive && *n.Files == candidate:
			supporters++
		}
	}
	return vote.Wins(supporters, rivals)
}
