package group

import (
	"slices"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// State says how much of a group is in memory.
type State uint8

// The package documentation describes the states.
const (
	Open State = iota
	Listed
	Packed
	Gone
)

// Options are shared by all groups of a gateway.
type Options struct {
	Hasher   *ingest.Hasher
	Overlaps *Overlaps
	// Lists are those of all groups, also on other nodes. Only groups that get pushes need them.
	Lists grouping.Lists
	// Twins returns the Twins of a group, or nil if it can't have any. It may be nil.
	Twins func(grouping.Group) Twins
	// ListsTurns reports whether lists may have grouping.Turns, which the previous release can't read.
	ListsTurns func() bool
	// MarkPuts gives pushes timestamps that show their method. See grouping.MarksPut.
	MarkPuts bool
	// NeverPack changes nothing but what groups cost. Tests compare both ways.
	NeverPack bool
}

// Group is what was pushed under one key, and is stored again until it ends.
type Group struct {
	Key  grouping.Group
	Hash uint64
	opts *Options

	// patterns are those of its shapes, sorted.
	patterns atomic.Pointer[[]uint64]
	// holds are its series in Overlaps, sorted. overlapping is the number of them that other groups have too.
	holds       []series.Fingerprint
	overlapping atomic.Int32

	state       State
	outdated    bool
	unsaved     bool
	unconfirmed []failedPush

	// scope is that of the user who pushed last.
	scope *scope.Scope
	view  *View
	// storedView is the view before, while the series have new labels under which they are not stored yet.
	storedView *View
	// viewUnchecked is set after a load, whose series may have the labels of another view.
	viewUnchecked bool

	// refusal is set if the last push was refused.
	refusal *Refusal

	pushed  int64 // time of the last accepted push
	failed  int64 // time of the last refused push; 0: never
	newest  int64 // timestamp
	whole   int64 // the newest timestamp at which no series that continues was due for a repeat any more
	foreign int64 // the newest timestamp, if it is known only from storage
	acked   int64 // when this node last finished storing a push

	// shared is set once a series that a push left out has come back. recentlyEnded has the ends of those that may still do so.
	shared        bool
	recentlyEnded map[series.Fingerprint]int64
	// returns counts the pushes in a row that have brought back a series, up to turnsAfter.
	returns int
	// posted is set if the last push was a POST, or any was since the processes have taken turns.
	posted bool
	// listedTurns is what the newest list says.
	listedTurns grouping.Turns

	lastProcess process
	// heirs are the processes that have pushed a series of loadedProcess, and so replace its others.
	heirs map[process]bool

	// contested are its series that groups of other nodes have too. They are true if such a group has the newer push.
	contested map[series.Fingerprint]bool

	// The group is packed once it has had alikeWanted pushes in a row that were like the one before.
	alike, alikeWanted int

	staged []*Push
	contents
	packed *packed
}

// contents is what a packed group does without.
type contents struct {
	members  []*member // in the order in which they have joined
	families map[string]*family
	// typeChanges counts the families that were added, removed or given another type.
	typeChanges int
	shapes      shapes
	last        *shape // of the last accepted push
	reader      *reader

	nextEnd       int64  // no member ends earlier; 0: none has an end
	marks         uint32 // see member.mark
	anySuperseded bool
	holdsChanged  bool // since they were last registered

	// These are derived from the members when they are needed, and are nil until then.
	byKey      map[ingest.Key]*member // with the members of all shapes
	continuing map[*family][]*member  // members without an end
	common     *commonLabels
}

// member is a series of a group.
type member struct {
	series      *exposition.Series // as it is stored
	pushed      *exposition.Series // as it was pushed, with the group's labels
	fingerprint series.Fingerprint // of series; 0 until it is needed
	family      *family

	value  float64
	native *native // nil: it is a float
	stored int64   // its newest timestamp; 0: none yet
	ends   int64   // timestamp of its stale marker, unless it is pushed until then; 0: it continues

	process process // that has pushed it last
	// pushedSince is contents.marks from when relabeling last made it out of another pushed series than before.
	pushedSince uint32

	mark    uint32 // equals contents.marks if it is in the set that was marked last
	joined  bool   // it is among the group's members, and not only in a shape
	leftOut bool   // its end comes from a push, and not from a deletion or from new labels
	found   bool   // it was loaded from storage, so that pushed is a guess
	// superseded is set if another group has a newer push of the series, and repeats it.
	superseded bool
}

// native is the value of a native histogram. One of the two is nil.
type native struct {
	h  *histogram.Histogram
	fh *histogram.FloatHistogram
}

func (m *member) id() series.Fingerprint {
	if m.fingerprint == 0 {
		m.fingerprint = m.series.Labels().Fingerprint()
	}
	return m.fingerprint
}

// reset leaves a member that is not in its group any more as it was before it first joined.
func (m *member) reset() {
	*m = member{series: m.series, pushed: m.pushed, fingerprint: m.fingerprint, family: m.family, pushedSince: m.pushedSince, found: m.found}
}

// New returns a group. saved is its encoded list, or nil if it has none.
func New(opts *Options, key grouping.Group, v *View, saved []byte) *Group {
	g := &Group{Key: key, Hash: key.Hash(), opts: opts, view: v}
	if saved != nil {
		g.state = Listed
	}
	if list, err := grouping.DecodeList(saved); err == nil { // A damaged list is reported when it is loaded.
		opts.Overlaps.set(g, list.Stay)
	}
	return g
}

// State returns the group's state.
func (g *Group) State() State { return g.state }

// Empty reports whether nothing is left of the group but its key.
func (g *Group) Empty() bool { return g.state == Open && len(g.members) == 0 && !g.unsaved }

// Close makes the group Gone. Its samples and its saved list stay as they are.
func (g *Group) Close() {
	g.opts.Overlaps.set(g, nil)
	g.state = Gone
}

// join makes a member part of the group.
func (g *Group) join(m *member) {
	m.joined = true
	g.members = append(g.members, m)
	g.holdsChanged = true
}

// remove takes out the members for which a function is true, and returns their number.
func (g *Group) remove(leaves func(*member) bool) int {
	before := len(g.members)
	g.members = slices.DeleteFunc(g.members, func(m *member) bool {
		if !leaves(m) {
			return false
		}
		m.reset()
		return true
	})

	removed := before - len(g.members)
	if removed > 0 {
		g.byKey, g.continuing, g.common, g.holdsChanged = nil, nil, nil, true
	}
	return removed
}

// markAll marks exactly these members.
func (g *Group) markAll(members []*member) {
	g.marks++
	for _, m := range members {
		m.mark = g.marks
	}
}

// index returns the members of the group and of its shapes, by their stored series.
func (g *Group) index() map[ingest.Key]*member {
	if g.byKey != nil {
		return g.byKey
	}
	g.byKey = make(map[ingest.Key]*member, len(g.members))
	for _, m := range g.members {
		g.byKey[m.series.Key] = m
	}
	for _, s := range g.shapes.all {
		for _, m := range s.members {
			if !m.joined {
				g.byKey[m.series.Key] = m
			}
		}
	}
	return g.byKey
}

// forgetMembers drops all members and shapes. It keeps the metadata of families, which storage may not have.
func (g *Group) forgetMembers() {
	g.open()
	g.contents = contents{families: g.families, marks: g.marks, holdsChanged: true}
	g.publishPatterns()
}
