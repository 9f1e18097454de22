package relabeling

import (
	"bytes"
	"hash/maphash"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/storage/series"
)

// MaxRules is the maximum number of rules.
const MaxRules = 10_000

// Kept stands in place of the index of a rule if none drops a series.
const Kept = -1

// Rules is a list of relabeling rules, with what it has learned of the series that it was applied to.
type Rules struct {
	configs []*relabel.Config
	steps   []step
	seed    maphash.Seed
	names   *verdicts
	sources *sources // nil if no rule rewrites labels
	merged  atomic.Pointer[Merge]
	dropped []atomic.Int64 // samples, by rule
}

// step is a range of rules: either some that look at the name alone, or a single other one.
type step struct {
	from, to int
	byName   bool
}

// New returns the Rules for a list of at most MaxRules validated configurations, or nil if it is empty.
func New(configs []*relabel.Config) *Rules {
	if len(configs) == 0 {
		return nil
	}
	r := &Rules{configs: configs, seed: maphash.MakeSeed(), names: new(verdicts), dropped: make([]atomic.Int64, len(configs))}
	for i, c := range configs {
		if n := len(r.steps); n > 0 && r.steps[n-1].byName && byName(c) {
			r.steps[n-1].to++
		} else {
			r.steps = append(r.steps, step{i, i + 1, byName(c)})
		}
		if !filters(c) && r.sources == nil {
			r.sources = new(sources)
		}
	}
	return r
}

func filters(c *relabel.Config) bool {
	return c.Action == relabel.Drop || c.Action == relabel.Keep || c.Action == relabel.DropEqual || c.Action == relabel.KeepEqual
}

func byName(c *relabel.Config) bool {
	return (c.Action == relabel.Drop || c.Action == relabel.Keep) && ofName(c)
}

// ofName reports whether a rule reads only the name.
func ofName(c *relabel.Config) bool {
	return slices.Equal(c.SourceLabels, model.LabelNames{model.MetricNameLabel})
}

// DropsName returns the index of a rule that drops all series of a metric, whatever their labels, or Kept.
func DropsName(configs []*relabel.Config, name string) int {
	for i, c := range configs {
		switch {
		case byName(c):
			if c.Regex.MatchString(name) == (c.Action == relabel.Drop) {
				return i
			}
		case c.Action == relabel.LabelMap && strings.Contains(c.Replacement, model.MetricNameLabel):
			return Kept
		case filters(c) || c.TargetLabel != model.MetricNameLabel && !strings.Contains(c.TargetLabel, "$"):
		case !ofName(c): // The new name depends on other labels.
			return Kept
		default:
			b := labels.NewBuilder(labels.FromStrings(model.MetricNameLabel, name))
			relabel.ProcessBuilder(b, c)
			name = b.Get(model.MetricNameLabel)
		}
	}
	return Kept
}

// Len returns the number of rules.
func (r *Rules) Len() int { return len(r.configs) }

// Scratch is the reusable memory of Apply.
type Scratch struct {
	decoder labels.ScratchBuilder
	builder *labels.Builder
	name    []byte
	out     series.Labels
}

// Apply relabels a series. It returns the index of the rule that drops it, or Kept and its new labels. These are nil if they have
// not changed, and otherwise valid until the Scratch is used again. They may be invalid. No rule can remove the mark of deltas.
func (r *Rules) Apply(ls series.Labels, s *Scratch) (changed series.Labels, dropped int) {
	name := ls.Get(model.MetricNameLabel)
	hash := maphash.Bytes(r.seed, name)
	var b *labels.Builder
	for i, st := range r.steps {
		switch {
		case !st.byName:
			if b == nil {
				b = s.begin(ls)
			}
			if dropped = Kept; !relabel.ProcessBuilder(b, r.configs[st.from]) {
				dropped = st.from
			}
		case b == nil:
			dropped = r.byName(i, name, hash)
		default:
			s.name = append(s.name[:0], b.Get(model.MetricNameLabel)...)
			dropped = r.byName(i, s.name, maphash.Bytes(r.seed, s.name))
		}
		if dropped != Kept {
			break
		}
	}
	r.names.note(keyOf(hash, len(r.steps)), dropped)
	if dropped != Kept || r.sources == nil {
		return nil, dropped
	}
	if ls.IsDelta() {
		b.Set(series.TemporalityLabel, series.Delta)
	}
	s.out = series.FromLabels(s.out[:0], b.Labels())
	r.watch(ls, s.out)
	if bytes.Equal(s.out, ls) {
		return nil, Kept
	}
	return s.out, Kept
}

// Preview returns the labels that Apply gives a series, or nil if it is dropped. Unlike Apply, it records nothing.
func (r *Rules) Preview(ls series.Labels) series.Labels {
	b := new(Scratch).begin(ls)
	if !relabel.ProcessBuilder(b, r.configs...) {
		return nil
	}
	if ls.IsDelta() {
		b.Set(series.TemporalityLabel, series.Delta)
	}
	return series.FromLabels(nil, b.Labels())
}

func (s *Scratch) begin(ls series.Labels) *labels.Builder {
	if s.builder == nil {
		s.builder = labels.NewBuilder(labels.EmptyLabels())
	}
	s.builder.Reset(ls.Labels(&s.decoder))
	return s.builder
}

// byName returns the verdict of step i for a name with a hash.
func (r *Rules) byName(i int, name []byte, hash uint64) int {
	key, st := keyOf(hash, i), r.steps[i]
	dropped, known := r.names.get(key)
	if !known {
		if dropped = DropsName(r.configs[st.from:st.to], string(name)); dropped != Kept {
			dropped += st.from
		}
		r.names.put(key, dropped)
	}
	return dropped
}

// Dropped returns the index of a rule that has dropped series of a metric, if none of its series was kept. Otherwise it returns Kept.
func (r *Rules) Dropped(name string) int {
	dropped, _ := r.names.get(keyOf(maphash.String(r.seed, name), len(r.steps)))
	return dropped
}
