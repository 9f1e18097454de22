package ledger

import (
	"fmt"
	"strings"
)

const (
	// MaxOwnerBytes limits the groups and alerts of one owner, as counted by Group.size.
	MaxOwnerBytes = 4 << 20
	// maxTenantsBytes limits those of all tenants of one user, who could otherwise fill the ledger by switching tenants.
	maxTenantsBytes = 16 << 20
	// maxOwnedBytes limits those of all owners. The rest of MaxBytes is reserved for groups without an owner.
	maxOwnedBytes = 24 << 20
)

// quota is a limit on the size of some owners' groups.
type quota struct {
	key     string // in State.used
	limit   int
	subject string
}

// quotas returns the limits that apply to an owner in addition to MaxBytes.
func quotas(owner string) []quota {
	if owner == "" {
		return nil
	}
	all := []quota{
		{"owner " + owner, MaxOwnerBytes, "the rules and alerts of one owner"},
		{"all", maxOwnedBytes, "the rules and alerts of all users with a scope"},
	}
	if user, _, ok := strings.Cut(owner, "/"); ok {
		all = append(all, quota{"user " + user, maxTenantsBytes, "the rules and alerts of all tenants of one user"})
	}
	return all
}

// charge accounts for a change in the size of an owner's groups.
func (s *State) charge(owner string, bytes int) {
	s.size += bytes
	for _, q := range quotas(owner) {
		if s.used[q.key] += bytes; s.used[q.key] == 0 {
			delete(s.used, q.key)
		}
	}
}

// room returns how many bytes are left for an owner, and the quota that leaves the fewest.
func (s *State) room(owner string) (bytes int, tightest quota) { return s.roomUpTo(owner, 8) }

// roomUpTo is room for so many eighths of each limit.
func (s *State) roomUpTo(owner string, eighths int) (bytes int, tightest quota) {
	bytes, tightest = MaxBytes/8*eighths-s.size, quota{limit: MaxBytes, subject: "all rules and alerts together"}
	for _, q := range quotas(owner) {
		if left := q.limit/8*eighths - s.used[q.key]; left < bytes {
			bytes, tightest = left, q
		}
	}
	return bytes, tightest
}

func (q quota) String() string {
	return fmt.Sprintf("the limit for %s is %d bytes", q.subject, q.limit)
}

// Room returns how many bytes are left for the groups and alerts of an owner, and a clause that names the limit.
func (s *State) Room(owner string) (bytes int, limit string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes, q := s.room(owner)
	return bytes, q.String()
}

// StormRoom is Room for rules with many alerts, which must leave the last eighth of each limit to others. It may be negative. The
// ledger does not enforce it, so that commands keep their effect: a node applies it to what it proposes.
func (s *State) StormRoom(owner string) (bytes int, limit string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes, q := s.roomUpTo(owner, 7)
	return bytes, q.String() + ", and its last eighth is kept for rules with few alerts"
}

// Reserve returns how much of the last eighth is left, in the limit that has the least room for an owner.
func (s *State) Reserve(owner string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes, q := s.room(owner)
	return min(bytes, q.limit/8)
}

// fits reports whether there is room to replace the group with that key. There always is for a group that is no larger.
func (s *State) fits(g *Group) bool {
	grown := g.size()
	if old := s.groups[g.Key]; old != nil {
		grown -= old.bytes
	}
	room, _ := s.room(g.Key.Owner)
	return grown <= max(0, room)
}

// full returns the error for a group that does not fit. An owner is not told how much others use.
func (s *State) full(owner string) error {
	if owner == "" {
		return fmt.Errorf("the rules and alerts already take %d bytes; the limit is %d", s.size, MaxBytes)
	}
	_, q := s.room(owner)
	return fmt.Errorf("there is no room for the group: %s", q)
}
