package vote

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Wins reports whether a candidate has more supporters than any one of its rivals, which has an element for each of their votes.
func Wins(supporters int, rivals []uint64) bool {
	votes := map[uint64]int{}
	for _, rival := range rivals {
		votes[rival]++
		if votes[rival] >= supporters {
			return false
		}
	}
	return supporters > 0
}

// Ballot is the value that one node has for a setting.
type Ballot struct {
	ID    placement.NodeID
	Name  string
	Alive bool
	// Known is false if the node has published no value. Value is zero then, and also if the node has left the setting out.
	Known bool
	Value uint64
}

// Ballots are those of all members, in the order of their IDs.
type Ballots []Ballot

func (b Ballots) without(unwanted func(Ballot) bool) Ballots {
	return slices.DeleteFunc(slices.Clone(b), unwanted)
}

// Known leaves out the nodes whose value is unknown.
func (b Ballots) Known() Ballots {
	return b.without(func(one Ballot) bool { return !one.Known })
}

// Voters leaves out the nodes that are known to have no value. Otherwise these vote for the one in force.
func (b Ballots) Voters() Ballots {
	return b.without(func(one Ballot) bool { return one.Known && one.Value == 0 })
}

// Winner returns the value that has won the vote, or else the one in force.
func (b Ballots) Winner(inForce uint64) uint64 {
	tried := map[uint64]bool{0: true, inForce: true}
	for _, one := range b {
		if !tried[one.Value] && b.elect(one.Value, inForce) {
			return one.Value
		}
		tried[one.Value] = true
	}
	return inForce
}

func (b Ballots) elect(candidate, inForce uint64) bool {
	supporters := 0
	var rivals []uint64
	for _, one := range b {
		switch {
		case one.Value == 0:
			rivals = append(rivals, inForce)
		case one.Value != candidate:
			rivals = append(rivals, one.Value)
		case one.Alive:
			supporters++
		}
	}
	return Wins(supporters, rivals)
}

// Commonest returns the value that most nodes have, or zero if none has any. Of several, it returns that of the lowest ID.
func (b Ballots) Commonest() (value uint64) {
	votes := map[uint64]int{}
	for _, one := range b {
		if one.Value != 0 {
			votes[one.Value]++
		}
	}
	for _, one := range b {
		if votes[one.Value] > votes[value] {
			value = one.Value
		}
	}
	return value
}

// Outliers returns the names of the living nodes that have another value than the given one.
func (b Ballots) Outliers(value uint64) (names []string) {
	for _, one := range b {
		if one.Alive && one.Value != 0 && one.Value != value {
			names = append(names, one.Name)
		}
	}
	slices.Sort(names)
	return names
}
