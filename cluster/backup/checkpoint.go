package backup

import (
	"encoding/json"
	"slices"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// maxPending is how many attempts to write a manifest are remembered. An older one that is stored after all is harmless once
// a later manifest has been written.
const maxPending = 8

// checkpoint is committed with the cursor: see docs/internals/formats/backup.md.
type checkpoint struct {
	// Manifest is the key of the manifest that belongs to the cursor, and Location says where it is.
	Manifest string `json:"manifest,omitempty"`
	Location string `json:"location,omitempty"`
	// Pending has the keys of later manifests that may or may not have been stored.
	Pending []string `json:"pending,omitempty"`
	// Began is when the first backup was begun, and CompleteAt is that of the manifest.
	Began       int64       `json:"began"`
	CompleteAt  int64       `json:"completeAt,omitempty"`
	Renumbering renumbering `json:"renumbering,omitzero"`
	// Reached is a time that the last round knew to have passed, even if its clock was ahead.
	Reached int64 `json:"reached,omitempty"`

	// Forked is that of the manifest. Loss covers the samples that it has and the cluster has lost. Unshared counts the nodes
	// that do not see it.
	Forked   bool           `json:"forked,omitempty"`
	Loss     *archive.Range `json:"loss,omitempty"`
	Unshared int            `json:"unshared,omitempty"`
	// Partial is set if the manifest records samples that the cluster had lost before.
	Partial bool `json:"partial,omitempty"`

	// Settings is the digest that has won the vote.
	Settings uint64     `json:"settings,omitempty,string"`
	Keep     keepRecord `json:"keep,omitzero"`
}

// checkpointOf returns the checkpoint of a cursor. It is zero if there is none.
func checkpointOf(c feed.Checkpointed) (p checkpoint) {
	if json.Unmarshal(c.Checkpoint, &p) != nil {
		return checkpoint{}
	}
	return p
}

// own returns the newest manifest that this cluster has written. It returns false if the history lacks that of the cursor.
func (p checkpoint) own(h archive.History) (archive.Entry, bool) {
	own, ok := archive.ParseEntry(p.Manifest)
	if !ok || !h.Has(own) {
		return own, false
	}
	for _, key := range p.Pending {
		if e, _ := archive.ParseEntry(key); h.Has(e) && e.Compare(own) > 0 {
			own = e
		}
	}
	return own, true
}

// origin says how a session relates to the manifests that it finds.
type origin int

const (
	// continued: the manifest is the cluster's own, and its cursor applies.
	continued origin = iota
	// adopted: the cluster does not remember the manifest, so it must compare everything. It has been rolled back, or has
	// returned to an earlier location.
	adopted
	// empty: there is no manifest, and none is expected.
	empty
	// vanished: the cluster's manifest has disappeared, and no later one has taken its place.
	vanished
)

// circumstances are what a session knows apart from the checkpoint.
type circumstances struct {
	location string
	// writing is set if this process has written a manifest before. It then cannot have been rolled back.
	writing   bool
	startOver bool
}

// resume returns the manifest that a session builds on.
func (p checkpoint) resume(h archive.History, branches []archive.Branch, c circumstances) (archive.Entry, origin) {
	own, found := p.own(h)
	moved := p.Location != "" && p.Location != c.location
	switch {
	case found:
	case p.Manifest != "" && !moved && !c.startOver && h.Last().Compare(own) < 0:
		return own, vanished
	case len(h) == 0:
		return archive.Entry{}, empty
	default:
		return p.replacement(h, own, c), adopted
	}
	if !c.writing && !h.Heads().Has(own) {
		for _, b := range slices.Backward(branches) {
			if b.Has(own) {
				return b.Last(), adopted
			}
		}
	}
	return own, continued // If another cluster has written since, the next manifest is a fork.
}

// replacement returns the manifest that takes the place of the cursor's, which is lost. After a rollback, that is the newest one.
// But if the cluster has not been rolled back, or knows of a fork, the newest one may be a clone's.
func (p checkpoint) replacement(h archive.History, lost archive.Entry, c circumstances) archive.Entry {
	mayBeRolledBack := !c.writing && h.Last().Compare(lost) > 0
	if mayBeRolledBack && !lost.Forked {
		return h.Last()
	}

	for _, key := range slices.Backward(p.Pending) {
		if e, _ := archive.ParseEntry(key); h.Has(e) {
			return e
		}
	}
	if parent, found := h.Parent(lost); found {
		return parent
	}
	return h.Last()
}

// link makes a manifest the successor of parent, which may be zero. It closes other branches only if resolve is set.
func (p checkpoint) link(m *archive.Manifest, h archive.History, parent archive.Entry, resolve bool) {
	m.Parent, m.Number = parent.Key, h.Last().Number+1
	for _, key := range append(slices.Clip(p.Pending), p.Manifest) {
		e, _ := archive.ParseEntry(key)
		m.Number = max(m.Number, e.Number+1)
	}
	m.Forked = !resolve && slices.ContainsFunc(h.Heads(), func(e archive.Entry) bool {
		return e.Number > 0 && e != parent && !slices.Contains(p.Pending, e.Key)
	})
}

// renumbering turns the cluster's numbers of deletions into those of the backup. They differ after a rollback, since the
// cluster then uses numbers again. The zero value changes nothing.
type renumbering struct {
	// Known is the last deletion that the backup had then. Offset is added to the numbers of later ones.
	Known  uint64 `json:"known,omitempty"`
	Offset uint64 `json:"offset,omitempty"`
}

// renumber returns the renumbering for a backup that the cluster adopts. The backup has the deletions in saved, and was written
// until the time latest. last is the number of the cluster's last deletion.
//
// A deletion from before that time is never applied, even if the catalog lacks it, since the backup may have samples that were
// written after it. If it has the deleted ones instead, they are reported as lost.
func (c contents) renumber(saved, cluster []catalog.Deletion, last uint64, latest int64) renumbering {
	type request struct{ at, mint, maxt int64 }
	highest, requests := uint64(0), map[request][][]series.KeptMatcher{}
	for seg := range c.overlapping(series.Always()) {
		highest = max(highest, seg.Deleted)
	}
	for _, d := range saved {
		r := request{d.At, d.Mint, d.Maxt}
		highest, requests[r] = max(highest, d.Number), append(requests[r], d.Matchers)
	}
	known := last
	for _, d := range slices.Backward(cluster) {
		same := func(matchers []series.KeptMatcher) bool { return slices.Equal(matchers, d.Matchers) }
		if d.At < latest || slices.ContainsFunc(requests[request{d.At, d.Mint, d.Maxt}], same) {
			break
		}
		known = d.Number - 1
	}
	return renumbering{Known: known, Offset: max(highest, known) - known}
}

// apply returns the deletions after Known, with the backup's numbers. It modifies its argument.
func (r renumbering) apply(cluster []catalog.Deletion) []catalog.Deletion {
	cluster = slices.DeleteFunc(cluster, func(d catalog.Deletion) bool { return d.Number <= r.Known })
	for i := range cluster {
		cluster[i].Number += r.Offset
	}
	return cluster
}
