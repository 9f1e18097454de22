package archive

import (
	"errors"
	"slices"
)

const (
	// branchDigits is how many digits of a manifest's hash identify a branch.
	branchDigits = 8
	// maxForeign bounds Manifest.Foreign, which grows for as long as a clone writes.
	maxForeign = 1000
)

// ErrForked means that a history has several branches.
var ErrForked = errors.New("the backups have forked, because more than one cluster has written them under the same ID")

// History has the manifests of a cluster, in the order of Entry.Compare. Their keys alone describe a tree, which normally has
// a single branch.
type History []Entry

// Last returns the entry with the highest number, or zero if there is none.
func (h History) Last() Entry {
	if len(h) == 0 {
		return Entry{}
	}
	return h[len(h)-1]
}

// Latest returns the latest time of any entry, or 0 if there is none. If a clock was wrong, it is not that of the last one.
func (h History) Latest() int64 {
	var latest int64
	for _, e := range h {
		latest = max(latest, e.Time)
	}
	return latest
}

// Has reports whether an entry is in the history.
func (h History) Has(e Entry) bool {
	_, found := slices.BinarySearchFunc(h, e, Entry.Compare)
	return found
}

// Parent returns the predecessor of an entry, which need not be in the history itself.
func (h History) Parent(e Entry) (Entry, bool) {
	i := slices.IndexFunc(h, func(other Entry) bool { return other.hash == e.parent })
	if i < 0 {
		return Entry{}, false
	}
	return h[i], true
}

// At returns the position of the last entry that is not dated after t, or -1. Times need not ascend, since clocks can be wrong.
func (h History) At(t int64) int {
	for i, e := range slices.Backward(h) {
		if e.Time <= t {
			return i
		}
	}
	return -1
}

// Heads returns the newest manifest of each branch. A manifest that is not marked as forked closes all branches that end at a
// lower number. Manifests of version 1 are never a fork.
func (h History) Heads() (heads History) {
	if h.Last().Number == 0 {
		return h[max(len(h)-1, 0):]
	}
	continued, floor := map[string]bool{}, uint64(1)
	for _, e := range slices.Backward(h) {
		if e.Number < floor {
			break
		}
		if !continued[e.hash] {
			heads = append(heads, e)
		}
		if continued[e.parent] = true; !e.Forked {
			floor = e.Number
		}
	}
	slices.Reverse(heads)
	return heads
}

// Line returns a manifest with its predecessors. Where one has been pruned or lost, the next older manifest takes its place,
// unless its hash is in foreign.
func (h History) Line(head Entry, foreign ...string) (line History) {
	position := make(map[string]int, len(h))
	for i, e := range h {
		position[e.hash] = i
	}
	for i, ok := slices.BinarySearchFunc(h, head, Entry.Compare); ok && i >= 0; {
		e := h[i]
		line = append(line, e)
		if parent, kept := position[e.parent]; kept && parent < i {
			i = parent
			continue
		}
		for i--; i >= 0 && (e.Number > 0 && h[i].Number == e.Number || slices.Contains(foreign, h[i].hash)); {
			i--
		}
	}
	slices.Reverse(line)
	return line
}

// Foreign returns the hashes of the newest manifests that are not on a line.
func (h History) Foreign(line History) []string {
	var hashes []string
	for _, e := range h {
		if !line.Has(e) {
			hashes = append(hashes, e.hash)
		}
	}
	return hashes[max(len(hashes)-maxForeign, 0):]
}

// Branch is the line of a head.
type Branch struct {
	// ID is the beginning of the hash of the branch's oldest manifest that no other branch has. It stays the same while the
	// branch grows.
	ID string
	History
}

// Branches returns the branches in the order of their heads.
func (h History) Branches() (all []Branch) {
	shared := map[string]int{}
	for _, head := range h.Heads() {
		line := h.Line(head)
		for _, e := range line {
			shared[e.Key]++
		}
		all = append(all, Branch{History: line})
	}
	for i, b := range all {
		own := len(b.History) - 1
		for own > 0 && shared[b.History[own-1].Key] == 1 {
			own--
		}
		all[i].ID = b.History[own].hash[:branchDigits]
	}
	return all
}
