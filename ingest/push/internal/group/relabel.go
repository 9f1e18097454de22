package group

import (
	"cmp"
	"errors"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/series"
)

// SetView gives the series of a loaded group the labels of another view. Those with other labels end at t. The error is for
// series that the view can't store.
//
// Loaded series may be from before a change of the configuration, or from another node. They lose the labels of their target
// only once this node knows the present one: the view has it, or noJob reports that there is none.
func (g *Group) SetView(v *View, t int64, noJob func() bool) error {
	if g.view == v && !g.viewUnchecked {
		return nil
	}
	isCertain := v.target != nil || noJob()
	if g.view == v && !isCertain {
		return nil
	}

	g.open()
	g.viewUnchecked = g.viewUnchecked && !isCertain
	hasOtherTarget := isCertain && g.recoverPushedLabels(v)
	if g.view == v && !hasOtherTarget {
		return nil
	}

	before := g.members
	g.forgetMembers()
	g.view, g.storedView, g.unsaved = v, cmp.Or(g.storedView, g.view), true

	index := g.index()
	var errs []error
	for _, old := range before {
		if old.ends != 0 {
			continue
		}
		stored, err := g.relabeled(old)
		if err != nil {
			errs = append(errs, err)
		}
		if stored != nil && index[stored.Key] == nil {
			m := *old
			m.series, m.fingerprint, m.superseded = stored, 0, false
			index[stored.Key] = &m
			g.join(&m)
		}
	}

	for _, old := range before {
		if index[old.series.Key] == nil {
			g.setEnd(old, cmp.Or(old.ends, t))
			index[old.series.Key] = old
			g.join(old)
		}
	}
	g.register()
	return errors.Join(errs...)
}

// relabeled returns the series that a member is stored as under the group's new view, or nil.
func (g *Group) relabeled(m *member) (*exposition.Series, error) {
	v, hasher := g.view, g.opts.Hasher
	if m.found { // This view may have stored it before a restart. Its rules must not be applied twice.
		v = v.With(nil)
		if pushed := v.pushed(hasher, m.series, g.scope); v.keeps(hasher, pushed, m.series, g.scope) {
			m.pushed = pushed
		}
	}
	return v.stored(hasher, m.pushed, g.scope)
}

// otherTarget returns the labels of the target under which a group was stored before it was loaded, or nil if it is that of a view.
//
// The earlier view is unknown. But check.PushTime is pushed with just the labels of the group, so any other labels that it is stored
// with are those of the target.
func (g *Group) otherTarget(v *View) series.Labels {
	i := slices.IndexFunc(g.members, func(m *member) bool { return m.family == successes && m.found && m.ends == 0 })
	if i < 0 {
		return nil
	}
	hasher, stored := g.opts.Hasher, g.members[i].series
	pushed := ownSeries(hasher, check.PushTime, g.Key)
	if v.keeps(hasher, pushed, stored, g.scope) || v.With(nil).keeps(hasher, pushed, stored, g.scope) {
		return nil
	}
	return stored.Labels()
}

// recoverPushedLabels reports whether the loaded members have the labels of another target than that of a view. If so, it finds
// the labels that they were pushed with.
func (g *Group) recoverPushedLabels(v *View) bool {
	target := g.otherTarget(v)
	if target == nil {
		return false
	}
	for _, m := range g.members {
		if !m.found {
			continue
		}
		if pushed, err := exposition.NewSeries(g.opts.Hasher, asPushed(m.series.Labels(), target, g.Key)); err == nil {
			m.pushed, m.found = pushed, false
		}
	}
	return true
}

// Retarget gives a group that was loaded from the samples of another cluster the labels of a view. It returns the series that
// end because of that, unless queries have stopped returning them anyway.
func (g *Group) Retarget(v *View, now int64) (ended []*exposition.Series) {
	target := g.otherTarget(v)
	if target == nil {
		return nil
	}

	v = v.With(nil) // A restore is not relabeled.
	hasher, before := g.opts.Hasher, g.members
	g.forgetMembers()
	index := g.index()
	for _, m := range before {
		ended = append(ended, m.series)
		s, err := exposition.NewSeries(hasher, asPushed(m.series.Labels(), target, g.Key))
		if err == nil {
			s, err = v.stored(hasher, s, g.scope)
		}
		if err == nil && s != nil && index[s.Key] == nil {
			m.series, m.fingerprint = s, 0
			index[s.Key] = m
			g.join(m)
		}
	}
	if now-g.newest >= CatchUp {
		return nil
	}
	return slices.DeleteFunc(ended, func(s *exposition.Series) bool { return index[s.Key] != nil })
}

// asPushed removes the labels of a target from a stored series, and restores those that the target had displaced.
func asPushed(stored, target series.Labels, key grouping.Group) labels.Labels {
	scratch := labels.NewScratchBuilder(16)
	own := stored.Labels(&scratch)
	b := labels.NewBuilder(own)
	for n, v := range target.All() {
		name, value := string(n), string(v)
		if name != model.MetricNameLabel && own.Get(name) == value && string(series.Labels(key).Get(name)) != value {
			b.Set(name, own.Get(model.ExportedLabelPrefix+name)).Del(model.ExportedLabelPrefix + name)
		}
	}
	for name, value := range key.Labels {
		b.Set(name, value)
	}
	return b.Labels()
}
