package push

import (
	"unique"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/exposition"
)

// family is a metric family as it was pushed last.
type family struct {
	about unique.Handle[about] // Many groups have the same.
	last  *moment              // of that push; nil after a restart
}

type about struct {
	name string
	kind
}

func newFamily(name string, k kind) *family { return &family{about: unique.Make(about{name, k})} }

func (f *family) name() string { return f.about.Value().name }

func (f *family) kind() kind { return f.about.Value().kind }

// moment is when metrics were pushed last together.
type moment struct{ t int64 }

// Those of the series that every group has.
var (
	successes = newFamily(pushTime, kind{dto.MetricType_GAUGE, "Last Unix time when changing this group in the Pushgateway succeeded."})
	failures  = newFamily(failureTime, kind{dto.MetricType_GAUGE, "Last Unix time when changing this group in the Pushgateway failed."})
)

// familyOf returns the family of a series, a new one if it is not known.
func (g *group) familyOf(pushed *exposition.Series) *family {
	name := string(pushed.Labels.Get(model.MetricNameLabel))
	switch name {
	case pushTime:
		return successes
	case failureTime:
		return failures
	}
	name = familyOf(name, func(name string) (dto.MetricType, bool) {
		f, ok := g.families[name]
		if !ok {
			return 0, false
		}
		return f.kind().typ, true
	})
	f := g.families[name]
	if f == nil {
		f = newFamily(name, kind{typ: dto.MetricType_UNTYPED})
		g.families[f.name()] = f
	}
	return f
}

// learn notes the types of families that were pushed, and returns these.
func (g *group) learn(kinds map[string]kind) []*family {
	all := make([]*family, 0, len(kinds))
	merged := false
	for name, k := range kinds {
		for _, suffix := range parts[k.typ] {
			if _, pushed := kinds[name+suffix]; !pushed && g.families[name+suffix].unknown() {
				delete(g.families, name+suffix)
				merged = true
			}
		}
		f := g.families[name]
		if f == nil {
			f = newFamily(name, k)
			g.families[f.name()] = f
			g.kinds++
		} else if known := f.kind(); known != k {
			if known.typ != k.typ {
				g.kinds++
			}
			f.about = unique.Make(about{name, k})
		}
		all = append(all, f)
	}
	if merged { // Series that were loaded without a type have turned out to be parts of a histogram or summary.
		g.kinds++
		for _, m := range g.members {
			m.family = g.familyOf(m.pushed)
		}
	}
	return all
}

// unknown reports whether a family was loaded from storage without a type, and has not been pushed since.
func (f *family) unknown() bool {
	return f != nil && f.last == nil && f.kind().typ == dto.MetricType_UNTYPED
}

// others are the types of the families that a push leaves as they are.
func (g *group) others(replaces bool) map[string]dto.MetricType {
	all := map[string]dto.MetricType{}
	for _, m := range g.members {
		if f := m.family; f != successes && f != failures && !replaces && m.ends == 0 && !f.unknown() {
			all[f.name()] = f.kind().typ
		}
	}
	return all
}
