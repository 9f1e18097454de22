package group

import (
	"cmp"
	"maps"
	"slices"
	"unique"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/frame"
)

// shape says which member each sample of a text belongs to. It exists only for texts that have passed the checks.
type shape struct {
	members  []*member    // with the group's own series; nil while the group is packed
	sources  []source     // of their values
	families []familyPart // nil while the group is packed
	replaces bool         // all other series: it was a PUT, and not a POST

	pattern   uint64 // 0: none
	seriesSum uint64 // a hash of the series in the text
	// typeChanges is that of the group when the text was checked.
	typeChanges int
	// built is contents.marks from when the text was parsed.
	built uint32
	// settledFor is a process of which the text is known to replace no other series.
	settledFor process

	dropped  map[int]int      // samples, by the rule of the view that drops them; relabeling.Kept stands for its job
	metadata []frame.Metadata // that has yet to be stored
	used     int64            // when it was last staged
}

// source says where a value comes from. From 0 on, it is the position among the floats of a text, followed by its histograms.
type source int32

const (
	zero source = -1 - iota
	pushTime
	failureTime
)

// familyPart has the members of a shape that belong to one family.
type familyPart struct {
	family   *family
	metadata unique.Handle[metadata] // as the text has it
	members  []*member
}

// current reports whether a text of this shape needs no check, and changes no metadata.
func (s *shape) current(g *Group) bool {
	if !s.replaces && s.typeChanges != g.typeChanges { // A POST was checked against the other families.
		return false
	}
	return !slices.ContainsFunc(s.families, func(part familyPart) bool {
		return part.family.removed || part.family.metadata != part.metadata
	})
}

// joining returns the number of its members that the group lacks.
func (s *shape) joining() (n int) {
	for _, m := range s.members {
		if !m.joined {
			n++
		}
	}
	return n
}

// setFamilies groups the members by family. declared are further families of the text, whose series may all be dropped.
func (s *shape) setFamilies(declared []*family) {
	s.families = make([]familyPart, 0, len(declared)+check.OwnSeries)
	positions := make(map[*family]int, cap(s.families))
	partOf := func(f *family) *familyPart {
		at, known := positions[f]
		if !known {
			at = len(s.families)
			positions[f] = at
			s.families = append(s.families, familyPart{family: f, metadata: f.metadata})
		}
		return &s.families[at]
	}

	// The members of a family mostly follow each other, and then need no copy.
	for from, to := 0, 0; from < len(s.members); from = to {
		f := s.members[from].family
		for to < len(s.members) && s.members[to].family == f {
			to++
		}
		part := partOf(f)
		if part.members == nil {
			part.members = s.members[from:to:to]
		} else {
			part.members = append(part.members, s.members[from:to]...)
		}
	}
	for _, f := range declared {
		partOf(f)
	}
}

// shapes are those of the processes that share a group, or of the different texts of one.
type shapes struct {
	all                 []*shape
	byPattern, bySeries map[uint64]*shape
	members             int // of all
}

// shapesPerMember limits the size of all shapes, relative to their group. Half of that is left after an eviction.
const shapesPerMember = 4

// Knows reports whether the pattern of a scanned push is that of an earlier one, so that it most likely needs no parsing.
// It may be called at any time.
func (g *Group) Knows(p *Push) bool {
	patterns := g.patterns.Load()
	if patterns == nil {
		return false
	}
	_, known := slices.BinarySearch(*patterns, p.pattern)
	return known
}

func (g *Group) publishPatterns() {
	g.patterns.Store(new(slices.Sorted(maps.Keys(g.shapes.byPattern))))
}

// addShape adds a shape in place of any other with the same series.
func (g *Group) addShape(s *shape) {
	if old := g.shapes.bySeries[s.seriesSum]; old != nil {
		// The index stays valid. It would cost as much as the whole group to build it again.
		index := g.byKey
		g.forgetShapes(func(other *shape) bool { return other == old })
		g.byKey = index
	}
	if g.shapes.bySeries == nil {
		g.shapes.byPattern, g.shapes.bySeries = map[uint64]*shape{}, map[uint64]*shape{}
	}
	g.shapes.all = append(g.shapes.all, s)
	g.shapes.bySeries[s.seriesSum] = s
	g.shapes.members += len(s.members)
	g.setPattern(s, s.pattern)
}

// setPattern replaces the pattern of a shape, whose texts may differ in comments.
func (g *Group) setPattern(s *shape, pattern uint64) {
	delete(g.shapes.byPattern, s.pattern)
	s.pattern = pattern
	if pattern != 0 {
		g.shapes.byPattern[pattern] = s
	}
	g.publishPatterns()
}

func (g *Group) forgetShapes(forget func(*shape) bool) {
	before := len(g.shapes.all)
	g.shapes.all = slices.DeleteFunc(g.shapes.all, func(s *shape) bool {
		if !forget(s) {
			return false
		}
		delete(g.shapes.byPattern, s.pattern)
		delete(g.shapes.bySeries, s.seriesSum)
		g.shapes.members -= len(s.members)
		if g.last == s {
			g.last = nil
		}
		return true
	})
	if len(g.shapes.all) < before {
		g.byKey = nil
		g.publishPatterns()
	}
}

// evictShapes makes room for a shape by forgetting those that were used least recently.
func (g *Group) evictShapes(keep *shape) {
	limit := shapesPerMember * (len(g.members) + len(keep.members))
	if g.shapes.members <= limit {
		return
	}
	slices.SortFunc(g.shapes.all, func(a, b *shape) int { return cmp.Compare(a.used, b.used) })
	g.forgetShapes(func(s *shape) bool { return s != keep && g.shapes.members > limit/2 })
	g.pruneFamilies()
}

// shapeBuilder finds the members for the series of a text.
type shapeBuilder struct {
	group *Group
	shape *shape
	// spare is memory for new members. Those of one text mostly end together.
	spare []member
	added int
}

// newShapeBuilder returns a builder for a text with n series, whose shape has the group's own series already.
func (g *Group) newShapeBuilder(n int) (*shapeBuilder, error) {
	n += check.OwnSeries
	if len(g.members) == 0 && len(g.shapes.all) == 0 {
		g.byKey = make(map[ingest.Key]*member, n)
	}
	g.marks++

	b := &shapeBuilder{group: g, shape: &shape{members: make([]*member, 0, n), sources: make([]source, 0, n), built: g.marks}}
	err := b.add(ownSeries(g.opts.Hasher, check.PushTime, g.Key), pushTime)
	if err == nil {
		err = b.add(ownSeries(g.opts.Hasher, check.FailureTime, g.Key), failureTime)
	}
	b.shape.dropped = nil // The client has not sent these.
	return b, err
}

// add adds a pushed series, unless the view drops it.
func (b *shapeBuilder) add(pushed *exposition.Series, from source) error {
	g, s := b.group, b.shape
	stored, rule, err := g.view.outcome(g.opts.Hasher, pushed, g.scope)
	if err != nil {
		return err
	}
	if stored == nil {
		if s.dropped == nil {
			s.dropped = map[int]int{}
		}
		s.dropped[rule]++
		return nil
	}

	index := g.index()
	m := index[stored.Key]
	if m == nil {
		m = b.newMember(stored)
		index[stored.Key] = m
	} else if m.mark == g.marks { // Relabeling has made one series of two, and the first counts.
		return nil
	}
	if pushed.Key == m.series.Key {
		pushed = m.series // The labels are in memory only once.
	}
	f := g.familyOf(pushed)
	if m.joined && m.family != f {
		g.continuing = nil
	}
	if m.pushed != nil && !m.found && m.pushed.Key != pushed.Key {
		m.process, m.pushedSince = unknownProcess, g.marks
	}
	m.pushed, m.family, m.found, m.mark = pushed, f, false, g.marks

	s.members, s.sources = append(s.members, m), append(s.sources, from)
	return nil
}

func (b *shapeBuilder) newMember(stored *exposition.Series) *member {
	if len(b.spare) == 0 {
		left := cap(b.shape.members) - len(b.shape.members)
		b.spare = make([]member, max(min(3*b.added, left), 1))
	}
	m := &b.spare[0]
	b.spare = b.spare[1:]
	b.added++
	m.series = stored
	return m
}

// addMissing adds the series that a Pushgateway would add to a text.
func (b *shapeBuilder) addMissing(missing []check.Added, text []*exposition.Series) error {
	hasher := b.group.opts.Hasher
	var positions map[ingest.Key]source
	for _, a := range missing {
		from := zero
		if !a.Like.IsEmpty() {
			if positions == nil {
				positions = make(map[ingest.Key]source, len(text))
				for i, s := range text {
					positions[s.Key] = source(i)
				}
			}
			like, err := exposition.NewSeries(hasher, a.Like)
			if err != nil {
				return err
			}
			if at, ok := positions[like.Key]; ok {
				from = at
			}
		}

		pushed, err := exposition.NewSeries(hasher, a.Labels)
		if err != nil {
			return err
		}
		if err := b.add(pushed, from); err != nil {
			return err
		}
	}
	return nil
}

// newShape returns the shape of a text that has passed the checks.
func (g *Group) newShape(samples *exposition.Samples, found *check.Findings) (*shape, error) {
	delete(found.Kinds, check.PushTime)
	delete(found.Kinds, check.FailureTime)
	declared := g.learn(found.Kinds)

	b, err := g.newShapeBuilder(len(samples.Series) + len(samples.Histograms) + len(found.Added))
	if err != nil {
		return nil, err
	}
	for i, pushed := range samples.Series {
		if err := b.add(pushed, source(i)); err != nil {
			return nil, err
		}
	}
	for i := range samples.Histograms {
		if err := b.add(samples.Histograms[i].Series, source(len(samples.Series)+i)); err != nil {
			return nil, err
		}
	}
	if err := b.addMissing(found.Added, samples.Series); err != nil {
		return nil, err
	}

	b.shape.typeChanges = g.typeChanges
	b.shape.setFamilies(declared)
	return b.shape, nil
}
