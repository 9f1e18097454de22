package group

import (
	"slices"
	"unique"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
)

// family is a metric family as it was pushed last.
type family struct {
	metadata unique.Handle[metadata] // Many groups have the same.
	pushed   int64                   // time of that push, or notPushed
	removed  bool                    // from its group
}

// notPushed stands for the time of a family that was loaded from storage. An import may have the time 0.
const notPushed = -1

type metadata struct {
	name string
	check.Kind
}

func newFamily(name string, k check.Kind) *family {
	return &family{metadata: unique.Make(metadata{name, k}), pushed: notPushed}
}

func (f *family) name() string { return f.metadata.Value().name }

func (f *family) kind() check.Kind { return f.metadata.Value().Kind }

// The families of the series that every group has. All groups share them, so they never change.
var (
	successes = newFamily(check.PushTime, check.Kind{
		Type: dto.MetricType_GAUGE, Help: "Last Unix time when changing this group in the Pushgateway succeeded.",
	})
	failures = newFamily(check.FailureTime, check.Kind{
		Type: dto.MetricType_GAUGE, Help: "Last Unix time when changing this group in the Pushgateway failed.",
	})
)

func (f *family) own() bool { return f == successes || f == failures }

// guessed reports whether a family was loaded from storage, and has not been pushed since. Its type may be that of another group.
func (f *family) guessed() bool { return f.pushed == notPushed }

// familyOf returns the family of a series, and adds it if it is not known.
func (g *Group) familyOf(pushed *exposition.Series) *family {
	metric := pushed.Labels().Get(model.MetricNameLabel)
	switch string(metric) {
	case check.PushTime:
		return successes
	case check.FailureTime:
		return failures
	}
	if f := g.families[string(metric)]; f != nil {
		return f
	}

	name := check.FamilyOf(string(metric), func(name string) (dto.MetricType, bool) {
		f, ok := g.families[name]
		if !ok {
			return 0, false
		}
		return f.kind().Type, true
	})
	if f := g.families[name]; f != nil {
		return f
	}
	return g.addFamily(name, check.Kind{Type: dto.MetricType_UNTYPED})
}

func (g *Group) addFamily(name string, k check.Kind) *family {
	if g.families == nil {
		g.families = map[string]*family{}
	}
	f := newFamily(name, k)
	g.families[f.name()] = f
	return f
}

func (g *Group) removeFamily(f *family) {
	f.removed = true
	delete(g.families, f.name())
	g.typeChanges++
}

// learn records the metadata of pushed families, and returns these.
func (g *Group) learn(kinds map[string]check.Kind) []*family {
	if g.families == nil {
		g.families = make(map[string]*family, len(kinds))
	}
	all := make([]*family, 0, len(kinds))
	regroup := false
	for name, k := range kinds {
		// A family that collides with a pushed one was guessed, or is being replaced. Otherwise the push would have been refused.
		for _, other := range g.colliding(name, k.Type) {
			if _, pushed := kinds[other.name()]; !pushed {
				g.removeFamily(other)
				regroup = true
			}
		}

		f := g.families[name]
		if f == nil || f.kind().Type != k.Type {
			g.typeChanges++
		}
		if f == nil {
			f = g.addFamily(name, k)
		} else if f.kind() != k {
			f.metadata = unique.Make(metadata{name, k})
		}
		all = append(all, f)
	}

	if regroup {
		for _, m := range g.members {
			m.family = g.familyOf(m.pushed)
		}
		g.continuing = nil
	}
	return all
}

// colliding returns the other families that would have series with the same names as a family of this name and type.
func (g *Group) colliding(name string, typ dto.MetricType) (others []*family) {
	for _, suffix := range check.Suffixes[typ] {
		if part := g.families[name+suffix]; part != nil {
			others = append(others, part)
		}
	}
	stem := check.Stem(name)
	if whole := g.families[stem]; whole != nil && slices.Contains(check.Suffixes[whole.kind().Type], name[len(stem):]) {
		others = append(others, whole)
	}
	return others
}

// pruneFamilies removes the families that no member and no shape has.
func (g *Group) pruneFamilies() {
	used := make(map[*family]bool, len(g.families))
	for _, m := range g.members {
		used[m.family] = true
	}
	for _, s := range g.shapes.all {
		for _, part := range s.families {
			used[part.family] = true
		}
	}
	for _, f := range g.families {
		if !used[f] {
			g.removeFamily(f)
		}
	}
}

// continuingMembers returns the members without an end, by family.
func (g *Group) continuingMembers() map[*family][]*member {
	if g.continuing == nil {
		g.continuing = map[*family][]*member{}
		for _, m := range g.members {
			if m.ends == 0 && m.stored != 0 {
				g.continuing[m.family] = append(g.continuing[m.family], m)
			}
		}
	}
	return g.continuing
}

// keptType implements check.Others for a POST that follows all staged pushes.
func (g *Group) keptType(name string) (typ dto.MetricType, kept bool) {
	f := g.families[name]
	if f == nil {
		return 0, false
	}
	for _, p := range slices.Backward(g.staged) {
		if slices.ContainsFunc(p.shape.families, func(part familyPart) bool { return part.family == f }) {
			return f.kind().Type, true
		}
		if p.shape.replaces {
			return 0, false
		}
	}
	return f.kind().Type, !f.guessed() && len(g.continuingMembers()[f]) > 0
}
