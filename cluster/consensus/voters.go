package consensus

import (
	"cmp"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Candidate is a node of the cluster, alive or dead, that may be a server.
type Candidate struct {
	ID      placement.NodeID
	Addr    string
	Zone    string
	Alive   bool
	DeadFor time.Duration
}

// fewestVoters is the number of voters that is kept even if some are dead. With fewer, the loss of one node could lose
// decisions.
const fewestVoters = 3

// Voters returns the servers that the group should have next: all candidates, with their votes. To keep a quorum, it
// makes at most one promotion or demotion. When that is done it must be called again, until nothing changes any more.
// While one voter replaces another, there is one voter more than most.
//
// The aim is an odd number of voters, at most most. Candidates are alive, or are voters that have been dead for less
// than grace. They are chosen from all zones in turn, and present voters of a zone first. Voters that have been dead
// for longer are replaced. They remain voters only if there is no replacement and fewer than three voters would be
// left. There are only three voters if that keeps one zone from holding the majority.
func Voters(now []Server, candidates []Candidate, most int, grace time.Duration) []Server {
	votes := map[placement.NodeID]bool{}
	for _, s := range now {
		votes[s.ID] = s.Voter
	}
	var fit, dead []Candidate
	var servers []Server
	for _, c := range candidates {
		vote, there := votes[c.ID]
		switch {
		case c.Alive, vote && c.DeadFor < grace:
			fit = append(fit, c)
		case vote:
			dead = append(dead, c)
		case !there:
			continue // It is added when it is alive.
		}
		servers = append(servers, Server{ID: c.ID, Addr: c.Addr, Voter: vote})
	}
	size := max(odd(min(most, len(fit))), odd(min(most, len(fit)+len(dead), fewestVoters)))
	want := choose(fit, min(size, len(fit)), votes)
	want = append(want, choose(dead, size-len(want), votes)...)
	if len(want) == 0 {
		return slices.Clone(now)
	}
	if few := choose(fit, fewestVoters, votes); dependsOnOneZone(want) && !dependsOnOneZone(few) && mayShrink(now, few) {
		want = few
	}
	return oneStep(now, servers, want, append(fit, dead...))
}

// dependsOnOneZone reports whether the loss of a zone can leave the voters without a majority.
func dependsOnOneZone(voters []Candidate) bool {
	inZone := map[string]int{}
	largest := 0
	for _, c := range voters {
		inZone[c.Zone]++
		largest = max(largest, inZone[c.Zone])
	}
	return 2*largest >= len(voters)
}

// mayShrink reports whether the group may be limited to the given voters. While one of those is down, it may need the others.
func mayShrink(now []Server, to []Candidate) bool {
	voters := slices.DeleteFunc(slices.Clone(now), func(s Server) bool { return !s.Voter })
	return len(voters) <= len(to) || !slices.ContainsFunc(to, func(c Candidate) bool { return !c.Alive })
}

// odd returns the largest odd number up to n, or 0.
func odd(n int) int { return max(0, n-(n+1)%2) }

// choose chooses n candidates, always from the zone with the fewest chosen ones.
func choose(from []Candidate, n int, votes map[placement.NodeID]bool) []Candidate {
	rest := slices.Clone(from)
	taken := map[string]int{}
	var chosen []Candidate
	for len(chosen) < n && len(rest) > 0 {
		best := slices.MinFunc(rest, func(a, b Candidate) int {
			return cmp.Or(
				cmp.Compare(taken[a.Zone], taken[b.Zone]),
				before(votes[a.ID], votes[b.ID]),
				before(a.Alive, b.Alive),
				a.ID.Compare(b.ID))
		})
		taken[best.Zone]++
		chosen = append(chosen, best)
		rest = slices.DeleteFunc(rest, func(c Candidate) bool { return c.ID == best.ID })
	}
	return chosen
}

// before compares so that true comes first.
func before(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// oneStep makes one change from now towards want: a promotion, or a demotion if there is nothing to promote. It demotes
// dead voters first.
func oneStep(now, servers []Server, want, known []Candidate) []Server {
	wanted := map[placement.NodeID]bool{}
	for _, c := range want {
		wanted[c.ID] = true
	}
	alive := map[placement.NodeID]bool{}
	for _, c := range known {
		alive[c.ID] = c.Alive
	}
	slices.SortFunc(servers, byID)
	for i, s := range servers {
		if wanted[s.ID] && !s.Voter {
			servers[i].Voter = true
			return withLeavers(now, servers, placement.NodeID{})
		}
	}
	var leave []placement.NodeID
	for _, s := range now {
		if s.Voter && !wanted[s.ID] {
			leave = append(leave, s.ID)
		}
	}
	if len(leave) == 0 {
		return servers
	}
	leaver := slices.MinFunc(leave, func(a, b placement.NodeID) int {
		return cmp.Or(before(alive[b], alive[a]), b.Compare(a))
	})
	for i := range servers {
		if servers[i].ID == leaver {
			servers[i].Voter = false
		}
	}
	return withLeavers(now, servers, leaver)
}

// withLeavers adds the voters of now that are not candidates any more, except one.
func withLeavers(now, servers []Server, but placement.NodeID) []Server {
	for _, s := range now {
		if _, ok := find(servers, s.ID); s.Voter && !ok && s.ID != but {
			servers = append(servers, s)
		}
	}
	slices.SortFunc(servers, byID)
	return servers
}
