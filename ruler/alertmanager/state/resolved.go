package state

import (
	"cmp"
	"slices"
)

// maxResolvedAlertBytes is the size above which a resolved alert is kept without its annotations.
const maxResolvedAlertBytes = 8 << 10

// keepResolved keeps an alert that the dispatcher is done with. The history names alerts only by their IDs, so without this nobody
// could search for a resolved one, or tell who may see its notifications.
func (c *contents) keepResolved(id Hash, a *Alert, now int64) {
	kept := *a
	kept.UpdatedAt = now
	if kept.Size() > maxResolvedAlertBytes {
		kept.Annotations = nil
	}
	c.resolved.set(id, &kept)
}

// trimResolved removes the oldest resolved alerts until the rest fit: first those of owners who exceed their share, and then any.
func (c *contents) trimResolved() {
	t := &c.resolved
	if t.used <= t.budget {
		return
	}
	oldest := t.sorted()
	slices.SortStableFunc(oldest, func(a, b *Alert) int { return cmp.Compare(a.UpdatedAt, b.UpdatedAt) })
	for _, anyOwner := range []bool{false, true} {
		for _, a := range oldest {
			if t.used > t.budget && (anyOwner || t.exceedsShare(a.Owner, 0)) {
				t.remove(a.ID())
			}
		}
	}
}

// Alert returns an alert that fires or has recently resolved, or nil.
func (v *View) Alert(id Hash) *Alert { return cmp.Or(v.Own[id], v.Posted[id], v.Resolved[id]) }
