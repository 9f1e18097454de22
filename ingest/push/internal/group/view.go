package group

import (
	"fmt"
	"math/rand/v2"
	"reflect"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/storage/scope"
)

// View is how what is pushed is stored: as by a job that scrapes the push port. Without one series keep the labels that they were pushed with.
type View struct {
	target *job.Target // nil: none
	parser textparse.ParserOptions
	// rules are receive_relabel_configs, or nil. They come last. The Writer can't apply them, since a group must know the labels
	// under which its series are stored.
	rules *relabeling.Rules
	// salt keeps the patterns of other views from matching.
	salt uint64
}

// NewView returns the view of a target, which may be nil.
func NewView(t *job.Target) *View {
	if t == nil {
		// What a job would choose between is stored.
		return &View{parser: textparse.ParserOptions{KeepClassicOnClassicAndNativeHistograms: true}, salt: rand.Uint64()}
	}
	if t.Own { // Its instance is the node's name, but groups move from node to node.
		own := *t
		own.Public = labels.NewBuilder(t.Public).Set(model.InstanceLabel, t.Labels.Get(model.AddressLabel)).Labels()
		t = &own
	}
	return &View{target: t, salt: rand.Uint64(), parser: textparse.ParserOptions{
		IgnoreNativeHistograms: !t.NativeHistograms, ConvertClassicHistogramsToNHCB: t.ConvertHistograms,
		KeepClassicOnClassicAndNativeHistograms: t.ClassicHistograms,
	}}
}

// With returns a new view with the same target and these rules. Groups check all their pushes again under it.
func (v *View) With(rules *relabeling.Rules) *View {
	return &View{target: v.target, parser: v.parser, rules: rules, salt: rand.Uint64()}
}

// Rules returns the view's receive_relabel_configs, or nil.
func (v *View) Rules() *relabeling.Rules { return v.rules }

// TargetLabels returns the labels of the view's target, which it must have.
func (v *View) TargetLabels() labels.Labels { return v.target.Public }

// Relabels reports whether series may be stored with other labels than they were pushed with, or be dropped.
func (v *View) Relabels() bool { return v.rules != nil || !v.keepsLabels() }

// Equal reports whether series are stored alike.
func (v *View) Equal(o *View) bool {
	if v.rules != o.rules {
		return false
	}
	if v.target == nil || o.target == nil {
		return v.target == o.target
	}
	a, b := v.target, o.target
	return v.parser == o.parser && labels.Equal(a.Public, b.Public) && a.Config.HonorLabels == b.Config.HonorLabels &&
		reflect.DeepEqual(a.Config.MetricRelabelConfigs, b.Config.MetricRelabelConfigs)
}

// keepsLabels reports whether the job leaves series as they were pushed.
func (v *View) keepsLabels() bool {
	if v.target == nil {
		return true
	}
	added := false
	v.target.Public.Range(func(l labels.Label) { added = added || l.Name != model.JobLabel && l.Name != model.InstanceLabel })
	return v.target.Config.HonorLabels && len(v.target.Config.MetricRelabelConfigs) == 0 && !added
}

// stored returns the series that a pushed one is stored as; nil if relabelling drops it. The labels of a scope are forced
// after those of the job, and a series that is outside the scope, before or after relabelling, is an error.
func (v *View) stored(h *ingest.Hasher, pushed *exposition.Series, sc *scope.Scope) (*exposition.Series, error) {
	s, _, err := v.outcome(h, pushed, sc)
	return s, err
}

// outcome is stored, and also returns which of the view's rules drops the series, or relabeling.Kept.
func (v *View) outcome(h *ingest.Hasher, pushed *exposition.Series, sc *scope.Scope) (_ *exposition.Series, rule int, _ error) {
	s, err := v.scraped(h, pushed, sc)
	if s == nil || v.rules == nil {
		return s, relabeling.Kept, err
	}
	var scratch relabeling.Scratch
	switch changed, rule := v.rules.Apply(s.Labels(), &scratch); {
	case rule != relabeling.Kept:
		return nil, rule, nil
	case changed == nil:
	case !contains(sc, changed):
		return nil, rule, outOfScope(pushed.Labels(), fmt.Errorf("the user may only write series that match %s, also after receive_relabel_configs", sc))
	default:
		if s, err = exposition.NewSeries(h, changed.Labels(new(labels.ScratchBuilder))); err != nil {
			return nil, rule, fmt.Errorf("%s, after receive_relabel_configs: %w", pushed.Labels(), err)
		}
	}
	return s, relabeling.Kept, nil
}

// scraped is stored without the view's rules.
func (v *View) scraped(h *ingest.Hasher, pushed *exposition.Series, sc *scope.Scope) (*exposition.Series, error) {
	if sc != nil && !contains(sc, pushed.Labels()) {
		return nil, outOfScope(pushed.Labels(), fmt.Errorf("the user may only write series that match %s", sc))
	}
	if v.keepsLabels() {
		return pushed, nil
	}
	own := labels.NewScratchBuilder(16)
	for name, value := range pushed.Labels().All() {
		own.Add(string(name), string(value))
	}
	if pushed.Labels().Get(model.InstanceLabel) == nil {
		own.Add(model.InstanceLabel, "") // As a Pushgateway shows it, so that the target's does not take its place.
		own.Sort()
	}
	exposed := own.Labels()
	b := labels.NewBuilder(exposed)
	if !v.target.SampleLabels(exposed, b) {
		return nil, nil
	}
	ls := b.Labels()
	if ls.IsEmpty() {
		return nil, nil
	}
	if sc != nil {
		sc.Labels().Range(func(l labels.Label) {
			b.Set(l.Name, l.Value)
			if exported := model.ExportedLabelPrefix + l.Name; v.target.Public.Has(l.Name) && !exposed.Has(exported) {
				b.Del(exported)
			}
		})
		var err error
		if ls, err = sc.ForceLabels(b.Labels()); err != nil {
			return nil, outOfScope(pushed.Labels(), fmt.Errorf("%w, also after the relabelling of the push port's scrape job", err))
		}
	}
	s, err := exposition.NewSeries(h, ls)
	if err != nil {
		return nil, fmt.Errorf("%s, as job %q has it: %w", pushed.Labels(), v.target.Config.JobName, err)
	}
	return s, nil
}

// pushed returns the series that a stored one was pushed as, as far as that can be told: relabelling is not undone.
func (v *View) pushed(h *ingest.Hasher, stored *exposition.Series, sc *scope.Scope) *exposition.Series {
	if v.target == nil || v.target.Config.HonorLabels {
		return stored
	}
	scratch := labels.NewScratchBuilder(16)
	own := stored.Labels().Labels(&scratch)
	b := labels.NewBuilder(own)
	v.target.Public.Range(func(l labels.Label) {
		if own.Get(l.Name) == l.Value && !sc.Labels().Has(l.Name) {
			b.Set(l.Name, own.Get(model.ExportedLabelPrefix+l.Name))
			b.Del(model.ExportedLabelPrefix + l.Name)
		}
	})
	if s, err := exposition.NewSeries(h, b.Labels()); err == nil && contains(sc, s.Labels()) {
		return s
	}
	return stored
}

// keeps reports whether one series is stored as the other.
func (v *View) keeps(h *ingest.Hasher, pushed, stored *exposition.Series, sc *scope.Scope) bool {
	s, err := v.stored(h, pushed, sc)
	return err == nil && s != nil && s.Key == stored.Key
}

// ownSeries returns one of the series that every group has.
func ownSeries(h *ingest.Hasher, name string, g grouping.Group) *exposition.Series {
	b := labels.NewBuilder(labels.EmptyLabels())
	for n, v := range g.Labels {
		b.Set(n, v)
	}
	s, _ := exposition.NewSeries(h, b.Set(model.MetricNameLabel, name).Labels()) // It has a name.
	return s
}
