package quorum

import (
	"fmt"
	"slices"
	"strings"
)

// Outcome of a write, or of one of its groups.
type Outcome uint8

// The outcomes.
const (
	Pending    Outcome = iota // more answers are needed
	Done                      // there is a quorum
	Impossible                // a quorum can't be reached any more
)

func (o Outcome) String() string {
	switch o {
	case Pending:
		return "pending"
	case Done:
		return "done"
	case Impossible:
		return "impossible"
	}
	return fmt.Sprintf("outcome(%d)", uint8(o))
}

// response is what a node has replied.
type response uint8

const (
	waiting response = iota
	acked
	failed
)

func (a response) String() string { return [...]string{"wait", "ack", "fail"}[a] }

// State tracks one write: its groups and the answers of the nodes.
type State struct {
	table      *Table
	responses  []response // by node number
	used       []uint16   // groups of the write, in the order of Use
	open       []bool     // by group: part of the write, and pending
	touched    []bool     // by group: part of the write
	pending    int
	impossible int
}

// Begin starts a write without groups.
func (s *State) Begin(t *Table) {
	for _, g := range s.used {
		s.open[g], s.touched[g] = false, false
	}
	s.used, s.pending, s.impossible = s.used[:0], 0, 0
	clear(s.responses)
	if s.table != t {
		s.table = t
		s.responses = sized(s.responses, len(t.of))
		s.open, s.touched = sized(s.open, len(t.groups)), sized(s.touched, len(t.groups))
	}
}

// sized returns s with n elements. Elements beyond its length are zero.
func sized[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// Use adds a group to the write. It must be called before the first answer.
func (s *State) Use(group uint16) {
	if !s.touched[group] {
		s.touched[group], s.open[group] = true, true
		s.used = append(s.used, group)
		s.pending++
	}
}

// Used returns the groups of the write, which are read-only.
func (s *State) Used() []uint16 { return s.used }

// Ack records that a node has all its samples of the write. Only the first answer of a node counts.
func (s *State) Ack(node uint16) Outcome { return s.answer(node, acked) }

// Fail records that a node lacks samples of the write, or may lack them.
func (s *State) Fail(node uint16) Outcome { return s.answer(node, failed) }

func (s *State) answer(node uint16, a response) Outcome {
	if s.responses[node] == waiting {
		s.responses[node] = a
		for _, g := range s.table.of[node] {
			if s.open[g] {
				s.settle(g)
			}
		}
	}
	return s.Outcome()
}

// settle closes a group whose outcome is known.
func (s *State) settle(g uint16) {
	o := s.outcome(g)
	if o == Pending {
		return
	}
	s.open[g] = false
	s.pending--
	if o == Impossible {
		s.impossible++
	}
}

// Outcome returns the outcome of the write. A write without groups is done.
func (s *State) Outcome() Outcome {
	switch {
	case s.impossible > 0:
		return Impossible
	case s.pending > 0:
		return Pending
	}
	return Done
}

// outcome returns the outcome of a group, from the acknowledgements so far and from what they would be if all remaining
// nodes acknowledged.
func (s *State) outcome(group uint16) Outcome {
	g := &s.table.groups[group]
	switch {
	case s.enough(g, acked):
		return Done
	case s.enough(g, waiting):
		return Pending
	}
	return Impossible
}

// enough reports whether the nodes of the group that acknowledged or have the answer or are a quorum.
func (s *State) enough(g *group, or response) bool {
	for i := range g.needs {
		if !s.has(&g.needs[i], or) {
			return false
		}
	}
	return true
}

func (s *State) has(need *need, or response) bool {
	n, zone, several := 0, uint16(0), false
	for _, m := range need.members {
		if a := s.responses[m.node]; a == acked || a == or {
			several = several || n > 0 && m.zone != zone
			zone = m.zone
			n++
		}
	}
	return n >= need.quorum && (several || !need.twoZones)
}

// PossibleWithout reports whether the write could still get a quorum if some more nodes failed.
func (s *State) PossibleWithout(nodes []uint16) bool {
	without := State{table: s.table, responses: slices.Clone(s.responses)}
	for _, n := range nodes {
		without.responses[n] = failed
	}
	return !slices.ContainsFunc(s.used, func(g uint16) bool { return without.outcome(g) == Impossible })
}

// Failed returns the groups that decided a failed write: the impossible ones, or else the pending ones.
func (s *State) Failed() []uint16 {
	outcome := s.Outcome()
	return slices.DeleteFunc(slices.Clone(s.used), func(g uint16) bool { return outcome == Done || s.outcome(g) != outcome })
}

// Acks returns how many whole replicas of a group have acknowledged.
func (s *State) Acks(group uint16) int { return s.acks(&s.table.groups[group].needs[0]) }

func (s *State) acks(need *need) (n int) {
	for _, m := range need.members {
		if s.responses[m.node] == acked {
			n++
		}
	}
	return n
}

// String returns a line for each group of the write.
//
//	group 3 (shards 0-84): a ack, b fail, c wait: pending 1 of 2
//	group 4 (shards 85-255): a ack, c wait, d ack (fills): pending 1 of 2, 1 of 2 zones, then 2 of 2
func (s *State) String() string {
	var b strings.Builder
	for _, g := range s.used {
		b.WriteString(s.line(g))
		b.WriteByte('\n')
	}
	return b.String()
}

func (s *State) line(number uint16) string {
	var b strings.Builder
	g := &s.table.groups[number]
	fmt.Fprintf(&b, "group %d (%s): ", number, s.table.span(number))
	for i, n := range g.nodes {
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%s %s", s.table.Name(n), s.responses[n])
		if i >= g.whole {
			b.WriteString(" (fills)")
		}
	}
	fmt.Fprintf(&b, ": %s ", s.outcome(number))
	for i := range g.needs {
		n := &g.needs[i]
		if i > 0 {
			b.WriteString(", then ")
		}
		fmt.Fprintf(&b, "%d of %d", s.acks(n), n.quorum)
		if n.twoZones {
			fmt.Fprintf(&b, ", %d of 2 zones", min(s.zones(n), 2))
		}
	}
	return b.String()
}

// zones returns the number of zones with acknowledgements.
func (s *State) zones(need *need) int {
	distinct := map[uint16]bool{}
	for _, m := range need.members {
		if s.responses[m.node] == acked {
			distinct[m.zone] = true
		}
	}
	return len(distinct)
}
