package grouping

import (
	"slices"
	"sync"

	"github.com/barograph-db/barograph/storage/series"
)

// Merged indexes the series of the groups whose keys relabeling may change. Rivals can't find these, since the labels of a series
// do not name them. It costs nothing for the series of other groups. Any goroutine may use it.
type Merged struct {
	lists  Lists
	merges func(Group) bool

	mu struct {
		sync.Mutex
		changes uint64 // Index.changes at the last Refresh
		stay    map[Group][]series.Fingerprint
		holders map[series.Fingerprint][]Group
	}
}

// NewMerged returns an index of the groups for which merges is true. It is empty until Refresh is called.
func NewMerged(lists Lists, merges func(Group) bool) *Merged {
	return &Merged{lists: lists, merges: merges}
}

// Merges reports whether relabeling may change the key of a group.
func (m *Merged) Merges(g Group) bool { return m.merges(g) }

// Refresh reads the lists that have changed, and reports whether the index has any group.
func (m *Merged) Refresh() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	changed, changes, complete := m.lists.Index().changedSince(m.mu.changes)
	m.mu.changes = changes

	if !complete || m.mu.stay == nil {
		m.mu.stay, m.mu.holders, changed = map[Group][]series.Fingerprint{}, map[series.Fingerprint][]Group{}, nil
		for g := range m.lists.All() {
			changed = append(changed, g)
		}
	}
	for _, g := range changed {
		if m.merges(g) {
			m.readLocked(g)
		}
	}
	return len(m.mu.stay) > 0
}

func (m *Merged) readLocked(g Group) {
	for _, fp := range m.mu.stay[g] {
		m.mu.holders[fp] = slices.DeleteFunc(m.mu.holders[fp], func(holder Group) bool { return holder == g })
		if len(m.mu.holders[fp]) == 0 {
			delete(m.mu.holders, fp)
		}
	}
	delete(m.mu.stay, g)

	list, _ := DecodeList(m.lists.Get(g)) // A missing or damaged list has no series that continue.
	for _, fp := range list.Stay {
		m.mu.holders[fp] = append(m.mu.holders[fp], g)
	}
	if len(list.Stay) > 0 {
		m.mu.stay[g] = list.Stay
	}
}

// Find returns a group in which a series continues, and for which wanted is true.
func (m *Merged) Find(stored series.Fingerprint, wanted func(Group) bool) (other Group, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	holders := m.mu.holders[stored]
	if i := slices.IndexFunc(holders, wanted); i >= 0 {
		return holders[i], true
	}
	return "", false
}
